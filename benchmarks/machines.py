"""Measure the manager on a real API server: its start, flips of all machines, and the latency of a single flip.

Each cycle starts a manager as in a pod, with leader election, and turns all machines on and off. Managers of several
checkouts take turns on the same server. Requests and wall times are read from the server's audit log.

With --floor, a program that only repeats the manager's requests and reads its watches takes turns with them.
With --deadline, all machines have to be gone at one announced close, and they go off because their drain is due.
"""

from __future__ import annotations

import json
import subprocess
import time
from collections import Counter
from datetime import UTC, datetime
from functools import partial
from statistics import median
from typing import Any

from controlplane import ControlPlane
from controlplane.audit import WRITES, select
from fivespot.runtime.objects import parse_rfc3339, rfc3339
from harness import MANAGER_USER
from harness.providers import ProviderKind
from harness.wait import eventually

from ._cluster import SCHEDULED_MACHINE, add_namespace, installed, scheduled_machine
from ._manager import Account, Build, MeasuredManager, add_build_options, builds, pod, running
from ._process import PATIENCE
from ._report import Row, parser, progress, report

_NAMESPACES = [f"bench-{number}" for number in range(10)]
_SINGLE = "bench-single"
_ARGUMENTS = ("--enable-leader-election", "--controllers=scheduledmachine")
_DAY = 86_400
_LEAD = 420
"""Seconds before the deadline at which a drain is due: the defaults of nodeDrainTimeout and the reserve."""
_LEAST = 180
"""Seconds that a hand-back needs at least: the defaults of minDrain and the reserve."""
_NOTICE = 0.02
"""Seconds for each machine to write a moved close to its status."""

Json = dict[str, Any]
Figures = dict[str, float]


class Machines:
    """Inactive machines in ten namespaces with a schedule each, and one machine with a schedule of its own."""

    def __init__(self, plane: ControlPlane, account: Account, count: int, *, deadline: bool = False) -> None:
        self._deadline = deadline
        self._plane = plane
        self._account = account
        self._count = count
        self._provider = ProviderKind(plane.api, "Benched")
        self._recording = plane.folder / "requests.jsonl"

    def create(self) -> None:
        """Create the objects, and let a manager add finalizers and statuses."""
        self._provider.install()
        for namespace in [*_NAMESPACES, _SINGLE]:
            add_namespace(self._plane, namespace)
            self._provider.create(namespace, active=False)
        schedule = self._provider.reference()
        self._plane.api.create(scheduled_machine("single", _SINGLE, schedule))
        terms = {"handback": {"deadline": "0s"}} if self._deadline else {}
        self._plane.api.create_many(
            scheduled_machine(f"m{number}", _NAMESPACES[number % len(_NAMESPACES)], schedule, **terms)
            for number in range(self._count)
        )
        with running(Build(), self._account, *_ARGUMENTS) as manager:
            manager.settle("Inactive", self._count + 1)

    def cycle(self, build: Build, flips: int) -> Figures:
        """Start a manager, flip all machines on and off, then flip the single one ``flips`` times."""
        mark, begun = self._plane.audit_log.mark(), time.monotonic()
        with running(build, self._account, *_ARGUMENTS) as manager:
            found = {"start: ready s": time.monotonic() - begun}
            found["start: CPU s"] = manager.settle("Inactive", self._count + 1)
            found["start: MiB"] = manager.memory()
            found["start: writes"] = len(select(self._requests(mark), verbs=WRITES))
            flip = self._hand_back if self._deadline else partial(self._flip_all, active=False)
            found |= self._flip_all(manager, active=True) | flip(manager)
            found["peak MiB"] = manager.memory("VmHWM")
            if waits := [self._first_create() for _ in range(flips)]:
                found |= {"first create: median ms": median(waits), "first create: longest ms": max(waits)}
        return found

    def record(self, build: Build) -> None:
        """Record the requests of a manager that flips all machines on and off."""
        with running(build, self._account, *_ARGUMENTS, record=self._recording) as manager:
            manager.settle("Inactive", self._count + 1)
            for active in (True, False):
                with self._recording.open("a") as file:
                    file.write("\n")
                self._flip_all(manager, active=active)

    def replay(self, build: Build) -> Figures:
        """Send the recorded requests again, with no manager."""
        with pod(build, self._account) as (folder, environ):
            command = [build.python, "-m", "benchmarks._replay", "replay", str(self._recording), str(folder)]
            found: Figures = json.loads(subprocess.check_output(command, env=environ, timeout=PATIENCE))
        return found

    def _flip_all(self, manager: MeasuredManager, *, active: bool) -> Figures:
        mark, before = self._plane.audit_log.mark(), manager.cpu
        self._announce(active, time.time() + _DAY if active and self._deadline else None)
        after = manager.settle("Active", self._count) if active else manager.settle("Inactive", self._count + 1)
        requests = self._requests(mark)
        times = [_received(event) for event in requests if event["objectRef"]["resource"] != "events"]
        found = {"CPU s per 1000": (after - before) * 1000 / self._count, "wall s": max(times) - min(times)}
        found |= self._per_machine(requests)
        return {f"{'on' if active else 'off'}: {name}": value for name, value in found.items()}

    def _hand_back(self, manager: MeasuredManager) -> Figures:
        """Move the close so near that the drains are due in a moment, and close once the machines are gone."""
        start = int(time.time() + 2 + _NOTICE * self._count)
        self._announce(True, start + _LEAD)
        manager.wait_idle()
        if time.time() > start:
            raise TimeoutError("the manager did not take note of the close before the drains were due")
        mark = self._plane.audit_log.mark()
        time.sleep(start - time.time())
        manager.settle("Inactive", self._count + 1)
        self._announce(False, None)
        manager.settle("Inactive", self._count + 1)
        requests = self._requests(mark)
        delays = [_received(event) - start for event in select(requests, verbs="delete", resource="machines")]
        found = {"first deletion s": min(delays), "last deletion s": max(delays)}
        found["deletions in time"] = sum(0 <= delay < _LEAD - _LEAST for delay in delays)
        return {f"deadline: {name}": value for name, value in (found | self._per_machine(requests)).items()}

    def _announce(self, active: bool, change: float | None) -> None:
        instant = change and rfc3339(datetime.fromtimestamp(change, UTC))
        for namespace in _NAMESPACES:
            self._provider.status(namespace, active=active, nextTransitionTime=instant)

    def _per_machine(self, requests: list[Json]) -> Figures:
        counts = Counter(f"{event['verb']} {event['objectRef']['resource']}" for event in requests)
        return {name: count / self._count for name, count in [("requests", len(requests)), *sorted(counts.items())]}

    def _first_create(self) -> float:
        """Return the milliseconds from the server's receipt of a verdict to its receipt of the first child."""
        mark = self._plane.audit_log.mark()
        self._flip_single("Active")
        events = self._plane.audit(since=mark)
        verdict = select(events, verbs="patch", resource="bencheds")[0]
        creates = select(events, user=MANAGER_USER, verbs="create", namespace=_SINGLE)
        first = min(_received(event) for event in creates if event["objectRef"]["resource"] != "events")
        self._flip_single("Inactive")
        return (first - _received(verdict)) * 1000

    def _flip_single(self, phase: str) -> None:
        api = self._plane.api
        self._provider.status(_SINGLE, active=phase == "Active")
        eventually(
            lambda: api.get(*SCHEDULED_MACHINE, "single", _SINGLE)["status"]["phase"] == phase, PATIENCE, poll=0.02
        )

    def _requests(self, mark: int) -> list[Json]:
        """Return the manager's requests in the machines' namespaces since a mark."""
        events = select(self._plane.audit(since=mark), user=MANAGER_USER)
        return [event for event in events if event.get("objectRef", {}).get("namespace") in _NAMESPACES]


def _received(event: Json) -> float:
    return parse_rfc3339(event["requestReceivedTimestamp"]).timestamp()


def _median(name: str, cycles: list[Figures]) -> float | str:
    return median(cycle.get(name, 0) for cycle in cycles) if any(name in cycle for cycle in cycles) else ""


def main() -> None:
    options = parser("machines", __doc__)
    options.add_argument("--machines", type=int, default=1000, metavar="N")
    options.add_argument("--flips", type=int, default=20, metavar="N", help="single flips to time in each cycle")
    options.add_argument("--cycles", type=int, default=3, metavar="N")
    options.add_argument("--floor", action="store_true", help="also measure the requests and watches alone")
    options.add_argument("--deadline", action="store_true", help="hand all machines back for one announced close")
    add_build_options(options)
    given = options.parse_args()
    measured = builds(given)
    with installed() as (plane, account):
        progress(f"creating {given.machines} machines")
        machines = Machines(plane, account, given.machines, deadline=given.deadline)
        machines.create()
        programs = {str(build): partial(machines.cycle, build, given.flips) for build in measured}
        if given.floor:
            progress("recording requests")
            machines.record(measured[0])
            programs["floor"] = partial(machines.replay, measured[0])
        found: dict[str, list[Figures]] = {program: [] for program in programs}
        for number in range(given.cycles):
            for program in reversed(found) if number % 2 else found:
                progress(f"cycle {number + 1} of {given.cycles}: {program}")
                found[program].append(programs[program]())
    names = dict.fromkeys(name for cycles in found.values() for cycle in cycles for name in cycle)
    rows: list[Row] = [
        {"what": name} | {program: _median(name, cycles) for program, cycles in found.items()} for name in names
    ]
    report(given, f"{given.machines} machines, medians of {given.cycles} cycles; requests are per machine", rows)


if __name__ == "__main__":
    main()
