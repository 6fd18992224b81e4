"""Count the ScheduledMachines that the controller of a large set writes, on a real control plane.

No machine controller runs, so every write in the audit log is the set's.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial

from controlplane import select
from fivespot.api import names, scheduledmachineset
from harness import FLEET_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess
from harness.wait import eventually

from ._cluster import add_namespace, installed, scheduled_machine
from ._report import Row, parser, positive, progress, report, resident

_SET = (f"{names.GROUP}/{scheduledmachineset.VERSION}", names.SET_KIND)
_NAMESPACE = "lab"
_USER = f"system:serviceaccount:{SYSTEM_NAMESPACE}:{FLEET_ACCOUNT}"
_QUIET = 3.0
"""Seconds after a step in which further writes would show."""


def measure(count: int) -> list[Row]:
    """Create a set, edit one of its hosts, and restart its controller."""
    schedule = {"apiVersion": names.PROVIDER_API_VERSION, "kind": "ManualSchedule", "name": "switch"}
    hosts = [{"name": f"host-{number}", "infrastructure": {"size": f"s{number}"}} for number in range(count)]
    spec = {"template": {"spec": scheduled_machine("", _NAMESPACE, schedule)["spec"]}, "hosts": hosts}
    body = {"apiVersion": _SET[0], "kind": _SET[1], "metadata": {"name": "lab", "namespace": _NAMESPACE}, "spec": spec}
    edit = [{"op": "replace", "path": f"/spec/hosts/{count // 2}/infrastructure/size", "value": "large"}]
    with (
        installed() as (plane, _),
        ManagerProcess(plane, "--controllers=scheduledmachineset", account=FLEET_ACCOUNT) as manager,
    ):

        def written() -> int:
            requests = select(plane.audit(), user=_USER, resource=names.PLURAL)
            return sum(each["verb"] in ("create", "update", "patch", "delete") for each in requests)

        def done() -> bool:
            found = plane.api.get(*_SET, "lab", _NAMESPACE)
            last = plane.api.find(names.API_VERSION, names.KIND, f"host-{count - 1}", _NAMESPACE)
            return bool(last) and found["status"]["observedGeneration"] == found["metadata"]["generation"]

        def restart() -> None:
            manager.stop()
            manager.start()

        def step(name: str, act: Callable[[], object]) -> Row:
            progress(name)
            before, begun = written(), time.monotonic()
            act()
            eventually(done, 600, what=name, poll=0.5)
            seconds = time.monotonic() - begun
            time.sleep(_QUIET)
            return {"step": name, "written": written() - before, "seconds": seconds, "MiB": resident(manager.pid)}

        add_namespace(plane, _NAMESPACE)
        return [
            step("create the set", partial(plane.api.create, body)),
            step("edit one host", partial(plane.api.patch, *_SET, "lab", _NAMESPACE, edit, how="json")),
            step("restart", restart),
        ]


def main() -> None:
    options = parser("sets", __doc__)
    options.add_argument("--hosts", type=positive, default=scheduledmachineset.MAX_HOSTS, help="default: %(default)s")
    given = options.parse_args()
    report(given, f"ScheduledMachines written for a set of {given.hosts} hosts", measure(given.hosts))


if __name__ == "__main__":
    main()
