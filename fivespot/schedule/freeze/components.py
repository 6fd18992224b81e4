"""The syntax of iCalendar: components and their properties, each with its line number.

``icalendar`` parses lines and values. Its parser for whole files is not used: it cannot pause or report a line, and it
registers every VTIMEZONE for the whole process, where one tenant's definition would change another's events.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from icalendar.parser import Contentline

from fivespot.schedule.work import Steps, Work

from .events import FeedError

_LINE: Final = re.compile(r"([^\r\n]*)\r?\n?")
_NAME: Final = re.compile(r"([A-Za-z0-9_.-]{1,256})[;:]")
_UNQUOTED_TZID: Final = re.compile(r'([A-Z-]++(?:;VALUE=[A-Z-]++)?;TZID=)([^";]+)(:[0-9TZ,]++)')
"""Exchange does not quote names such as ``(UTC+01:00) Amsterdam, Berlin``. Times have no colon, so the last ends it."""
_OBSERVANCE: Final = {"DTSTART", "RRULE", "RDATE", "TZOFFSETFROM", "TZOFFSETTO"}
_READ: Final[dict[str, set[str]]] = {
    "VCALENDAR": {"METHOD", "X-CALENDAR-TYPE", "X-WR-TIMEZONE"},
    "VEVENT": {
        *("UID", "SEQUENCE", "DTSTAMP", "STATUS", "SUMMARY", "CATEGORIES", "DTSTART", "DTEND", "DURATION"),
        *("RRULE", "RDATE", "EXDATE", "EXRULE", "RECURRENCE-ID"),
    },
    "VFREEBUSY": set(),
    "VTIMEZONE": {"TZID"},
    "STANDARD": _OBSERVANCE,
    "DAYLIGHT": _OBSERVANCE,
}
"""The properties that are read. All others, and all other components, are skipped."""
_TIMES: Final = frozenset({"DTSTART", "DTEND", "RDATE", "EXDATE", "RECURRENCE-ID"})
"""The properties whose parameters are read."""
_LABELS: Final = frozenset({"UID", "DTSTAMP", "SUMMARY", "CATEGORIES", "X-WR-TIMEZONE"})
"""The properties that do not set the times of an event. No flaw in them makes a feed unreadable."""
_TEXTS: Final = frozenset({"DESCRIPTION", "COMMENT", "LOCATION", "X-ALT-DESC", "X-WR-CALDESC"})
_PROSE: Final = re.compile(
    r"(?:Begin|End): (?!(?i:V[A-Z]+)$)|Duration: (?!PT?[0-9])|(?:Status|Summary|Categories|Sequence|Method): "
)
"""A line of a text that was not folded, and only looks like a property."""
_DAMAGED: Final = re.compile(
    r"(?:DTSTART|DTEND|DURATION|RRULE|RDATE|EXDATE|RECURRENCE-ID|STATUS|SEQUENCE)\b|(?:BEGIN|END)\W+V[A-Z]+$"
)
"""The beginning of a line that was meant as a property which must not be lost."""
_VALUE: Final = re.compile(r'(?:[^":]++|"[^"]*+")*+:|[^:]*+:')
"""A name and its parameters, which may have a colon in quotes, or a quote that is not closed."""
_BEGIN: Final = "BEGIN:VCALENDAR"
_END: Final = "END:VCALENDAR"
_BLANK: Final = " \t\xa0\ufeff"
_MAX_DEPTH: Final = 8
_MAX_LINE: Final = 16_384
_MAX_PROPERTIES: Final = 80_000


class Property(NamedTuple):
    """An unfolded content line. ``value`` still has its backslash escapes."""

    line: int
    name: str
    value: str
    tzid: str | None = None
    range: str = ""

    def error(self, problem: str) -> FeedError:
        """Return an error that names this line."""
        return FeedError(f"{self.name}: {problem}", field=f"line {self.line}")

    @contextmanager
    def expecting(self, form: str) -> Iterator[None]:
        """Turn a failure to parse the value into a :class:`FeedError` that shows the expected form."""
        try:
            yield
        except FeedError:
            raise
        except (ValueError, OverflowError):
            raise self.error(f'"{printable(self.value)}" must be {form}') from None


@dataclass(slots=True)
class Component:
    """The lines between a BEGIN and its END."""

    line: int
    name: str
    properties: dict[str, list[Property]] = field(default_factory=dict)
    children: list[Component] = field(default_factory=list)

    def add(self, new: Property) -> None:
        """Add a property, unless it is empty or repeats the one before."""
        if new.value:
            same = self.properties.setdefault(new.name, [])
            if not same or same[-1][1:] != new[1:]:
                same.append(new)

    def all(self, name: str) -> list[Property]:
        """Return a property that may be repeated."""
        return self.properties.get(name, [])

    def get(self, name: str) -> Property | None:
        """Return a property that may occur once. Raises :class:`FeedError` if it is repeated with another value."""
        found = self.all(name)
        if len(found) > 1 and name not in _LABELS:
            raise found[1].error(f"occurs twice in one {self.name}, with different values")
        return found[0] if found else None

    def require(self, name: str) -> Property:
        """Return a property that must occur once. Raises :class:`FeedError` otherwise."""
        found = self.get(name)
        if found is None:
            raise _error(self.line, f"{self.name} has no {name}")
        return found

    def value(self, name: str) -> str:
        """Return the value of a property that may occur once, or an empty string."""
        found = self.get(name)
        return found.value if found else ""

    def content(self) -> tuple[object, ...]:
        """Return a value that is equal for components that differ only in their line numbers."""
        properties = ((each.name, each.value) for same in self.properties.values() for each in same)
        return self.name, *properties, *(child.content() for child in self.children)


def read_calendars(text: str, work: Work) -> Steps[list[Component]]:
    """Read the VCALENDAR components of a text. Raises :class:`FeedError`."""
    root = Component(0, "")
    stack, properties, before = [root], 0, ""
    for number, line in _unfold(text):
        if work.pause_due(1):
            yield
        parent = stack[-1]
        if not line or (parent is root and not _begins_calendar(number, line)):
            continue
        match = _NAME.match(line)
        if match is None or (before in _TEXTS and _PROSE.match(line)):
            _check_stray(number, line, parent, before)
            continue
        name = match[1].upper()
        if before not in _TEXTS or match[1].isupper() or name in _READ.get(parent.name, ()):
            before = name
        if name == "BEGIN":
            child = Component(number, printable(line[match.end() :]).upper())
            if len(stack) > _MAX_DEPTH or (child.name == "VCALENDAR" and parent is not root):
                raise _error(number, f"expected END:{parent.name}")
            if child.name == "VEVENT" and parent.name != "VCALENDAR":
                raise _error(number, f"expected END:{parent.name}")
            if child.name in _READ:
                parent.children.append(child)
            stack.append(child)
            work.spent += 4
        elif name == "END":
            if printable(line[match.end() :]).upper() != stack.pop().name:
                raise _error(number, f"expected END:{parent.name}")
        elif name in _READ.get(parent.name, ()):
            properties += 1 + (line.count(",") if name == "CATEGORIES" else 0)
            if properties > _MAX_PROPERTIES:
                raise _error(number, f"more than {_MAX_PROPERTIES} properties and categories; remove past events")
            work.spent += 8 + len(line) // 4
            parent.add(_property(number, name, line))
    if len(stack) > 1:
        raise _error(stack[-1].line, f"BEGIN:{stack[-1].name} has no END; the feed may be truncated")
    if not root.children:
        raise _error(1, f"expected BEGIN:VCALENDAR{'' if text.strip() else ', but the feed is empty'}")
    return root.children


def _begins_calendar(number: int, line: str) -> bool:
    """Whether a line outside of all calendars begins one. Servers and mail programs put other text there."""
    upper = line.upper()
    if upper in ("BEGIN:VEVENT", "END:VEVENT"):
        raise _error(number, "expected BEGIN:VCALENDAR; this event is outside of it")
    return upper == _BEGIN


def _check_stray(number: int, line: str, parent: Component, before: str) -> None:
    """Refuse a line that is no property, unless it is the rest of a text whose line break was not escaped."""
    if _DAMAGED.match(line) or (before in _READ.get(parent.name, ()) and before not in _LABELS):
        raise _error(number, "expected NAME:VALUE, or a space that continues the line before")
    if before == "SUMMARY" and (summaries := parent.all(before)) and len(summaries[-1].value) < _MAX_LINE:
        summaries[-1] = summaries[-1]._replace(value=f"{summaries[-1].value} {line}"[:_MAX_LINE])


def printable(text: str, limit: int = 64) -> str:
    """Return the beginning of a text without control characters, for a message."""
    shown = "".join(each if each.isprintable() else " " for each in text[:limit]).strip()
    return f"{shown}..." if len(text) > limit else shown


def _lines(text: str) -> Iterator[str]:
    """Yield the lines without the indentation that a calendar gets when it is pasted after another."""
    indent, outside, begun = "", True, False
    for match in _LINE.finditer(text):
        # Files that were joined on Windows each keep their byte order mark, and `copy` appends Ctrl-Z.
        line = match[1].lstrip("\ufeff").removesuffix("\x1a")
        bare = line.lstrip(_BLANK)
        if begun and bare:
            # The line after BEGIN continues nothing, so its indentation is that of the whole calendar.
            indent, begun = line[: len(line) - len(bare)] if _NAME.match(bare) else "", False
        if outside and bare.rstrip().upper() == _BEGIN:
            line, outside, begun = bare, False, True
        else:
            line = line.removeprefix(indent)
            outside = outside or line.rstrip().upper() == _END
        yield line


def _unfold(text: str) -> Iterator[tuple[int, str]]:
    """Yield unfolded lines with their numbers, and an empty one for each continuation so that the caller can pause."""
    first = 1
    pieces: list[str] = []
    for number, line in enumerate(_lines(text), 1):
        if not line or line[0] in " \t":
            pieces.append(line[1:])
            yield number, ""
        else:
            yield first, "".join(pieces).rstrip()
            if line[: len(_END)].upper() == _END:
                # Without a final line break, the next file or a server's remark follows on the same line.
                yield number, _END
                first, pieces = number, [line[len(_END) :].lstrip(_BLANK)]
            else:
                first, pieces = number, [line]
    yield first, "".join(pieces).rstrip()


def _property(number: int, name: str, line: str) -> Property:
    if len(line) > _MAX_LINE and name not in _LABELS:
        raise _error(number, f"{name}: is longer than {_MAX_LINE} characters; split a list over several properties")
    head = _VALUE.match(line, 0, _MAX_LINE)
    if head is None and name not in _LABELS:
        raise _error(number, f"{name}: expected a colon before the value")
    if name not in _TIMES:
        return Property(number, name, line[head.end() : _MAX_LINE].strip() if head else "")
    if unquoted := _UNQUOTED_TZID.fullmatch(line):
        line = f'{unquoted[1]}"{unquoted[2]}"{unquoted[3]}'
    try:
        _, parameters, value = Contentline(line).raw_parts()
    except ValueError:
        raise _error(number, f"{name}: expected parameters such as {name};TZID=Europe/Berlin:VALUE") from None
    tzid = parameters.get("TZID")
    if isinstance(tzid, list):  # an unquoted name with commas
        tzid = ",".join(tzid)
    return Property(number, name, value.strip(), tzid, str(parameters.get("RANGE", "")))


def _error(line: int, problem: str) -> FeedError:
    return FeedError(problem, field=f"line {line}")
