"""Recurrence rules of events (RFC 5545, 3.3.10), expanded lazily from any date.

The rules of windows (:mod:`fivespot.schedule.recurrence`) are a subset that can be checked at admission. A feed may
hold any rule, including one that never matches, so this expansion returns control after every period.
"""

from __future__ import annotations

from calendar import isleap, monthrange
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date
from itertools import groupby
from typing import Final

from fivespot.schedule.grammar import DAY, HOUR
from fivespot.schedule.pattern import date_of, day_of, weekday_of
from fivespot.schedule.work import Work

LAST_COUNTED: Final = day_of(date(2100, 12, 31))
"""The date up to which COUNT and VTIMEZONE rules are followed."""

_FIRST_DAY: Final = day_of(date(2, 1, 1))
_LAST_DAY: Final = day_of(date(9998, 12, 31))


@dataclass(frozen=True, slots=True)
class RecurrenceRule:
    """A rule on the wall clock, without its end. Dates are days from 1970; an empty BY part allows everything.

    :param frequency: HOURLY, DAILY, WEEKLY, MONTHLY or YEARLY.
    :param start: DTSTART as a wall-clock reading, from which intervals count.
    :param times: the times of day in seconds, sorted.
    :param days: BYDAY as pairs of an ordinal (0 for every one) and a weekday (Monday 0).
    """

    frequency: str
    interval: int
    start: int
    times: tuple[int, ...]
    week_start: int
    days: tuple[tuple[int, int], ...]
    month_days: tuple[int, ...]
    year_days: tuple[int, ...]
    weeks: tuple[int, ...]
    months: tuple[int, ...]
    positions: tuple[int, ...]

    def expand(self, first: int, work: Work) -> Iterator[tuple[int, Sequence[int]]]:
        """Yield dates from ``first`` on, in order, each with its wall-clock readings after DTSTART.

        The start of every period is yielded without readings before the period is examined. The cost of one item is
        therefore at most that of one period, however rarely the rule matches.
        """
        first = max(first, self.start // DAY, _FIRST_DAY)
        if first > _LAST_DAY:
            return
        step = 1 if self.frequency == "HOURLY" else self.interval
        begin = self._period_of(first)
        begin += (self._period_of(self.start // DAY) - begin) % step
        cost = 1 + sum(map(len, (self.days, self.month_days, self.year_days, self.weeks))) // 16
        for period in range(begin, self._period_of(_LAST_DAY) + 1, step):
            spans = self._spans(period)
            yield max(spans[0].start, first), ()
            work.spent += cost * sum(map(len, spans)) + len(self.positions)
            for day, times in self._select([day for span in spans for day in span if self._matches(day)]):
                if day >= first:
                    readings = [day * DAY + time for time in times if self._fires(day * DAY + time)]
                    work.spent += len(times)
                    work.instants += len(readings)
                    yield day, readings

    def _period_of(self, day: int) -> int:
        match self.frequency:
            case "YEARLY":
                return date_of(day).year
            case "MONTHLY":
                return date_of(day).year * 12 + date_of(day).month - 1
            case "WEEKLY":
                return (day + 3 - self.week_start) // 7  # 1 January 1970 was a Thursday
            case _:
                return day

    def _spans(self, period: int) -> list[range]:
        """Return the dates of a period that need to be tested."""
        match self.frequency:
            case "YEARLY":
                return [_month(period, month) for month in self.months or range(1, 13)]
            case "MONTHLY":
                return [_month(period // 12, period % 12 + 1)]
            case "WEEKLY":
                first = period * 7 - 3 + self.week_start
                return [range(first, first + 7)]
            case _:
                return [range(period, period + 1)]

    def _matches(self, day: int) -> bool:
        weekday = weekday_of(day)
        ordinals = [ordinal for ordinal, each in self.days if each == weekday]
        if self.days and not ordinals:
            return False
        at = date_of(day)
        if self.months and at.month not in self.months:
            return False
        if self.month_days and not _among(self.month_days, *_in_month(at)):
            return False
        if self.year_days and not _among(self.year_days, *_in_year(at)):
            return False
        if self.weeks:
            # A week belongs to the year of its fourth day.
            fourth = date_of(day - (weekday - self.week_start) % 7 + 3)
            if not _among(self.weeks, *_in_weeks(*_in_year(fourth))):
                return False
        if ordinals and 0 not in ordinals:
            place = _in_year(at) if self.frequency == "YEARLY" and not self.months else _in_month(at)
            return _among(ordinals, *_in_weeks(*place))
        return True

    def _select(self, days: list[int]) -> list[tuple[int, Sequence[int]]]:
        """Apply BYSETPOS to the product of dates and times, without building it."""
        if not self.positions:
            return [(day, self.times) for day in days]
        width = len(self.times)
        size = len(days) * width
        chosen = sorted({each - 1 if each > 0 else size + each for each in self.positions if abs(each) <= size})
        return [
            (days[row], [self.times[index % width] for index in indexes])
            for row, indexes in groupby(chosen, lambda index: index // width)
        ]

    def _fires(self, reading: int) -> bool:
        if self.frequency == "HOURLY" and (reading // HOUR - self.start // HOUR) % self.interval:
            return False
        return reading > self.start


def _month(year: int, month: int) -> range:
    first = day_of(date(year, month, 1))
    return range(first, first + monthrange(year, month)[1])


def _among(wanted: Sequence[int], number: int, total: int) -> bool:
    """Whether item ``number`` of ``total`` is wanted, counted from the start (1) or from the end (-1)."""
    return number in wanted or number - total - 1 in wanted


def _in_month(at: date) -> tuple[int, int]:
    return at.day, monthrange(at.year, at.month)[1]


def _in_year(at: date) -> tuple[int, int]:
    return (at - date(at.year, 1, 1)).days + 1, 365 + isleap(at.year)


def _in_weeks(number: int, total: int) -> tuple[int, int]:
    """Convert the place of a date among all dates to its place among those of the same weekday."""
    ordinal = (number - 1) // 7 + 1
    return ordinal, ordinal + (total - number) // 7
