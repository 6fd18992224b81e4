"""Measure how lending and renaming grow with the number of servers in a set, on a real control plane.

Each size has a control plane and two processes of its own: the manager, and the controller of sets. Cluster API does
not run, so a renamed host has its server as soon as the old name's objects are deleted.
"""

from __future__ import annotations

import time

from fivespot.api import names, scheduledmachineset
from harness import FLEET_ACCOUNT, ManagerProcess
from harness.wait import eventually

from ._cluster import add_namespace, installed, scheduled_machine
from ._process import cpu_seconds
from ._report import Row, parser, positive, progress, report, resident

_SET = (f"{names.GROUP}/{scheduledmachineset.VERSION}", names.SET_KIND)
_NAMESPACE = "lab"


def measure(count: int) -> dict[str, float]:
    """Lend a set whose hosts have ids, and rename a tenth of them while they are lent."""
    progress(f"{count} hosts")
    schedule = {"apiVersion": names.PROVIDER_API_VERSION, "kind": "ManualSchedule"}
    metadata = {"name": "lab", "namespace": _NAMESPACE}
    template = {"spec": scheduled_machine("", _NAMESPACE, schedule | {"name": "lab"})["spec"]}

    def hosts(renamed: int) -> list[dict[str, str]]:
        return [{"name": f"{'new' if n < renamed else 'old'}-{n}", "hostID": f"sn-{n}"} for n in range(count)]

    with (
        installed() as (plane, _),
        ManagerProcess(plane) as manager,
        ManagerProcess(plane, "--controllers=scheduledmachineset", account=FLEET_ACCOUNT) as fleet,
    ):

        def used() -> dict[str, float]:
            pids = (manager.pid, fleet.pid)
            return {"wall s": time.monotonic(), "CPU s": sum(map(cpu_seconds, pids)), "MiB": sum(map(resident, pids))}

        def await_machines(listed: list[dict[str, str]]) -> None:
            missing = [host["name"] for host in listed]

            def all_exist() -> bool:
                while missing and plane.api.find("cluster.x-k8s.io/v1beta2", "Machine", missing[-1], _NAMESPACE):
                    missing.pop()
                return not missing

            eventually(all_exist, 900, what="every host has a Machine", poll=0.2)

        add_namespace(plane, _NAMESPACE)
        plane.api.create(schedule | {"metadata": metadata, "spec": {"enabled": True}})
        before, spec = used(), {"template": template, "hosts": hosts(0)}
        plane.api.create({"apiVersion": _SET[0], "kind": _SET[1], "metadata": metadata, "spec": spec})
        await_machines(hosts(0))
        renamed = hosts(count // 10)
        plane.api.patch(*_SET, "lab", _NAMESPACE, {"spec": {"hosts": renamed}})
        await_machines(renamed[: count // 10])
        return {name: value - before[name] for name, value in used().items()}


def main() -> None:
    options = parser("servers", __doc__)
    options.add_argument("--hosts", type=positive, default=200, help="the smaller size; default: %(default)s")
    given = options.parse_args()
    small, large = measure(given.hosts), measure(10 * given.hosts)
    rows: list[Row] = [
        {"growth of": name, "usual": value, "ten times": large[name], "ratio": large[name] / value}
        for name, value in small.items()
    ]
    report(given, f"A set of {given.hosts} servers, and one of ten times that", rows)


if __name__ == "__main__":
    main()
