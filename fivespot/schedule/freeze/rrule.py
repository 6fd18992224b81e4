"""Recurrence rules of events (RFC 5545, 3.3.10), expanded lazily from any date.

A feed may hold any rule, including one that never matches, so the expansion returns control after every period.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date
from itertools import groupby
from typing import Final

from fivespot.schedule.civil import day_of
from fivespot.schedule.date_rule import DateRule
from fivespot.schedule.grammar import DAY, HOUR
from fivespot.schedule.work import Work

LAST_COUNTED: Final = day_of(date(2100, 12, 31))
"""The date up to which COUNT and VTIMEZONE rules are followed."""

_FIRST_DAY: Final = day_of(date(2, 1, 1))
_LAST_DAY: Final = day_of(date(9998, 12, 31))


@dataclass(frozen=True, slots=True)
class RecurrenceRule:
    """A rule on the wall clock, without its end. Dates are days from 1970.

    :param start: DTSTART as a wall-clock reading.
    :param times: the times of day in seconds, sorted.
    :param hours: the INTERVAL of FREQ=HOURLY, whose dates are those of a daily rule; else 1.
    """

    dates: DateRule
    start: int
    times: tuple[int, ...]
    hours: int = 1

    def expand(self, first: int, work: Work) -> Iterator[tuple[int, Sequence[int]]]:
        """Yield dates from ``first`` on, in order, each with its wall-clock readings after DTSTART.

        The start of every period is yielded without readings before the period is examined. The cost of one item is
        therefore at most that of one period, however rarely the rule matches.
        """
        first = max(first, self.start // DAY, _FIRST_DAY)
        if first > _LAST_DAY:
            return
        rule = self.dates
        cost = 1 + sum(map(len, (rule.days, rule.month_days, rule.year_days, rule.weeks))) // 16
        for period in rule.periods(first, _LAST_DAY):
            spans = rule.spans(period)
            yield max(spans[0].start, first), ()
            work.spent += cost * sum(map(len, spans)) + len(rule.positions)
            for day, times in self._select(rule.matching(spans)):
                if day >= first:
                    readings = [day * DAY + time for time in times if self._fires(day * DAY + time)]
                    work.spent += len(times)
                    work.instants += len(readings)
                    yield day, readings

    def _select(self, days: list[int]) -> list[tuple[int, Sequence[int]]]:
        """Apply BYSETPOS to the product of dates and times, without building it."""
        if not self.dates.positions:
            return [(day, self.times) for day in days]
        width = len(self.times)
        return [
            (days[row], [self.times[index % width] for index in indexes])
            for row, indexes in groupby(self.dates.chosen(len(days) * width), lambda index: index // width)
        ]

    def _fires(self, reading: int) -> bool:
        return reading > self.start and not (reading // HOUR - self.start // HOUR) % self.hours
