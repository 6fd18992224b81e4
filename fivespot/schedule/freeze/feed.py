"""Read the events of an iCalendar feed (RFC 5545). A feed is read completely or not at all.

Each event becomes a change freeze, or a series of them. Among the VEVENTs of one UID, the "master" defines the series,
and a "change" has a RECURRENCE-ID and replaces occurrences. A "reading" is a local time in seconds from 1970. Most
functions are generators that yield regularly, so that a large feed does not block the event loop.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from itertools import pairwise
from threading import Lock
from typing import Final, NamedTuple

from icalendar.parser import split_on_unescaped_comma, unescape_backslash

from fivespot.schedule.civil import FAR, Zone
from fivespot.schedule.grammar import DAY
from fivespot.schedule.work import Steps, Work

from .components import Component, Property, printable, read_calendars
from .events import (
    CalendarEvent,
    CalendarFeed,
    Exclusions,
    FeedError,
    Length,
    Series,
    Stretch,
    resolve,
)
from .revisions import Revision, current
from .timezones import Timezones
from .values import MAX_WORK, Time, named_day, read_duration, read_rule, read_time

_MAX_DATES: Final = 20_000
"""Dates and times that RDATE and EXDATE of a feed may list."""
_MAX_RULES: Final = 4_000
"""Recurring events of a feed, past ones included."""
_MAX_RANGES: Final = 32
"""Changes of one series with RANGE=THISANDFUTURE."""
_MAX_CLOSED: Final = 8
_MAX_WARNINGS: Final = 5
_NEGOTIATION: Final = frozenset({"REPLY", "REFRESH", "COUNTER", "DECLINECOUNTER"})
"""Methods of messages that quote an event or propose another time, and change nothing."""
_UNLABELLED: Final = CalendarEvent("", "", frozenset(), (), None)


def read_feed(text: str, zone: Zone, work: Work) -> Steps[CalendarFeed]:
    """Read a feed, with dates and floating times in ``zone``. Raises :class:`FeedError`."""
    reader = _Reader(zone, work)
    calendars = yield from read_calendars(text, work)
    closed = [each for each in calendars if _is_closed(each)]
    if len(closed) > _MAX_CLOSED:
        raise closed[-1].require("X-CALENDAR-TYPE").error(f"at most {_MAX_CLOSED} calendars may be DEFAULT_CLOSED")
    events = yield from reader.read([each for each in calendars if not _is_closed(each)])
    openings = []
    for calendar in closed:
        openings.append((yield from reader.read([calendar])))  # noqa: PERF401 - it yields
    return CalendarFeed(events, tuple(reader.warnings[:_MAX_WARNINGS]), tuple(openings))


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


class _Entry(NamedTuple):
    """A VEVENT as it is written.

    :param event: its labels and its series, without freezes.
    :param listed: the occurrences of DTSTART and RDATE.
    """

    event: CalendarEvent
    start: Time
    length: Length
    listed: Sequence[tuple[Time, Length]]
    excluded: Exclusions


class _Reader:
    """Converts parsed VCALENDARs into events, collects warnings, and enforces the limits of one feed."""

    def __init__(self, zone: Zone, work: Work) -> None:
        self.events: list[CalendarEvent] = []
        self.warnings: list[str] = []
        self._zone = zone
        self._work = work
        self._timezones = Timezones(work)
        self._dates = 0
        self._rule_count = 0
        self._warned_of_zone = False

    def read(self, calendars: Sequence[Component]) -> Steps[tuple[CalendarEvent, ...]]:
        first = len(self.events)
        by_uid: dict[str | int, list[Revision]] = {}
        for calendar in calendars:
            if self._work.pause_due(4):
                yield
            method = calendar.value("METHOD").upper()
            if method == "ADD":
                raise calendar.require("METHOD").error("ADD is not supported; export the whole series")
            if method in _NEGOTIATION:
                self.warnings.append(f"line {calendar.line}: a calendar with METHOD:{method} is ignored")
                continue
            for child in calendar.children:
                if self._work.pause_due(2):
                    yield
                if child.name == "VEVENT":
                    by_uid.setdefault(child.value("UID") or child.line, []).append(Revision(child, calendar))
                elif child.name == "VFREEBUSY":
                    raise FeedError("VFREEBUSY is not read; export the calendar's events", field=f"line {child.line}")
        for group in by_uid.values():
            yield from self._read_uid(group)
            if self._work.pause_due(8):
                yield
        return tuple(self.events[first:])

    def _read_uid(self, group: list[Revision]) -> Steps[None]:
        """Read the events of one UID: the series, and those that change its occurrences."""
        changes = [each for each in group if each.event.get("RECURRENCE-ID")]
        revisions = [each for each in group if not each.event.get("RECURRENCE-ID")]
        master: _Entry | None = None
        replaced: dict[int, list[Revision]] = {}
        if not revisions:
            replaced, _ = yield from self._index_changes(changes, Time(0, self._zone, False))
            if orphan := next((each for each in changes if _has_range(each) and not each.cancelled), None):
                raise orphan.event.require("RECURRENCE-ID").error("RANGE needs the series of this UID in the same feed")
        newest = current(revisions)
        self._warn_of_copies(newest)
        for revision in newest:
            if changes and self._work.spent > MAX_WORK:
                raise revision.event.require("UID").error("has too many copies and changes; remove past events")
            master = yield from self._entry(revision, None)
            replaced, moved = yield from self._index_changes(changes, master.start)
            excluded = Exclusions(master.excluded.instants | moved.instants, master.excluded.days | moved.days)
            if len(newest) == 1:
                replaced = yield from self._drop_obsolete_changes(revision, master, replaced)
            yield from self._add_series(revision, master._replace(excluded=excluded), replaced)
        for same in replaced.values():
            for each in current(same):
                yield from self._add((yield from self._entry(each, master)), Stretch())

    def _index_changes(
        self, changes: Sequence[Revision], start: Time
    ) -> Steps[tuple[dict[int, list[Revision]], Exclusions]]:
        """Return changes by the wall-clock reading of the occurrence that they replace, and those occurrences."""
        replaced: dict[int, list[Revision]] = {}
        times = []
        for each in changes:
            self._timezones.enter(each.calendar)
            identifier = each.event.require("RECURRENCE-ID")
            times.append((yield from self._time(identifier, identifier.value, start.zone)))
            replaced.setdefault(_occurrence(start, times[-1]), []).append(each)
        return replaced, _exclusions(start, times)

    def _drop_obsolete_changes(
        self, revision: Revision, master: _Entry, replaced: Mapping[int, list[Revision]]
    ) -> Steps[dict[int, list[Revision]]]:
        """Leave out the changes of occurrences that a newer revision of the series has removed."""
        remaining, series = dict(replaced), master.event.series
        listed = {_on_the_clock_of(master.start, time) for time, _ in master.listed}
        for reading, same in replaced.items():
            if all(each.precedes(revision) and not _has_range(each) for each in same):
                if self._work.spent > MAX_WORK:
                    raise revision.event.require("UID").error("has too many changes; remove past events")
                occurs = reading in listed or (series is not None and series.has(reading, self._work))
                if not occurs or master.excluded.cover(resolve(master.start.zone, reading), reading):
                    del remaining[reading]
            if self._work.pause_due(4):
                yield
        return remaining

    def _add_series(self, revision: Revision, master: _Entry, replaced: Mapping[int, list[Revision]]) -> Steps[None]:
        """Add a series, in one stretch for each change of "this and future" occurrences (RFC 5545, 3.8.4.4)."""
        ranges = {at: found for at, same in replaced.items() if (found := list(filter(_has_range, same)))}
        if len(ranges) > _MAX_RANGES:
            raise revision.event.require("UID").error(
                f"has more than {_MAX_RANGES} changes with RANGE; split the series"
            )
        edges = [*sorted(ranges), FAR]
        yield from self._add(master, Stretch(before=edges[0]))
        for after, before in pairwise(edges):
            for each in current(ranges[after])[-1:]:
                if (rule := each.event.get("RRULE")) and rule.value != revision.event.value("RRULE"):
                    raise rule.error("cannot be changed with RANGE; end the series with UNTIL and begin another")
                change = yield from self._entry(each, master)
                changed = master._replace(event=change.event._replace(series=master.event.series), length=change.length)
                if change.length != master.length:
                    changed = changed._replace(listed=[(time, change.length) for time, _ in master.listed])
                shift = _on_the_clock_of(master.start, change.start) - after
                yield from self._add(changed, Stretch(after, before, shift))

    def _add(self, entry: _Entry, stretch: Stretch) -> Steps[None]:
        """Append an event with those occurrences of an entry that lie within ``stretch``."""
        freezes = []
        for time, length in entry.listed:
            reading = _on_the_clock_of(entry.start, time)
            within = stretch.after < reading < stretch.before
            if within and any(length) and not entry.excluded.cover(time.instant, reading):
                freezes.append(length.freeze(time.zone, time.reading + stretch.shift, entry.event.name))
            if self._work.pause_due(4):
                yield
        series = entry.event.series if any(entry.length) else None
        if series is not None:
            series = series._replace(length=entry.length, excluded=entry.excluded, stretch=stretch)
            self._rule_count += 1
            if self._rule_count > _MAX_RULES:
                raise FeedError(f"more than {_MAX_RULES} recurring events and changes with RANGE; remove past ones")
        self.events.append(entry.event._replace(freezes=tuple(freezes), series=series))

    def _entry(self, revision: Revision, master: _Entry | None) -> Steps[_Entry]:
        event = revision.event
        self._timezones.enter(revision.calendar)
        if unsupported := event.get("EXRULE"):
            raise unsupported.error("is not supported (RFC 5545 removed it); use EXDATE")
        first = event.require("DTSTART")
        start = yield from self._time(first, first.value, self._zone)
        length = (yield from self._length(event, start)) or (master.length if master else Length(int(start.is_date), 0))
        found = yield from self._labels(event, master.event if master else None)
        excluded = yield from self._read_exdates(event, start)
        occurrences, series = [(start, length)], None
        # Some exporters copy the rule of a series into the events that replace one occurrence.
        if event.get("RECURRENCE-ID") is None:
            occurrences += yield from self._read_rdates(event, start, length)
            if written := event.get("RRULE"):
                rule, last = yield from read_rule(written, start, self._work)
                series = Series(rule, start.zone, length, last, excluded)
        if len(self.warnings) < _MAX_WARNINGS:
            self._warn(revision, start, length)
        return _Entry(found._replace(series=series), start, length, occurrences, excluded)

    def _labels(self, event: Component, master: CalendarEvent | None) -> Steps[CalendarEvent]:
        """Return an event without occurrences. It inherits a missing summary or categories from its series."""
        summary = unescape_backslash(event.value("SUMMARY"))
        categories: set[str] = set()
        for listed in event.all("CATEGORIES"):
            categories.update(each.strip().casefold() for each in split_on_unescaped_comma(listed.value))
            if self._work.pause_due(2 + len(listed.value) // 4):
                yield
        master = master or _UNLABELLED
        name, folded = (printable(summary), summary.casefold()) if summary else (master.name, master.summary)
        return CalendarEvent(name, folded, frozenset(categories) or master.categories, (), None)

    def _length(self, event: Component, start: Time) -> Steps[Length | None]:
        end, duration = event.get("DTEND"), event.get("DURATION")
        stated = read_duration(duration, duration.value) if duration else None
        if end is None:
            return stated
        until = yield from self._time(end, end.value, start.zone)
        length = _length_between(end, start, until)
        # Only one is allowed, but exporters write both: in agreement, or one of them without a length.
        if duration and stated and any(stated):
            if until.instant == start.instant:
                return stated
            if stated.end(start.zone, start.reading) != length.end(start.zone, start.reading):
                raise duration.error("contradicts DTEND; remove one of them")
        return length

    def _read_exdates(self, event: Component, start: Time) -> Steps[Exclusions]:
        times = []
        for source in event.all("EXDATE"):
            for value in filter(None, source.value.split(",")):
                times.append((yield from self._time(source, value, start.zone)))  # noqa: PERF401 - it yields
        return _exclusions(start, times)

    def _read_rdates(self, event: Component, start: Time, length: Length) -> Steps[list[tuple[Time, Length]]]:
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
                    found.append((time, _length_between(source, time, read_time(source, end, time.zone))))
        return found

    def _time(self, source: Property, value: str, floating: Zone) -> Steps[Time]:
        self._dates += source.name in ("RDATE", "EXDATE")
        if self._dates > _MAX_DATES:
            raise source.error(f"a feed may list at most {_MAX_DATES} dates and times; remove those that are over")
        if self._work.pause_due(16):
            yield
        if "T" not in value.upper() or value.endswith("Z"):  # TZID applies to neither (RFC 5545, 3.2.19)
            return read_time(source, value, floating)
        return read_time(source, value, (yield from self._timezones.zone(source, floating)))

    def _warn_of_copies(self, newest: Sequence[Revision]) -> None:
        if all(len({each.event.value(name) for each in newest}) > 1 for name in ("DTSTAMP", "DTSTART")):
            self.warnings.append(
                f"line {newest[1].event.line}: the event has the UID and SEQUENCE of that in line "
                f"{newest[0].event.line}, and both count; if it replaces that one, raise its SEQUENCE"
            )

    def _warn(self, revision: Revision, start: Time, length: Length) -> None:
        event, other = revision.event, revision.calendar.get("X-WR-TIMEZONE")
        first = event.require("DTSTART")
        if not any(length):
            self.warnings.append(f"line {event.line}: the event has no length and freezes nothing; add DTEND")
        is_floating = start.zone is self._zone and not (first.tzid or first.value.upper().endswith("Z"))
        if start.is_date or is_floating:
            if other and other.value != self._zone.name and not self._warned_of_zone:
                self._warned_of_zone = True
                self.warnings.append(
                    f"line {other.line}: the calendar is in {printable(other.value)}, but its all-day events and "
                    f"floating times are read in {self._zone.name}; set spec.timezone"
                )
        elif warning := self._timezones.contradiction(first, start, recurs=bool(event.all("RRULE"))):
            self.warnings.append(warning)


def _is_closed(calendar: Component) -> bool:
    """Whether it is a Change Calendar of AWS Systems Manager whose events are the times without a freeze."""
    return calendar.value("X-CALENDAR-TYPE").upper() == "DEFAULT_CLOSED"


def _length_between(source: Property, start: Time, end: Time) -> Length:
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


def _has_range(change: Revision) -> bool:
    identifier = change.event.require("RECURRENCE-ID")
    if identifier.range.upper() not in ("", "THISANDFUTURE"):
        raise identifier.error(f"RANGE={printable(identifier.range)} is not supported; use THISANDFUTURE")
    return bool(identifier.range)


def _on_the_clock_of(start: Time, time: Time) -> int:
    """Return a time as a reading of the wall clock that a series follows."""
    if time.is_date or time.zone is start.zone:
        return time.reading
    return time.instant + start.zone.era(time.instant).offset


def _occurrence(start: Time, named: Time) -> int:
    """Return the wall-clock reading of the occurrence that a RECURRENCE-ID names."""
    day = named_day(start, named)
    return _on_the_clock_of(start, named) if day is None else day * DAY + start.reading % DAY


def _exclusions(start: Time, times: Sequence[Time]) -> Exclusions:
    days = [named_day(start, time) for time in times]
    instants = frozenset(time.instant for time, day in zip(times, days, strict=True) if day is None)
    return Exclusions(instants, frozenset(day for day in days if day is not None))
