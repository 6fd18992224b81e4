"""Advice for places whose weekend has no Sunday, or is sometimes worked in exchange for a day off."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Final

from .civil import date_of, weekday_of
from .grammar import DAY, DAYS, MINUTE, format_time
from .intervals import Interval, merge, seconds_of
from .pattern import NOON, Pattern
from .public_holidays import SUNDAY, PublicHolidays
from .rules import WeeklySchedule

_DAYS_AHEAD: Final = 60
_MIDWEEK: Final = range(4)
"""Monday to Thursday, which no country's weekend includes."""
_TUESDAY: Final = 1
_WEDNESDAY: Final = 2


def weekend_advice(pattern: Pattern, holidays: PublicHolidays) -> Iterator[str]:
    """Yield the advice on holidays that count as a Sunday, if both the place and the schedule work on Sundays."""
    weekend = holidays.weekend
    if holidays.count_as != SUNDAY or not weekend or SUNDAY in weekend:
        return
    day_off = weekend[-1]
    sunday = _usual_times(pattern, SUNDAY)
    if sunday != _usual_times(pattern, day_off) and not _differs_from_midweek(pattern, sunday):
        yield (
            f"holidays gives a holiday the hours of sun, which is a working day in {holidays.country}: "
            f"set holidays.countAs to {DAYS[day_off]}"
        )


def worked_weekend_advice(schedule: WeeklySchedule, at: datetime) -> Iterator[str]:
    """Yield the advice on each coming weekend day that is officially worked, and has the hours of a day off."""
    holidays = schedule.holidays
    if holidays is None or not schedule.enabled:
        return
    first = _local_day(schedule, at)
    last = first + _DAYS_AHEAD
    if schedule.valid_from is not None:
        first = max(first, _local_day(schedule, schedule.valid_from))
    if schedule.valid_until is not None:
        last = min(last, _local_day(schedule, schedule.valid_until))
    worked_days = holidays.worked_weekend_days(first, last)
    if not worked_days:
        return
    pattern = Pattern(schedule)
    excepted = {exception.date for exception in schedule.exceptions}
    for day in worked_days:
        if date_of(day) not in excepted and _differs_from_midweek(pattern, _usual_times(pattern, weekday_of(day))):
            windows = ", ".join(map(_window_text, _working_day_windows(pattern, day)))
            yield (
                f"holidays: {date_of(day)} is a working day in {holidays.country}, but has the hours of "
                f'{DAYS[weekday_of(day)]}; add to exceptions {{date: "{date_of(day)}", windows: [{windows}]}}'
            )


def _local_day(schedule: WeeklySchedule, instant: datetime) -> int:
    seconds = seconds_of(instant)
    return (seconds + schedule.zone.era(seconds).offset) // DAY


def _usual_times(pattern: Pattern, weekday: int) -> list[Interval]:
    return merge((*pattern.weekly_windows(weekday), *pattern.weekly_hours(weekday)))


def _open_at_noon(times: list[Interval]) -> bool:
    return any(start <= NOON < end for start, end in times)


def _differs_from_midweek(pattern: Pattern, times: list[Interval]) -> bool:
    return all(_open_at_noon(_usual_times(pattern, weekday)) != _open_at_noon(times) for weekday in _MIDWEEK)


def _working_day_windows(pattern: Pattern, day: int) -> Iterator[Interval]:
    """Yield the windows of an exception that gives a date the hours of a Wednesday."""
    # An exception cuts a span at midnight. If the night before is part of one, its morning needs a window of its own.
    usual_night_end = max((end for _, end in pattern.weekly_windows(_TUESDAY)), default=0)
    night_end = max((end for _, end in pattern.windows(day - 1)), default=0)
    if DAY == night_end < usual_night_end:
        yield 0, usual_night_end - DAY
    for start, end in _usual_times(pattern, _WEDNESDAY):
        if end > DAY and end - start >= DAY:
            # A window that runs past midnight is shorter than a day, so this takes two.
            yield start, DAY
            yield DAY - MINUTE, end
        else:
            yield start, end


def _window_text(window: Interval) -> str:
    start, end = window
    return f'{{start: "{format_time(start)}", end: "{format_time(end - DAY if end > DAY else end)}"}}'
