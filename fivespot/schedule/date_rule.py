"""The dates of an iCalendar RRULE (RFC 5545, 3.3.10), for the recurrences of windows and of feeds alike.

A rule is never expanded whole. Its dates are computed period by period (day, week, month or year), from the period that
is asked about, so that the cost does not depend on when the rule began or how long it goes on. Dates are days from
1 January 1970.
"""

from __future__ import annotations

from calendar import isleap, monthrange
from collections.abc import Iterable
from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum
from functools import lru_cache
from typing import Final, Self

from .civil import date_of, day_of, weekday_of

WEEKDAY_CODES: Final = ("MO", "TU", "WE", "TH", "FR", "SA", "SU")


class Frequency(StrEnum):
    """The period that a rule counts in."""

    DAILY = "DAILY"
    WEEKLY = "WEEKLY"
    MONTHLY = "MONTHLY"
    YEARLY = "YEARLY"


@dataclass(frozen=True)
class DateRule:
    """The parts of a rule that select dates. An empty BY part allows everything.

    :param first: the date from which intervals count. None if nothing depends on it.
    :param days: BYDAY as pairs of an ordinal (0 for every one) and a weekday (Monday 0).
    """

    frequency: Frequency
    interval: int = 1
    first: date | None = None
    days: tuple[tuple[int, int], ...] = ()
    month_days: tuple[int, ...] = ()
    months: tuple[int, ...] = ()
    positions: tuple[int, ...] = ()
    week_start: int = 0
    year_days: tuple[int, ...] = ()
    weeks: tuple[int, ...] = ()

    def completed(self) -> Self:
        """Return the rule with the day that it leaves open taken from its first date."""
        first = self.first
        if first is None or self.days or self.month_days or self.year_days:
            return self
        if self.frequency is Frequency.WEEKLY or self.weeks:
            return replace(self, days=((0, first.weekday()),))
        if self.frequency is Frequency.YEARLY:
            return replace(self, month_days=(first.day,), months=self.months or (first.month,))
        return replace(self, month_days=(first.day,)) if self.frequency is Frequency.MONTHLY else self

    @property
    def by_month(self) -> bool:
        """Whether its periods are whole months."""
        return self.frequency in (Frequency.MONTHLY, Frequency.YEARLY)

    def periods(self, day: int, last: int) -> range:
        """Return the numbers of the periods that INTERVAL selects, from that of one date to that of another."""
        period = self._period_of(day)
        base = self._period_of(day_of(self.first)) if self.first is not None else 0
        return range(period + (base - period) % self.interval, self._period_of(last) + 1, self.interval)

    def spans(self, period: int) -> list[range]:
        """Return the dates of a period that need to be tested."""
        match self.frequency:
            case Frequency.YEARLY:
                return [_month(period, month) for month in self.months or range(1, 13)]
            case Frequency.MONTHLY:
                return [_month(period // 12, period % 12 + 1)]
            case Frequency.WEEKLY:
                first = period * 7 - 3 + self.week_start
                return [range(first, first + 7)]
        return [range(period, period + 1)]

    def matching(self, spans: list[range]) -> list[int]:
        """Return the dates of a period's spans that the BY parts allow, BYSETPOS left aside."""
        if self.by_month:
            return [day for span in spans for day in self._in_month(span)]
        weekdays = {weekday for _, weekday in self.days}
        found = [day for day in spans[0] if not weekdays or weekday_of(day) in weekdays]
        if self.months or self.month_days or self.year_days or self.weeks:
            return [day for day in found if self._in_month(range(day, day + 1))]
        return found

    def chosen(self, size: int) -> list[int]:
        """Return the indexes that BYSETPOS selects among so many occurrences of a period."""
        return sorted({each - 1 if each > 0 else size + each for each in self.positions if abs(each) <= size})

    def _period_of(self, day: int) -> int:
        if not self.by_month:
            # 1 January 1970 was a Thursday.
            return day if self.frequency is Frequency.DAILY else (day + 3 - self.week_start) // 7
        at = date_of(day)
        return at.year * 12 + at.month - 1 if self.frequency is Frequency.MONTHLY else at.year

    def _in_month(self, span: range) -> list[int]:
        """Return the matching ones of dates within one month."""
        at = date_of(span.start)
        if self.months and at.month not in self.months:
            return []
        of_year = self.days if self.frequency is Frequency.YEARLY and not self.months else ()
        month = span if self.by_month else _month(at.year, at.month)
        found = _among(span, month, () if of_year else self.days, self.month_days)
        if of_year or self.year_days:
            found = _among(found, _year(at.year), of_year, self.year_days)
        return [day for day in found if self._in_weeks(day)] if self.weeks else found

    def _in_weeks(self, day: int) -> bool:
        # A week belongs to the year of its fourth day, and has that day's number among the same weekdays.
        fourth = day - (weekday_of(day) - self.week_start) % 7 + 3
        year = _year(date_of(fourth).year)
        return (fourth - year.start) // 7 + 1 in self.weeks or (fourth - year.stop) // 7 in self.weeks


def _month(year: int, month: int) -> range:
    first = day_of(date(year, month, 1))
    return range(first, first + monthrange(year, month)[1])


def _year(year: int) -> range:
    first = day_of(date(year, 1, 1))
    return range(first, first + 365 + isleap(year))


def _among(
    dates: Iterable[int], whole: range, days: tuple[tuple[int, int], ...], numbers: tuple[int, ...]
) -> list[int]:
    """Return the dates that have one of the weekdays and one of the numbers, counted in a month or a year."""
    first, offsets = whole.start, _offsets(days, numbers, weekday_of(whole.start), len(whole))
    return [day for day in dates if offsets >> day - first & 1]


@lru_cache(maxsize=256)
def _offsets(days: tuple[tuple[int, int], ...], numbers: tuple[int, ...], weekday_of_first: int, length: int) -> int:
    """Return a bit for each selected day. There are only 28 shapes of months, and 14 of years."""
    found = set(range(length))
    if numbers:
        found &= {number - 1 if number > 0 else length + number for number in numbers}
    if days:
        chosen: set[int] = set()
        for ordinal, weekday in days:
            each = range((weekday - weekday_of_first) % 7, length, 7)
            if ordinal == 0:
                chosen.update(each)
            elif abs(ordinal) <= len(each):
                chosen.add(each[ordinal - 1 if ordinal > 0 else ordinal])
        found &= chosen
    return sum(1 << offset for offset in found)
