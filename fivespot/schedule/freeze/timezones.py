"""The time zones of one calendar: by IANA or Windows name where possible, else from its VTIMEZONE.

A known name wins over its VTIMEZONE. Exporters embed a copy of the rules, which is stale once a country changes them.
"""

from __future__ import annotations

import re
from datetime import timedelta
from typing import Final

from icalendar import vUTCOffset
from icalendar.parser import unescape_backslash
from icalendar.timezone.windows_to_olson import WINDOWS_TO_OLSON

from fivespot.schedule.civil import Zone
from fivespot.schedule.grammar import DAY, HOUR, MINUTE
from fivespot.schedule.work import SLICE, Steps, Work
from fivespot.schedule.zone_hints import zone_hint, zone_names
from fivespot.schedule.zones import load_zone

from .components import Component, Property, printable
from .events import FeedError
from .rrule import LAST_COUNTED
from .values import MAX_WORK, Time, read_rule, read_time

_MAX_ZONES: Final = 32
_MAX_CHANGES: Final = 1_000
_ABBREVIATIONS: Final = frozenset({"EST", "MST", "GMT"})
"""IANA names without summer time, which feeds also use for the regions that have it. Their VTIMEZONE wins."""
_DISPLAY_NAME: Final = re.compile(r"\((?:UTC|GMT) ?(?:([+-])([0-9]{1,2})[:.]?([0-9]{2}))?\) *(.{1,128})")
_SEASONS: Final = (1_767_225_600, 1_782_864_000)
"""1 January and 1 July 2026. The lesser of a zone's offsets on them is the one in its display name."""


class Timezones:
    """Resolves the TZIDs of a feed's calendars, each when it is first used."""

    def __init__(self, work: Work) -> None:
        self._work = work
        self._definitions: dict[str, Component] = {}
        self._zones: dict[str, Zone] = {}
        self._ignored_vtimezones: dict[str, Zone] = {}
        self._zone_cache: dict[object, Zone] = {}
        self._calendars: dict[int, tuple[dict[str, Component], dict[str, Zone], dict[str, Zone]]] = {}

    def enter(self, calendar: Component) -> None:
        """Switch to a calendar. Definitions do not carry over from the others."""
        if calendar.line not in self._calendars:
            zones = (child for child in calendar.children if child.name == "VTIMEZONE")
            self._calendars[calendar.line] = {unescape_backslash(each.value("TZID")): each for each in zones}, {}, {}
        self._definitions, self._zones, self._ignored_vtimezones = self._calendars[calendar.line]

    def zone(self, source: Property, floating: Zone) -> Steps[Zone]:
        """Return the zone of a property, or ``floating`` if it has no TZID. Raises :class:`FeedError`."""
        # Exchange gives some zones an empty name.
        if source.tzid is None or not (source.tzid or "" in self._definitions):
            return floating
        if source.tzid not in self._zones:
            # In concatenated invitations every calendar repeats the same definition.
            definition = self._definitions.get(source.tzid)
            key = definition.content() if definition else source.tzid
            if key not in self._zone_cache:
                if len(self._zone_cache) >= _MAX_ZONES:
                    raise source.error(f"a feed may use at most {_MAX_ZONES} time zones")
                self._zone_cache[key] = yield from self._load(source, source.tzid)
                self._work.spent += SLICE
            self._zones[source.tzid] = self._zone_cache[key]
        return self._zones[source.tzid]

    def contradiction(self, source: Property, start: Time, *, recurs: bool) -> str:
        """Return a warning, once per zone, if its VTIMEZONE would put an event at another instant than its name."""
        if not source.tzid:
            return ""
        defined = self._ignored_vtimezones.get(source.tzid)
        instants = [start.instant + days * DAY for days in ((0, 91, 182, 273) if recurs else (0,))]
        if defined is None or all(defined.era(at).offset == start.zone.era(at).offset for at in instants):
            return ""
        del self._ignored_vtimezones[source.tzid]
        line = self._definitions[source.tzid].line
        return f"line {line}: VTIMEZONE contradicts the IANA rules of {start.zone.name}, which are used instead"

    def _load(self, source: Property, tzid: str) -> Steps[Zone]:
        """Resolve a TZID by its IANA or Windows name, else by its VTIMEZONE, else as a Windows display name."""
        name, definition = _iana_name(tzid), self._definitions.get(tzid)
        if definition is not None:
            try:
                defined = yield from self._parse_vtimezone(definition)
            except FeedError:
                if name is None:
                    raise
            else:
                if name is None or name in _ABBREVIATIONS:
                    return defined
                self._ignored_vtimezones[tzid] = defined
        name = name or _zone_of_display_name(tzid)
        if name is None:
            nearest = zone_hint(tzid).nearest
            raise source.error(
                f'TZID "{printable(tzid)}" is not an IANA or Windows time zone, and no VTIMEZONE defines it'
                + (f'; did you mean "{nearest}"?' if nearest else "")
            )
        return load_zone(name)

    def _parse_vtimezone(self, definition: Component) -> Steps[Zone]:
        tzid = definition.get("TZID") or Property(definition.line, "TZID", "")
        changes: dict[int, tuple[int, int]] = {}

        def add(instants: list[int], offsets: tuple[int, int]) -> Steps[None]:
            changes.update(dict.fromkeys(instants, offsets))
            if len(changes) > _MAX_CHANGES or self._work.spent > MAX_WORK:
                raise tzid.error("the VTIMEZONE has too many rules or changes; use an IANA name as TZID")
            if self._work.pause_due(1 + 8 * len(instants)):
                yield

        for observance in definition.children:
            offsets = _offset(observance.require("TZOFFSETFROM")), _offset(observance.require("TZOFFSETTO"))
            before, first = Zone("", [], offsets[:1]), observance.require("DTSTART")
            for listed in (first, *observance.all("RDATE")):
                yield from add([read_time(listed, each, before).instant for each in listed.value.split(",")], offsets)
            if written := observance.get("RRULE"):
                rule, last = yield from read_rule(written, read_time(first, first.value, before), self._work)
                # From 1970: Outlook's rules begin in 1601.
                for day, readings in rule.expand(0, self._work):
                    if day > min(LAST_COUNTED, last // DAY + 1):
                        break
                    yield from add([at for each in readings if (at := each - offsets[0]) <= last], offsets)
        if not changes:
            raise tzid.error("the VTIMEZONE has neither STANDARD nor DAYLIGHT")
        instants = sorted(changes)
        return Zone(printable(tzid.value), instants, [changes[instants[0]][0], *(changes[at][1] for at in instants)])


def _iana_name(tzid: str) -> str | None:
    candidates = [tzid, WINDOWS_TO_OLSON.get(tzid, "")]
    if tzid.startswith("/"):  # a vendor's prefix, as in /mozilla.org/20050126_1/Europe/Berlin
        candidates += ["/".join(tzid.split("/")[-count:]) for count in (3, 2, 1)]
    return next((name for name in candidates if name in zone_names()), None)


def _zone_of_display_name(tzid: str) -> str | None:
    """Return the zone of a name that Windows shows: that of the first place in it which has the stated offset."""
    if tzid.lower() == "tzone://microsoft/utc":
        return "UTC"
    found = _DISPLAY_NAME.fullmatch(tzid)
    if found is None:
        return None
    offset = (-1 if found[1] == "-" else 1) * (int(found[2] or 0) * HOUR + int(found[3] or 0) * MINUTE)
    for written in re.split("[,;:/]", found[4])[:8]:
        place = written.partition("(")[0].strip().removesuffix(" Time")
        special = {"Coordinated Universal": "UTC", "Indiana": "US/East-Indiana"}.get(place)
        for name in (special, f"US/{place}", f"Canada/{place}", zone_hint(place).nearest):
            if name and name in zone_names() and min(load_zone(name).era(at).offset for at in _SEASONS) == offset:
                return name
    return None


def _offset(source: Property) -> int:
    with source.expecting("an offset such as +0100"):
        if source.value[:1] not in {"+", "-"}:
            raise ValueError(source.value)
        offset: timedelta = vUTCOffset.from_ical(source.value)
    return offset // timedelta(seconds=1)
