"""Finds the lowest schedule at fault among those that a schedule builds on, such as a composite's members. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime

from fivespot.contract.resolution import FAILED_BELOW
from fivespot.lending.kinds import ScheduleId
from fivespot.views.blockers import FaultBelow
from fivespot.views.summaries import ScheduleSummary


def fault_below(
    top: ScheduleSummary, schedules: Mapping[ScheduleId, ScheduleSummary], now: datetime
) -> FaultBelow | None:
    """Return the lowest schedule below ``top`` that gives no verdict or is overdue, if there is one.

    :param schedules: those that it builds on, as far as they can be read.
    """
    blamed: dict[ScheduleId, ScheduleSummary | None] = {}

    def blame(schedule: ScheduleSummary) -> ScheduleSummary | None:
        if schedule.id in blamed:
            return blamed[schedule.id]
        # This ends the search in a cycle.
        blamed[schedule.id] = None
        sources = (schedules[each] for each in schedule.sources if each in schedules)
        below = list(filter(None, map(blame, (each for each in sources if _may_affect(each, schedule, now)))))
        # An overdue change most likely comes from a source that has stopped, and so still has a verdict.
        own = schedule if _fails(schedule, now) else None
        blamed[schedule.id] = max(below, key=lambda each: each.active is not None, default=own)
        return blamed[schedule.id]

    lowest = blame(top)
    if lowest is None or lowest is top:
        return None
    stopped = lowest.active is not None
    name = lowest.id.label if lowest.id.namespace == top.id.namespace else str(lowest.id)
    return FaultBelow(lowest.id, f"{name} {lowest.problem(now)}", stopped=stopped, is_cause=_fails(top, now))


def _fails(schedule: ScheduleSummary, now: datetime) -> bool:
    return schedule.active is None or schedule.staleness(now) is not None


def _may_affect(source: ScheduleSummary, schedule: ScheduleSummary, now: datetime) -> bool:
    """Whether a fault may be sought in a source. One that looks healthy may itself build on one that has stopped."""
    if schedule.active is None:
        return schedule.reason in FAILED_BELOW and source.active is None
    return not (schedule.outdated and _fails(schedule, now))
