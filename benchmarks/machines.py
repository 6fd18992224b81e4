"""Measure the manager on a real API server: its start, flips of all machines, and the latency of a single flip.

Each cycle starts a manager as in a pod, with leader election, and turns all machines on and off. Managers of several
checkouts take turns on the same server. Requests and wall times are read from the server's audit log.

With --floor, a program that only repeats the manager's requests and reads its watches takes turns with them.
With --limit, one that only sends the writes does, at the concurrency that suits the server best: first those of the
runs that create or delete Machines, then the others, and Events last.
With --deadline, all machines have to be gone at one announced close, and they go off because their drain is due.
"""

from __future__ import annotations

import json
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Mapping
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
from ._process import PATIENCE, cpu_seconds
from ._report import Row, parser, positive, progress, report

_NAMESPACES = [f"bench-{number}" for number in range(10)]
_SINGLE = "bench-single"
_ARGUMENTS = ("--enable-leader-election", "--controllers=scheduledmachine")
_CONCURRENCIES = (8, 32, 128)
_SAMPLE = 256
_FLIPS = ("on", "off")
_WALL_TIMES = [f"{flip}: {name}" for flip in _FLIPS for name in ("last Machine s", "whole flip s")]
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

    def __init__(self, plane: ControlPlane, account: Account, *, deadline: bool = False) -> None:
        self._deadline = deadline
        self._plane = plane
        self._account = account
        self._count = 0
        self._provider = ProviderKind(plane.api, "Benched")
        self._recording = plane.folder / "requests.jsonl"
        self._provider.install()
        for namespace in [*_NAMESPACES, _SINGLE]:
            add_namespace(plane, namespace)
            self._provider.create(namespace, active=False)
        plane.api.create(scheduled_machine("single", _SINGLE, self._provider.reference()))

    def grow(self, count: int) -> None:
        """Create machines until there are so many, and let a manager add finalizers and statuses."""
        progress(f"creating {count - self._count} machines")
        schedule, terms = self._provider.reference(), {"handback": {"deadline": "0s"}} if self._deadline else {}
        self._plane.api.create_many(
            scheduled_machine(f"m{number}", _NAMESPACES[number % len(_NAMESPACES)], schedule, **terms)
            for number in range(self._count, count)
        )
        self._count = count
        with running(Build(), self._account, *_ARGUMENTS) as manager:
            manager.settle("Inactive", count + 1)

    def idle_memory(self) -> float:
        """Return the MiB of a manager that has just started."""
        with running(Build(), self._account, *_ARGUMENTS) as manager:
            manager.settle("Inactive", self._count + 1)
            return manager.memory()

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

    def replay(self, build: Build, *limit: int) -> Figures:
        """Send the recorded requests again, with no manager.

        :param limit: a concurrency and a number of machines, to send their writes alone.
        """
        with pod(build, self._account) as (folder, environ):
            command = [build.python, "-m", "benchmarks._replay", "replay", *map(str, (self._recording, folder, *limit))]
            found: Figures = json.loads(subprocess.check_output(command, env=environ, timeout=PATIENCE))
        return found

    def best_concurrency(self, build: Build) -> int:
        """Return the concurrency at which a sample of the recorded writes takes the least time."""
        seconds = {}
        for concurrency in _CONCURRENCIES:
            found = self.replay(build, concurrency, _SAMPLE)
            seconds[concurrency] = sum(found[f"{flip}: whole flip s"] for flip in _FLIPS)
            progress(f"{concurrency} writes at a time: {seconds[concurrency]:.1f} s for both flips")
        return min(seconds, key=seconds.__getitem__)

    def _flip_all(self, manager: MeasuredManager, *, active: bool) -> Figures:
        mark, before, served = self._plane.audit_log.mark(), manager.cpu, self._plane_cpu()
        self._announce(active, time.time() + _DAY if active and self._deadline else None)
        after = manager.settle("Active", self._count) if active else manager.settle("Inactive", self._count + 1)
        found = {"CPU s per 1000": (after - before) * 1000 / self._count}
        found["control plane CPU s per 1000"] = (self._plane_cpu() - served) * 1000 / self._count
        requests = self._requests(mark)
        verdict = min(map(_received, select(self._plane.audit(since=mark), verbs="patch", resource="bencheds")))
        found["last Machine s"] = max(map(_answered, select(requests, verbs=WRITES, resource="machines"))) - verdict
        found["whole flip s"] = max(map(_answered, requests)) - verdict
        found |= self._per_machine(requests)
        return {f"{'on' if active else 'off'}: {name}": value for name, value in found.items()}

    def _plane_cpu(self) -> float:
        return sum(map(cpu_seconds, self._plane.pids.values()))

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


def _answered(event: Json) -> float:
    return parse_rfc3339(event["stageTimestamp"]).timestamp()


def _growth(small: Figures, large: Figures, base: float, factor: int) -> Figures:
    """Return the factors by which the costs of a flip grow with the number of machines.

    :param base: the MiB of a manager without them.
    """
    found = {name: large[name] / small[name] for name in _WALL_TIMES}
    found |= {name: factor * large[name] / small[name] for name in small if name.endswith("CPU s per 1000")}
    return found | {"peak MiB": (large["peak MiB"] - base) / (small["peak MiB"] - base)}


def _alternate(programs: Mapping[str, Callable[[], Figures]], cycles: int) -> dict[str, Figures]:
    """Run the programs in turns, and return the medians of each."""
    found: dict[str, list[Figures]] = {program: [] for program in programs}
    for number in range(cycles):
        for program in reversed(found) if number % 2 else found:
            progress(f"cycle {number + 1} of {cycles}: {program}")
            found[program].append(programs[program]())
    return {
        program: {name: median(run.get(name, 0) for run in runs) for run in runs for name in run}
        for program, runs in found.items()
    }


def main() -> None:
    options = parser("machines", __doc__)
    options.add_argument("--machines", type=int, default=1000, metavar="N")
    options.add_argument("--flips", type=int, default=20, metavar="N", help="single flips to time in each cycle")
    options.add_argument("--cycles", type=int, default=3, metavar="N")
    options.add_argument("--floor", action="store_true", help="also measure the requests and watches alone")
    options.add_argument("--limit", action="store_true", help="also measure the writes alone, and give the ratios")
    options.add_argument("--grow", type=positive, metavar="FACTOR", help="at last, run a cycle with more machines")
    options.add_argument("--deadline", action="store_true", help="hand all machines back for one announced close")
    add_build_options(options)
    given = options.parse_args()
    if given.deadline and (given.floor or given.limit or given.grow):
        options.error("--deadline cannot be combined with --floor, --limit or --grow")
    measured = builds(given)
    with installed() as (plane, account):
        machines = Machines(plane, account, deadline=given.deadline)
        base = machines.idle_memory()
        machines.grow(given.machines)
        programs = {str(build): partial(machines.cycle, build, given.flips) for build in measured}
        if given.floor or given.limit:
            progress("recording requests")
            machines.record(measured[0])
        if given.floor:
            programs["floor"] = partial(machines.replay, measured[0])
        if given.limit:
            concurrency = machines.best_concurrency(measured[0])
            programs["limit"] = partial(machines.replay, measured[0], concurrency, given.machines)
        columns = _alternate(programs, given.cycles)
        for build in map(str, measured) if given.limit else ():
            columns[f"{build} / limit"] = {name: columns[build][name] / columns["limit"][name] for name in _WALL_TIMES}
        if given.grow:
            machines.grow(given.machines * given.grow)
            columns["grown"] = large = machines.cycle(measured[0], 0)
            columns["growth"] = _growth(columns[str(measured[0])], large, base, given.grow)
    names = dict.fromkeys(name for figures in columns.values() for name in figures)
    rows: list[Row] = [
        {"what": name} | {column: figures.get(name, "") for column, figures in columns.items()} for name in names
    ]
    report(given, f"{given.machines} machines, medians of {given.cycles} cycles; requests are per machine", rows)


if __name__ == "__main__":
    main()
