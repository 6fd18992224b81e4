"""Measure how CPU time and memory grow: each case at its usual size and at ten times that, in one process.

Memory is the peak of what Python allocates during the measured part, from a run of its own, because tracing is slow.
Controllers run on the embedded cluster in virtual time, whose work is included.

In "flip" and "deep" each composite keeps its number of members at both sizes. In "dense" it refers to the whole level
below it, so the references grow much faster than the composites: compare its ratios with the column "input ratio".
"""

from __future__ import annotations

import asyncio
import gc
import os
import sys
import time
import tracemalloc
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

from fivespot.api.names import PROVIDER_API_VERSION
from fivespot.cli.daily.timeline.report import TimelineInputs, TimelineReport
from fivespot.cli.daily.timeline.text import UNICODE
from fivespot.forecast.schedules import ProviderKinds
from fivespot.providers.registry import shipped_controller, shipped_provider, shipped_resource
from fivespot.runtime import Key, ManagerContext, configure_logging, merge_patch
from fivespot.schedule import load_zone
from fivespot.schedule.period import Period
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.virtual_time import run_virtual

from ._report import Row, parser, progress, report

Json = dict[str, Any]

_HOURS, _MANUAL, _COMPOSITE = "TimeBasedSpotSchedule", "ManualSchedule", "CompositeSchedule"
_START = datetime(2027, 1, 4, tzinfo=UTC)


class _Meter:
    """The cost of the part of a case that it is put around."""

    def __init__(self, *, memory: bool) -> None:
        self._memory = memory
        self.value = 0.0
        self.references = 0

    @contextmanager
    def __call__(self) -> Iterator[None]:
        gc.collect()
        if self._memory:
            tracemalloc.start()
        began = time.process_time()
        yield
        self.value = tracemalloc.get_traced_memory()[1] / 2**10 if self._memory else (time.process_time() - began) * 1e3
        tracemalloc.stop()


def main() -> int:
    """Print one row for each case."""
    options = parser("growth", __doc__)
    options.add_argument("--only", choices=list(_CASES), help="default: all")
    options.add_argument("--repeat", type=int, default=5, help="runs of which the fastest counts; default: %(default)s")
    given = options.parse_args()
    with Path(os.devnull).open("wb") as nowhere:
        configure_logging(stream=nowhere)
        rows = [_row(name, given.repeat) for name in _CASES if given.only in (None, name)]
    report(given, "Usual size and ten times that", rows)
    return 0


def _row(name: str, repeat: int) -> Row:
    case, usual, unit = _CASES[name]
    progress(name)

    inputs: dict[int, int] = {}

    def cost(size: int, *, memory: bool = False) -> float:
        case(size, meter := _Meter(memory=memory))
        inputs[size] = meter.references or size
        return meter.value

    sizes = (usual, 10 * usual)
    small, large = map(min, zip(*([cost(size) for size in sizes] for _ in range(repeat)), strict=True))
    little, much = (cost(size, memory=True) for size in sizes)
    times = {"CPU ms": small, "CPU ms x10": large, "CPU ratio": large / small}
    return {
        "case": name,
        "size": f"{usual} {unit}",
        "input ratio": inputs[10 * usual] / inputs[usual],
        **times,
        "KiB": little,
        "KiB x10": much,
        "memory ratio": much / little,
    }


def _schedule(kind: str, name: str, spec: Json) -> Json:
    metadata = {"namespace": "default", "name": name}
    return {"apiVersion": PROVIDER_API_VERSION, "kind": kind, "metadata": metadata, "spec": spec}


def _daily(name: str, start: str, end: str, **more: str) -> Json:
    window = {"days": ["mon-sun"], "start": start, "end": end}
    return _schedule(_HOURS, name, {"timezone": "Europe/Berlin", "windows": [window], **more})


def _composite(name: str, field: str, members: Sequence[Json]) -> Json:
    return _schedule(_COMPOSITE, name, {field: [{"kind": m["kind"], "name": m["metadata"]["name"]} for m in members]})


def _timeline(objects: Sequence[Json], days: int, meter: _Meter) -> None:
    """Write the timeline of the last schedule as text and as JSON."""
    inputs, period = TimelineInputs(objects, ProviderKinds(()), {}), Period(_START, _START + timedelta(days))
    with meter():
        timeline = TimelineReport(inputs, inputs.schedules[-1], period, load_zone("Europe/Berlin"))
        timeline.text(UNICODE)
        timeline.to_json()


def _flip(size: int, meter: _Meter, *, levels: int, members: int) -> None:
    """Turn on a switch below levels of composites, each of some members of the level below."""
    objects = level = [_schedule(_MANUAL, "switch", {"enabled": False})]
    for depth in range(levels):
        level = [
            _composite(f"c{depth}-{n}", "all", [level[(n + m) % len(level)] for m in range(min(members, len(level)))])
            for n in range(size // levels)
        ]
        objects = [*objects, *level]
    meter.references = sum(len(each["spec"]["all"]) for each in objects[1:])

    async def run() -> None:
        async with EmbeddedCluster() as cluster:
            await cluster.install(*(shipped_provider(kind).definition() for kind in (_MANUAL, _COMPOSITE)))
            for each in objects:
                await cluster.client.create(shipped_resource(each["kind"]), each)
            async with cluster.manager(shipped_controller(_MANUAL), shipped_controller(_COMPOSITE)):
                await asyncio.sleep(30)
                on = merge_patch({"spec": {"enabled": True}})
                with meter():
                    await cluster.client.patch(shipped_resource(_MANUAL), Key("default", "switch"), on)
                    await asyncio.sleep(30)
                found = await cluster.client.list(shipped_resource(_COMPOSITE))
                assert all(each.decode()["status"]["active"] for each in found)

    run_virtual(run())


def _groups(size: int, meter: _Meter) -> None:
    """Watch API groups as the machine controller does for those that machines name, and let go of them."""

    async def run() -> None:
        contexts: list[ManagerContext] = []

        def controller(context: ManagerContext) -> Any:
            contexts.append(context)
            return shipped_controller(_MANUAL)(context)

        async with EmbeddedCluster() as cluster:
            await cluster.install(shipped_provider(_MANUAL).definition())
            async with cluster.manager(controller):
                await asyncio.sleep(5)
                kinds = contexts[0].cache.kinds
                with meter():
                    for held in [kinds.hold_group(f"g{n}.example.com") for n in range(size)]:
                        held.close()

    run_virtual(run())


_DAY, _NIGHT = _daily("day", "08:00", "18:00"), _daily("night", "18:00", "08:00")
_FROZEN = _schedule(
    "ChangeFreezeSchedule", "frozen", {"windows": [{"days": ["mon-sun"], "start": "00:00", "end": "24:00"}]}
)
_CASES: dict[str, tuple[Callable[[int, _Meter], None], int, str]] = {
    "margins": (partial(_timeline, [_daily("day", "08:00", "18:00", leadTime="30m", lagTime="1h")]), 365, "days"),
    "alternating": (partial(_timeline, [_DAY, _NIGHT, _composite("always", "any", [_DAY, _NIGHT])]), 3, "days"),
    "frozen": (partial(_timeline, [_FROZEN, _composite("never", "all", [_FROZEN])]), 3, "days"),
    "flip": (partial(_flip, levels=4, members=2), 16, "composites"),
    "deep": (partial(_flip, levels=6, members=4), 24, "composites"),
    "dense": (partial(_flip, levels=6, members=32), 12, "composites"),
    "groups": (_groups, 1000, "groups"),
}


if __name__ == "__main__":
    sys.exit(main())
