"""Freezes as values: single ones, series, and the feeds that hold them. Instants are seconds from 1970."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple, TypeAlias

from fivespot.schedule.civil import FAR, Zone
from fivespot.schedule.errors import ScheduleError
from fivespot.schedule.grammar import DAY, MINUTE
from fivespot.schedule.work import Work

from .rrule import RecurrenceRule

MAX_BYTES: Final = 1 << 20
"""The size of all feeds of one schedule together, which also bounds the number of their events."""
MAX_SERIES: Final = 2_000
"""Recurring events of one schedule that are not over."""
SLACK: Final = MINUTE
"""The slack of an event. Many calendar programs have no 24:00, so people end a day at 23:59."""


class FeedError(ScheduleError):
    """A feed that cannot be read. Its ``field`` is the line, such as ``line 12``."""


class Freeze(NamedTuple):
    """One freeze from ``start`` until ``end`` (exclusive). It joins one that starts up to ``slack`` seconds later."""

    start: int
    end: int
    name: str
    slack: int = 0


Source: TypeAlias = Iterator[tuple[int, Sequence[Freeze]]]
"""Batches of freezes, each with an instant before which nothing in it or in a later batch starts."""


def resolve(zone: Zone, reading: int) -> int:
    """Return the instant of a wall-clock reading by RFC 5545, 3.3.5.

    A repeated time means its first occurrence. A skipped time takes the offset before the gap, so 02:30 becomes 03:30.
    """
    instant = zone.instant_of(reading)
    return instant if instant + zone.era(instant).offset == reading else reading - zone.era(instant - 1).offset


class Length(NamedTuple):
    """The length of an event: calendar days, which follow the wall clock, and then elapsed seconds."""

    days: int
    seconds: int

    def end(self, zone: Zone, reading: int) -> int:
        """Return the end of an occurrence that starts at a wall-clock reading."""
        return resolve(zone, reading + self.days * DAY) + self.seconds

    def freeze(self, zone: Zone, reading: int, name: str) -> Freeze:
        """Return the occurrence that starts at a wall-clock reading."""
        start = resolve(zone, reading)
        return Freeze(start, self.end(zone, reading) if self.days else start + self.seconds, name, SLACK)


class Exclusions(NamedTuple):
    """Occurrences that do not take place, by their start or by their local date."""

    instants: frozenset[int]
    days: frozenset[int]

    def cover(self, instant: int, reading: int) -> bool:
        """Whether the occurrence with this start is excluded."""
        return instant in self.instants or reading // DAY in self.days


class Stretch(NamedTuple):
    """The occurrences between two wall-clock readings (exclusive), moved by ``shift`` seconds on the wall clock."""

    after: int = -FAR
    before: int = FAR
    shift: int = 0


class Series(NamedTuple):
    """The occurrences of a rule after DTSTART that start no later than the instant ``last``."""

    rule: RecurrenceRule
    zone: Zone
    length: Length
    last: int
    excluded: Exclusions
    stretch: Stretch = Stretch()

    def has(self, reading: int, work: Work) -> bool:
        """Whether the rule has an occurrence at a wall-clock reading, excluded or not."""
        for day, readings in self.rule.expand(reading // DAY, work):
            if day > reading // DAY or reading in readings:
                return day == reading // DAY and resolve(self.zone, reading) <= self.last
        return False

    def source(self, name: str, since: int, work: Work) -> Source:
        """Yield at least the occurrences that end after ``since``."""
        zone, (after, before, shift) = self.zone, self.stretch
        # One more day covers every offset from UTC.
        first = (since - self.length.seconds - shift) // DAY - self.length.days - 1
        for day, readings in self.rule.expand(max(first, after // DAY), work):
            floor = zone.instant_of(day * DAY)
            if floor > self.last or day * DAY >= before:
                return
            batch = [
                self.length.freeze(zone, reading + shift, name)
                for reading in readings
                if after < reading < before
                if (start := resolve(zone, reading)) <= self.last and not self.excluded.cover(start, reading)
            ]
            yield zone.instant_of(day * DAY + shift) if shift else floor, batch


class CalendarEvent(NamedTuple):
    """A VEVENT that takes place.

    :param name: the summary, shortened for messages.
    :param summary: the summary in case-folded form, like ``categories``.
    :param freezes: the occurrences of DTSTART and RDATE.
    """

    name: str
    summary: str
    categories: frozenset[str]
    freezes: tuple[Freeze, ...]
    series: Series | None

    @property
    def seems_cancelled(self) -> bool:
        """Whether its summary says so. Exchange publishes a cancelled meeting as confirmed until it is removed."""
        return self.summary.startswith(("canceled:", "cancelled:"))

    @property
    def end(self) -> int:
        """An instant after which no occurrence goes on: that of the last one, or a little later."""
        ends = [each.end for each in self.freezes]
        if series := self.series:
            ends.append(series.last + series.stretch.shift + series.length.days * DAY + series.length.seconds)
        return max(ends, default=-FAR)


class CalendarFeed(NamedTuple):
    """The events of one iCalendar text, and warnings about things that its author probably did not mean.

    :param events: those that are freezes.
    :param openings: for each calendar that is frozen by default, the events that lift its freeze.
    """

    events: tuple[CalendarEvent, ...]
    warnings: tuple[str, ...]
    openings: tuple[tuple[CalendarEvent, ...], ...] = ()
