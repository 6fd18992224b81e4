"""Read the events of an iCalendar feed (RFC 5545). A feed is read completely or not at all."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from threading import Lock
from typing import Final

from icalendar.parser import split_on_unescaped_comma, unescape_backslash

from fivespot.schedule.civil import Zone
from fivespot.schedule.grammar import DAY

from .components import Component, Property, printable, read_calendars
from .events import CalendarEvent, CalendarFeed, Exclusions, FeedError, Freeze, Length, Series
from .timezones import Timezones
from .values import Time, read_duration, read_rule, read_time
from .work import Steps, Work

_MAX_DATES: Final = 20_000
"""Dates and times that the events of a feed may list."""
_MAX_WARNINGS: Final = 5


def read_feed(text: str, zone: Zone, work: Work) -> Steps[CalendarFeed]:
    """Read a feed, with dates and floating times in ``zone``. Raises :class:`FeedError`."""
    reader = _Reader(zone, work)
    for calendar in (yield from read_calendars(text, work)):
        yield from reader.read(calendar)
    return CalendarFeed(tuple(reader.events), tuple(reader.warnings[:_MAX_WARNINGS]))


def cached_feed(text: str, zone: Zone) -> Steps[CalendarFeed]:
    """As :func:`read_feed`. Callers with the same text share the result, and the work while it is in progress."""
    shared = _shared(text, zone)
    while shared.step():
        yield
    if isinstance(shared.result, FeedError):
        raise FeedError(shared.result.problem, field=shared.result.field)
    return shared.result


class _SharedRead:
    def __init__(self, text: str, zone: Zone) -> None:
        self.result: CalendarFeed | FeedError = FeedError("an earlier attempt to read it failed unexpectedly")
        self._steps = self._read(text, zone)
        self._lock = Lock()  # forecasts run in a thread beside the controller

    def step(self) -> bool:
        """Read on until the next pause, and return whether there is more to do."""
        with self._lock:
            return next(self._steps, True) is None

    def _read(self, text: str, zone: Zone) -> Steps[None]:
        try:
            self.result = yield from read_feed(text, zone, Work())
        except FeedError as error:
            # A copy, because the traceback keeps everything that was parsed alive.
            self.result = FeedError(error.problem, field=error.field)


_shared: Final = lru_cache(maxsize=8)(_SharedRead)


class _Reader:
    def __init__(self, zone: Zone, work: Work) -> None:
        self.events: list[CalendarEvent] = []
        self.warnings: list[str] = []
        self._zone = zone
        self._work = work
        self._timezones = Timezones(work)
        self._dates = 0
        self._other_zone: Property | None = None

    def read(self, calendar: Component) -> Steps[None]:
        if self._work.pause_due(4):
            yield
        if calendar.value("METHOD").upper() == "CANCEL":
            return
        self._timezones.begin(calendar)
        named = calendar.get("X-WR-TIMEZONE")
        self._other_zone = named if named and named.value != self._zone.name else None
        by_uid: dict[str | int, list[Component]] = {}
        for child in calendar.children:
            if child.name == "VEVENT":
                by_uid.setdefault(child.value("UID") or child.line, []).append(child)
            elif child.name == "VFREEBUSY":
                raise FeedError("VFREEBUSY is not read; export the calendar's events", field=f"line {child.line}")
        for group in by_uid.values():
            yield from self._group(group)

    def _group(self, group: list[Component]) -> Steps[None]:
        """Read the events of one UID: the series, and those that replace one of its occurrences."""
        revisions = _latest([each for each in group if each.get("RECURRENCE-ID") is None])
        masters = [each for each in revisions if not _cancelled(each)]
        if revisions and not masters:
            return
        replaced: dict[str, list[Component]] = {}
        for each in group:
            if identifier := each.get("RECURRENCE-ID"):
                if identifier.range:
                    raise identifier.error("RANGE is not supported; end the series with UNTIL and begin another")
                yield from self._time(identifier, identifier.value, self._zone)  # one time, not a list
                replaced.setdefault(identifier.value, []).append(each)
        moved = [same[0].require("RECURRENCE-ID") for same in replaced.values()]
        inherited: tuple[CalendarEvent, Length] | None = None
        for master in masters:
            inherited = yield from self._event(master, moved, None)
        for same in replaced.values():
            for each in _latest(same):
                if not _cancelled(each):
                    yield from self._event(each, (), inherited)

    def _event(
        self, event: Component, moved: Sequence[Property], master: tuple[CalendarEvent, Length] | None
    ) -> Steps[tuple[CalendarEvent, Length]]:
        if unsupported := event.get("EXRULE"):
            raise unsupported.error("is not supported (RFC 5545 removed it); use EXDATE")
        first = event.require("DTSTART")
        start = yield from self._time(first, first.value, self._zone)
        length = (yield from self._length(event, start)) or (master[1] if master else Length(int(start.is_date), 0))
        found = yield from self._labels(event, master[0] if master else None)
        excluded = yield from self._exclusions([*event.all("EXDATE"), *moved], start)
        occurrences, series = [(start, length)], None
        # Some exporters copy the rule of a series into the events that replace one occurrence.
        if event.get("RECURRENCE-ID") is None:
            occurrences += yield from self._additions(event, start, length)
            if written := event.get("RRULE"):
                rule, last = yield from read_rule(written, start, self._work)
                series = Series(rule, start.zone, length, last, excluded) if any(length) else None
        freezes = []
        for time, lasts in occurrences:
            at = time.instant
            if any(lasts) and not excluded.cover(at, at + start.zone.era(at).offset):
                freezes.append(Freeze(at, lasts.end(time.zone, time.reading), found.name))
            if self._work.pause_due(4):
                yield
        self._warn(event, start, length)
        self.events.append(found._replace(freezes=tuple(freezes), series=series))
        return found, length

    def _labels(self, event: Component, master: CalendarEvent | None) -> Steps[CalendarEvent]:
        """Return an event without occurrences. It inherits a missing summary or categories from its series."""
        summary = unescape_backslash(event.value("SUMMARY"))
        categories: set[str] = set()
        for listed in event.all("CATEGORIES"):
            categories.update(each.strip().casefold() for each in split_on_unescaped_comma(listed.value))
            if self._work.pause_due(2 + len(listed.value) // 4):
                yield
        master = master or CalendarEvent("", "", frozenset(), (), None)
        name, folded = (printable(summary), summary.casefold()) if summary else (master.name, master.summary)
        return CalendarEvent(name, folded, frozenset(categories) or master.categories, (), None)

    def _length(self, event: Component, start: Time) -> Steps[Length | None]:
        end, duration = event.get("DTEND"), event.get("DURATION")
        if end and duration:
            raise duration.error("an event has either DTEND or DURATION")
        if end:
            return _between(end, start, (yield from self._time(end, end.value, start.zone)))
        return read_duration(duration, duration.value) if duration else None

    def _exclusions(self, sources: Sequence[Property], start: Time) -> Steps[Exclusions]:
        instants, days = set(), set()
        for source in sources:
            for value in filter(None, source.value.split(",")):
                time = yield from self._time(source, value, start.zone)
                # Outlook names an occurrence of an all-day series by its midnight in the organiser's zone.
                if time.is_date or (start.is_date and time.reading % DAY == 0):
                    days.add(time.reading // DAY)
                else:
                    instants.add(time.instant)
        return Exclusions(frozenset(instants), frozenset(days))

    def _additions(self, event: Component, start: Time, length: Length) -> Steps[list[tuple[Time, Length]]]:
        found = []
        for source in event.all("RDATE"):
            for value in filter(None, source.value.split(",")):
                begin, _, end = value.partition("/")
                time = yield from self._time(source, begin, start.zone)
                if time.is_date:
                    time = start._replace(reading=time.reading + start.reading % DAY)
                if not end:
                    found.append((time, length))
                elif "P" in end.upper():
                    found.append((time, read_duration(source, end)))
                else:
                    found.append((time, _between(source, time, read_time(source, end, time.zone))))
        return found

    def _time(self, source: Property, value: str, floating: Zone) -> Steps[Time]:
        self._dates += 1
        if self._dates > _MAX_DATES:
            raise source.error(f"a feed may list at most {_MAX_DATES} dates and times; remove those that are over")
        if self._work.pause_due(16):
            yield
        if "T" not in value.upper():  # TZID does not apply to dates (RFC 5545, 3.2.19)
            return read_time(source, value, floating)
        return read_time(source, value, (yield from self._timezones.zone(source, floating)))

    def _warn(self, event: Component, start: Time, length: Length) -> None:
        first = event.require("DTSTART")
        if not any(length):
            self.warnings.append(f"line {event.line}: the event has no length and freezes nothing; add DTEND")
        if start.is_date or not (first.tzid or first.value.upper().endswith("Z")):
            if other := self._other_zone:
                self._other_zone = None
                self.warnings.append(
                    f"line {other.line}: the calendar is in {printable(other.value)}, but its all-day events and "
                    f"floating times are read in {self._zone.name}; set spec.timezone"
                )
        elif warning := self._timezones.contradiction(first, start, recurs=bool(event.all("RRULE"))):
            self.warnings.append(warning)


def _between(source: Property, start: Time, end: Time) -> Length:
    """Return the length from a start to an end, which RFC 5545 (3.8.5.3) applies to every occurrence."""
    on_the_wall, elapsed = end.reading - start.reading, end.instant - start.instant
    if start.is_date and end.is_date and on_the_wall >= 0:
        # Exporters write a single day with DTEND equal to DTSTART, too.
        return Length(max(on_the_wall // DAY, 1), 0)
    skipped = start.instant != start.zone.instant_of(start.reading)
    if start.zone is end.zone and (skipped or elapsed <= 0):
        # A start in the missing hour moves later, and the event keeps the length it was written with.
        elapsed = on_the_wall
    if elapsed < 0:
        raise source.error("the event ends before it starts")
    return Length(0, elapsed)


def _cancelled(event: Component) -> bool:
    return event.value("STATUS").upper() == "CANCELLED"


def _latest(revisions: list[Component]) -> list[Component]:
    """Return the events with the highest SEQUENCE. Equal ones all count, so that a copied UID loses no freeze."""
    numbers = [_sequence(each) for each in revisions]
    highest = max(numbers, default=0)
    return [each for each, number in zip(revisions, numbers, strict=True) if number == highest]


def _sequence(event: Component) -> int:
    written = event.get("SEQUENCE")
    if written is None:
        return 0
    with written.expecting("a whole number"):
        return int(written.value)
