"""Measure how much of the lent time does finished work, with and without spec.handback.announce.

Hosts are lent every night from 19:00 to 07:00, take three minutes to join, and have to be back at the close. The
manager is the real one, in virtual time; Cluster API is simulated, and the scheduler is a model. The lent time is the
whole window, with the join, the drain and the reserve.
"""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any, Final

import structlog

from fivespot.runtime import Resource
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import CoreSettings
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual

from ._report import Row, parser, positive, progress, report
from ._scheduler import LONGEST, SHORTEST, Scheduler

WAYS: Final = {
    "announce, drain of 5m": (True, "5m", 20),
    "drain of 5m": (False, "5m", 20),
    "drain of 4h": (False, "4h", 600),
}
"""``announce``, ``nodeDrainTimeout``, and the seconds between Cluster API's looks at a drain.

Without the first the drain waits for jobs; with it, it evicts them. The long drain outlasts every job, so fewer looks
change nothing but the CPU time.
"""

_EVENING: Final = datetime(2026, 6, 1, 18, 50, tzinfo=UTC)
_NIGHTS: Final = {"timezone": "UTC", "windows": [{"days": ["mon-sun"], "start": "19:00", "end": "07:00"}]}
_NIGHT_MINUTES: Final = 12 * 60
_GROUP: Final = "spotschedules.5spot.finos.org"
_SCHEDULES: Final = Resource(_GROUP, "v1alpha1", "timebasedspotschedules", "TimeBasedSpotSchedule")
_MACHINES: Final = Resource("5spot.finos.org", "v1beta1", "scheduledmachines", "ScheduledMachine")


def _body(resource: Resource, name: str, spec: dict[str, Any]) -> dict[str, Any]:
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, "spec": spec}


async def measure(way: str, *, hosts: int, nights: int, waiting: int, seed: int) -> Row:
    """Simulate the nights in one of :data:`WAYS`."""
    announce, drain, look = WAYS[way]
    core = CoreSettings(drain_interval=look)
    scheduler = Scheduler(waiting=waiting, waited_for=not announce, seed=seed)
    async with EmbeddedCluster(start=_EVENING, stride=3600) as cluster, EmbeddedSystem(cluster, core=core) as system:
        await system.add_cluster("default")
        bootstrap, machine = system.family.bootstrap, system.family.machine
        await cluster.client.create(_SCHEDULES, _body(_SCHEDULES, "nights", _NIGHTS))
        spec = {
            "schedule": {"apiVersion": _SCHEDULES.api_version, "kind": _SCHEDULES.kind, "name": "nights"},
            "clusterName": "prod",
            "nodeDrainTimeout": drain,
            "handback": {"deadline": "0s", "announce": announce},
            "bootstrapSpec": {"apiVersion": bootstrap.api_version, "kind": bootstrap.kind, "spec": {}},
            "infrastructureSpec": {
                "apiVersion": machine.api_version,
                "kind": machine.kind,
                "spec": {"createAfterSeconds": 120, "node": {"readyAfterSeconds": 60}},
            },
        }
        async with system.manager(), cluster.manager(scheduler.build, name="scheduler", strict=True):
            for number in range(hosts):
                await cluster.client.create(_MACHINES, _body(_MACHINES, f"host-{number}", spec))
            await system.sleep_until((nights - 1) * 86_400 + (_NIGHT_MINUTES + 20) * 60)
    lent = hosts * nights * _NIGHT_MINUTES
    finished, lost = (100 * scheduler.minutes[outcome] / lent for outcome in ("finished", "cut off"))
    return {
        "hand-back": way,
        "jobs finished": scheduler.jobs["finished"],
        "jobs cut off": scheduler.jobs["cut off"],
        "% finished work": finished,
        "% lost work": lost,
        "% idle": 100 - finished - lost,
    }


def main() -> None:
    """Run the same month in each way."""
    command = parser("jobs", __doc__)
    command.add_argument("--hosts", type=positive, default=40, help="default: %(default)s")
    command.add_argument("--nights", type=positive, default=30, help="default: %(default)s")
    command.add_argument("--waiting", type=positive, default=1000, help="jobs in the queue; default: %(default)s")
    command.add_argument("--seed", type=int, default=1, help="default: %(default)s")
    command.add_argument("--way", choices=WAYS, help="default: each in turn")
    given = command.parse_args()
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(50))
    rows = []
    for way in [given.way] if given.way else WAYS:
        progress(way)
        month = measure(way, hosts=given.hosts, nights=given.nights, waiting=given.waiting, seed=given.seed)
        rows.append(run_virtual(month))
    jobs = f"{given.waiting:,} waiting jobs of {SHORTEST} to {LONGEST} minutes"
    report(given, f"{given.hosts} hosts, {given.nights} nights of 12 hours, {jobs}", rows)


if __name__ == "__main__":
    main()
