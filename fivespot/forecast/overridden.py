"""The times that overrides add to a timeline or take from it.

They are found by comparison with the same schedules without overrides, so those of a base or a member count too.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from fivespot.forecast.forecast import Forecast, Interval
from fivespot.forecast.margins import margins
from fivespot.forecast.schedules import Schedule
from fivespot.schedule.period import Period


@dataclass(frozen=True, slots=True)
class OverriddenTimes:
    """The times that are active only by an override, and those that are inactive only by one."""

    on: Sequence[Interval] = ()
    off: Sequence[Interval] = ()


NOT_OVERRIDDEN: Final = OverriddenTimes()


def without_overrides(schedules: Sequence[Schedule]) -> list[Schedule] | None:
    """Return the schedules without their overrides; None if none of them has any."""
    if not any(schedule.spec.get("overrides") for schedule in schedules):
        return None
    return [schedule.without("overrides") for schedule in schedules]


def overridden_times(forecast: Forecast, rule: Forecast, period: Period) -> OverriddenTimes:
    """Compare a forecast with ``rule``, the same without overrides."""
    actual, regular = forecast.intervals(period), rule.intervals(period)
    return OverriddenTimes(
        on=[Interval(start, end, end) for start, end in margins(actual, regular)],
        off=[Interval(start, end, end) for start, end in margins(regular, actual)],
    )
