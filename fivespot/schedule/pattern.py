"""The weekly rule with its exceptions on the wall clock, independent of any zone."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence

from .civil import day_of, weekday_of
from .grammar import DAY, HOUR
from .intervals import Interval, merge
from .recurrence import Recurrence
from .rules import DailyWindow, SpanWindow, WeeklySchedule, window_length
from .search import WEEK, Occurrence

_BLOCK = 64
"""Dates for which recurrence rules are expanded at once."""
_KEPT = 16


class WeekPattern:
    """The usual week of a pattern: the hours and the windows of each weekday, in seconds from its midnight."""

    _hours: list[list[Interval]]
    _weekly: list[list[Interval]]

    def weekly_hours(self, weekday: int) -> Sequence[Interval]:
        return self._hours[weekday]

    def weekly_windows(self, weekday: int) -> Sequence[Interval]:
        return self._weekly[weekday]

    @property
    def covers_every_week(self) -> bool:
        """Whether the windows, or else the hours, leave nothing of the week out."""
        windows = ((day * DAY + start, day * DAY + end) for day in range(7) for start, end in self.weekly_windows(day))
        merged = merge((start + shift, end + shift) for start, end in windows for shift in (-WEEK, 0, WEEK))
        return all(day == [(0, DAY)] for day in self._hours) or any(start <= 0 and end >= WEEK for start, end in merged)


class Pattern(WeekPattern):
    """The rules of a schedule, arranged by weekday and date (:class:`~.search.Readings`).

    Spans are split at midnight, so that an exception removes the part of its own date alone. The parts are adjacent,
    and adjacent windows stay adjacent in every zone.
    """

    def __init__(self, schedule: WeeklySchedule) -> None:
        self._daily: list[list[Interval]] = [[] for _ in range(7)]
        self._spans: list[list[Interval]] = [[] for _ in range(7)]
        self._recurring: list[tuple[Recurrence, Interval]] = []
        self._blocks: dict[int, bytearray] = {}
        self._merged: dict[tuple[int, int], list[Interval]] = {}
        self._following: dict[int, tuple[int, int | None]] = {}
        parts: list[list[Interval]] = [[] for _ in range(7)]
        for window in schedule.windows:
            if isinstance(window, SpanWindow):
                start, end = window.from_time, window.from_time + window.length
                self._spans[window.from_day].append((start, end))
                for passed in range((end - 1) // DAY + 1):
                    part = max(start - passed * DAY, 0), min(end - passed * DAY, DAY)
                    parts[(window.from_day + passed) % 7].append(part)
            elif isinstance(window, DailyWindow) or window.recurrence.is_weekly:
                for day in window.days:
                    self._daily[day].append((window.start, window.start + window.length))
            else:
                self._recurring.append((window.recurrence, (window.start, window.start + window.length)))
        self._weekly = [merge((*daily, *spans)) for daily, spans in zip(self._daily, parts, strict=True)]
        self._hours: list[list[Interval]] = [[] for _ in range(7)]
        if schedule.hours:
            open_hours = merge((hour * HOUR, (hour + 1) * HOUR) for hour in schedule.hours.hours)
            for day in schedule.hours.days:
                self._hours[day] = open_hours
        self._written = {
            day_of(exception.date): [(start, start + window_length(start, end)) for start, end in exception.windows]
            for exception in schedule.exceptions
        }
        self._exceptions = {day: merge(windows) for day, windows in self._written.items()}
        self._exception_days = sorted(self._exceptions)
        recurring = [window for _, window in self._recurring]
        ends = [end for windows in (*self._weekly, *self._exceptions.values(), recurring) for _, end in windows]
        self.reach = (max(ends, default=0) + DAY - 1) // DAY
        self.has_windows = bool(ends)
        self.has_hours = any(self._hours)
        self.has_rule = self.has_hours or any(self._weekly)
        # If the week is open throughout, recurring windows matter only next to an exception.
        self.recurs = bool(self._recurring) and not self.covers_every_week
        if self._recurring and not self.recurs:
            near = {day for each in self._exceptions for day in range(each - self.reach, each + 2)}
            self._exception_days = sorted({*self._exception_days, *filter(self._is_recurring, near)})
        ends_at = [each.until for each, _ in self._recurring] if self.recurs else []
        last = max([*self._exception_days, *(day_of(end) for end in ends_at if end is not None)], default=0)
        self.last_exception = None if any(end is None for end in ends_at) else last

    def next_exception(self, day: int) -> int | None:
        index = bisect_left(self._exception_days, day)
        found = self._exception_days[index : index + 1]
        if self.recurs:
            found += [each for number in range(len(self._recurring)) if (each := self._next(number, day)) is not None]
        return min(found, default=None)

    def _next(self, number: int, day: int) -> int | None:
        """Return the next date of a recurring window. It is kept, because finding it may take decades of periods."""
        asked, found = self._following.get(number, (day + 1, None))
        if day < asked or (found is not None and day > found):
            found = self._recurring[number][0].next(day)
            self._following[number] = day, found
        return found

    def _recurring_on(self, day: int) -> int:
        """Return the recurring windows of a date, one bit for each of the at most eight."""
        first = day - day % _BLOCK
        block = self._blocks.get(first)
        if block is None:
            block = bytearray(_BLOCK)
            for number, (rule, _) in enumerate(self._recurring):
                for each in rule.between(first, first + _BLOCK - 1):
                    block[each - first] |= 1 << number
            if len(self._blocks) >= _KEPT:
                self._blocks.clear()
            self._blocks[first] = block
        return block[day - first]

    def _is_recurring(self, day: int) -> bool:
        return any(each.matches(day) for each, _ in self._recurring)

    def hours(self, day: int) -> Sequence[Interval]:
        return () if day in self._exceptions else self._hours[weekday_of(day)]

    def windows(self, day: int) -> Sequence[Interval]:
        found = self._exceptions.get(day)
        if found is not None:
            return found
        weekday = weekday_of(day)
        if not self._recurring or not (bits := self._recurring_on(day)):
            return self._weekly[weekday]
        found = self._merged.get((weekday, bits))
        if found is None:
            if len(self._merged) >= _KEPT:
                self._merged.clear()
            recurring = [window for number, (_, window) in enumerate(self._recurring) if bits >> number & 1]
            found = self._merged[weekday, bits] = merge((*self._weekly[weekday], *recurring))
        return found

    def occurrences(self, first: int, last: int) -> Iterator[Occurrence]:
        for day in range(first, last + 1):
            written = self._written.get(day)
            windows: Iterable[Interval] = written or ()
            if written is None:
                recurring = [window for each, window in self._recurring if each.matches(day)]
                windows = (*self._daily[weekday_of(day)], *self._spans[weekday_of(day)], *recurring)
            for start, end in windows:
                yield Occurrence(day * DAY + start, day * DAY + end)
