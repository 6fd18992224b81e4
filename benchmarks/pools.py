"""Measure the transitions of 300 pools and of 3,000, and their requests at rest.

Each size has a real control plane, and a process for the controller of ScheduledCapacities. Every pool has one peak.
It fails if the CPU time of a transition grows more than twelvefold.
"""

from __future__ import annotations

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from controlplane import ControlPlane
from controlplane.audit import WRITES, select
from fivespot.api import names
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.cli.setup.demo.pool import POOLS
from harness import FLEET_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess
from harness.providers import ProviderKind, provider_crd
from harness.wait import eventually

from ._cluster import Json, installed
from ._process import WAIT_TIMEOUT, cpu_seconds, memory
from ._report import Row, parser, positive, progress, report

_MAX_GROWTH = 12
_NAMESPACE = "default"
_KIND = "Played"
_REST = 60
_SAMPLE = 30
_MACHINE = {
    "clusterName": "prod",
    "bootstrap": {"dataSecretName": "join"},
    "infrastructureRef": {"apiGroup": "infrastructure.cluster.x-k8s.io", "kind": "StandInTemplate", "name": "large"},
}
_POOL = {"replicas": 0, "clusterName": "prod", "selector": {"matchLabels": {"a": "b"}}, "template": {"spec": _MACHINE}}
_STEPS = (("open", "hours", True, 5), ("begin a peak", "peak", True, 8), ("close", "hours", False, 0))
"""What happens, the schedule and its new verdict, and the size that follows."""


def _schedule(name: str) -> Json:
    return {"apiVersion": names.PROVIDER_API_VERSION, "kind": _KIND, "name": name}


def _add_pool(plane: ControlPlane, number: int) -> None:
    name, kind = f"pool-{number}", {"apiVersion": POOLS.api_version, "kind": POOLS.kind}
    metadata = {"name": name, "namespace": _NAMESPACE}
    plane.api.create({**kind, "metadata": metadata, "spec": _POOL})
    # With this status a pool counts as ready and as drained at once, so nothing has to play Cluster API.
    status = {"status": {"replicas": 0, "readyReplicas": 8}}
    plane.api.patch(POOLS.api_version, POOLS.kind, name, _NAMESPACE, status, subresource="status")
    capacity = {"activeValue": 5, "peaks": [{"schedule": _schedule("peak"), "value": 8}]}
    spec = {"schedule": _schedule("hours"), "scaleTargetRef": {**kind, "name": name}, "capacity": capacity}
    own = {"apiVersion": SCHEDULED_CAPACITIES.api_version, "kind": SCHEDULED_CAPACITIES.kind}
    plane.api.create({**own, "metadata": metadata, "spec": spec})


def _await_size(plane: ControlPlane, size: int) -> None:
    """Wait until all pools are at a size. A list of thousands would slow the API server down, so most polls sample."""
    kind = SCHEDULED_CAPACITIES.api_version, SCHEDULED_CAPACITIES.kind

    def is_there(capacity: Json) -> bool:
        return bool(capacity.get("status", {}).get("writtenValue") == size)

    def are_there(sample: list[str]) -> bool:
        return all(is_there(plane.api.get(*kind, name, _NAMESPACE)) for name in sample)

    while behind := [each["metadata"]["name"] for each in plane.api.list(*kind, _NAMESPACE) if not is_there(each)]:
        sample = behind[:: -(len(behind) // _SAMPLE + 1)]
        eventually(partial(are_there, sample), WAIT_TIMEOUT, what=f"all pools are at {size}", poll=1)


def measure(count: int) -> dict[str, float]:
    """Return the figures of one size, by their names."""
    figures: dict[str, float] = {}
    with installed(provider_crd(_KIND)) as (plane, _):
        schedules = ProviderKind(plane.api, _KIND)
        for name in ("hours", "peak"):
            schedules.create(_NAMESPACE, name, active=False)
        with ThreadPoolExecutor(8) as threads:
            list(threads.map(lambda number: _add_pool(plane, number), range(count)))
        with ManagerProcess(plane, "--controllers=scheduledcapacity", account=FLEET_ACCOUNT) as fleet:
            _await_size(plane, 0)
            for step, schedule, active, size in _STEPS:
                before = cpu_seconds(fleet.pid)
                schedules.status(_NAMESPACE, schedule, active=active)
                _await_size(plane, size)
                figures[f"CPU time to {step} (s)"] = spent = cpu_seconds(fleet.pid) - before
                progress(f"{count} pools: {spent:.2f} s to {step}")
            progress(f"{count} pools: at rest")
            mark, before = plane.audit_log.mark(), cpu_seconds(fleet.pid)
            time.sleep(2 * _REST)
            entries, user = plane.audit(since=mark), f"system:serviceaccount:{SYSTEM_NAMESPACE}:{FLEET_ACCOUNT}"
            figures["CPU time of a minute at rest (s)"] = (cpu_seconds(fleet.pid) - before) / 2
            figures["Reads of a minute at rest"] = len(select(entries, user=user, verbs=["get"])) / 2
            written = select(entries, user=user, verbs=WRITES)
            figures["Writes of a minute at rest, with events"] = len(written) / 2
            figures["Peak memory (MiB)"] = memory(fleet.pid, "VmHWM")
    return figures


def main() -> None:
    options = parser("pools", __doc__)
    options.add_argument("--pools", type=positive, default=300, help="the smaller size; default: %(default)s")
    given = options.parse_args()
    small, large = measure(given.pools), measure(10 * given.pools)
    rows: list[Row] = [
        {"what": name, f"{given.pools:,} pools": small[name], f"{10 * given.pools:,} pools": large[name]}
        for name in small
    ]
    report(given, "ScheduledCapacities with one peak each", rows)
    transitions = [name for name in small if name.startswith("CPU time to")]
    if excessive := [name for name in transitions if large[name] > _MAX_GROWTH * small[name]]:
        sys.exit(f"bench: these grow by more than a factor of {_MAX_GROWTH}: {'; '.join(excessive)}")


if __name__ == "__main__":
    main()
