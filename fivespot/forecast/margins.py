"""Lead and lag time in a timeline: the active times that ``leadTime`` and ``lagTime`` alone account for.

They are found by comparison with the same schedules without these fields, so that merging, validity and overrides
need no rules of their own here.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final

from fivespot.forecast.forecast import Interval
from fivespot.forecast.schedules import Schedule, lending_verdicts
from fivespot.providers.composite.member_kinds import MARKET, has_default_margin
from fivespot.providers.registry import SHIPPED
from fivespot.schedule.intervals import subtract

_FIELDS: Final = frozenset({"leadTime", "lagTime"})


def without_margins(schedules: Sequence[Schedule]) -> list[Schedule] | None:
    """Return the schedules without lead and lag time; None if none of them has any.

    Only kinds that come with fivespot are changed: in another kind the fields may mean something else.
    """
    if not any(_has_margins(each) or _keeps_default_margin(each, schedules) for each in schedules):
        return None
    return [_exact(schedule) if schedule.kind in SHIPPED else schedule for schedule in schedules]


def margins(active: Iterable[Interval], core: Sequence[Interval]) -> list[tuple[datetime, datetime]]:
    """Return the parts of active times that lie outside of the core, the times without lead and lag time.

    :param core: sorted and disjoint.
    """
    starts, ends = [part.start for part in core], [part.end for part in core]
    found: list[tuple[datetime, datetime]] = []
    for interval in active:
        near = core[bisect_right(ends, interval.start) : bisect_left(starts, interval.end)]
        found += subtract((interval.start, interval.end), ((part.start, part.end) for part in near))
    return found


def _exact(schedule: Schedule) -> Schedule:
    bare = schedule.without(*_FIELDS) if _has_margins(schedule) else schedule
    return replace(bare, body={**bare.body, "spec": {**bare.spec, "leadTime": "0s"}}) if bare.kind == MARKET else bare


def _keeps_default_margin(schedule: Schedule, schedules: Sequence[Schedule]) -> bool:
    below = lending_verdicts(schedule, schedules) if schedule.spec.get("not") else ()
    return any(not lends and has_default_margin(each.kind, each.body) for each, lends in below)


def _has_margins(schedule: Schedule) -> bool:
    return schedule.kind in SHIPPED and any(schedule.spec.get(name) is not None for name in _FIELDS)
