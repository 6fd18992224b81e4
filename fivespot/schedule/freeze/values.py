"""The values of iCalendar properties: times, durations and recurrence rules. All raise FeedError with the line."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import UTC, timedelta
from typing import Final, NamedTuple

from icalendar import vDate, vDatetime, vDuration

from fivespot.schedule.civil import FAR, Zone, date_of, day_of
from fivespot.schedule.date_rule import WEEKDAY_CODES, DateRule, Frequency
from fivespot.schedule.grammar import DAY, HOUR, MINUTE
from fivespot.schedule.intervals import seconds_of
from fivespot.schedule.work import Steps, Work
from fivespot.schedule.zones import load_zone

from .components import Property, printable
from .events import Length, resolve
from .rrule import LAST_COUNTED, RecurrenceRule

MAX_PER_DAY: Final = 96
"""Occurrences of one rule in a day."""
MAX_WORK: Final = 2_000_000
"""Units of work after which no further rule of a feed is counted out."""

_TIME: Final = re.compile(r"[0-9]{8}(T[0-9]{6}Z?)?")
_FREQUENCIES: Final = ("HOURLY", "DAILY", "WEEKLY", "MONTHLY", "YEARLY")
_RANGES: Final = {
    "BYSECOND": (0, 59),
    "BYMINUTE": (0, 59),
    "BYHOUR": (0, 23),
    "BYMONTHDAY": (-31, 31),
    "BYYEARDAY": (-366, 366),
    "BYWEEKNO": (-53, 53),
    "BYMONTH": (1, 12),
    "BYSETPOS": (-366, 366),
}
_PARTS: Final = {"FREQ", "INTERVAL", "COUNT", "UNTIL", "WKST", "BYDAY", *_RANGES}
_MAX_RULE: Final = 512
_QUARTER: Final = 15 * MINUTE
"""Every zone's offset from UTC is a multiple of this."""
_HAWAII: Final = 10 * HOUR
"""Midnight in Hawaii, in UTC. Hardly anybody lives further west, so a later midnight is one east of Greenwich."""


class Time(NamedTuple):
    """A DATE or DATE-TIME: a wall-clock reading in a zone."""

    reading: int
    zone: Zone
    is_date: bool

    @property
    def instant(self) -> int:
        """Seconds from 1970. A date whose midnight is skipped begins at the jump."""
        return resolve(self.zone, self.reading)


def read_time(source: Property, value: str, zone: Zone) -> Time:
    """Read a date or a time, which is in ``zone`` unless it ends with Z."""
    with source.expecting("a date such as 20271224 or a time such as 20271224T180000"):
        value = value.strip().upper()
        if not _TIME.fullmatch(value):
            raise ValueError(value)
        if "T" not in value:
            return Time(day_of(vDate.from_ical(value)) * DAY, zone, True)
        reading = seconds_of(vDatetime.from_ical(value.removesuffix("Z")).replace(tzinfo=UTC))
    return Time(reading, load_zone("UTC") if value.endswith("Z") else zone, False)


def named_day(start: Time, time: Time) -> int | None:
    """Return the date that a time stands for in the series that begins at ``start``, or None if it is an instant.

    Outlook and Exchange write a date of an all-day series as its midnight in the organiser's zone, often in UTC.
    """
    day, rest = divmod(time.reading, DAY)
    if time.is_date or (start.is_date and not rest):
        return day
    if not start.is_date or time.zone.name != "UTC" or rest % _QUARTER:
        return None
    local_day, local_rest = divmod(time.reading + start.zone.era(time.reading).offset, DAY)
    return day + (rest > _HAWAII) if local_rest else local_day


def read_duration(source: Property, value: str) -> Length:
    """Read a duration. P1D is a calendar day and PT24H is 24 hours, which differ when the clock changes."""
    with source.expecting("a positive duration such as PT4H or P2D"):
        whole, days = (vDuration.from_ical(part) for part in (value.upper(), value.upper().partition("T")[0]))
        if whole < timedelta(0):
            raise ValueError(value)
    return Length(days.days, (whole - days) // timedelta(seconds=1))


def read_rule(source: Property, start: Time, work: Work) -> Steps[tuple[RecurrenceRule, int]]:
    """Read an RRULE, and return it with the latest instant at which an occurrence may start."""
    with source.expecting("a rule such as FREQ=WEEKLY;BYDAY=FR;COUNT=10"):
        parts = _parts(source)
        rule = _rule(source, parts, start)
        count = _positive(source, parts, "COUNT") if "COUNT" in parts else None
    work.spent += len(source.value)
    last = FAR
    if "UNTIL" in parts:
        until = read_time(source._replace(value=parts["UNTIL"]), parts["UNTIL"], start.zone)
        if not until.is_date and not parts["UNTIL"].endswith("Z") and start.is_date:
            until = Time(until.reading // DAY * DAY, start.zone, True)
        last = _last_start(start, until)
    if count is not None:
        last = min(last, (yield from _count_out(source, rule, start, count, work)))
    return rule, last


def _last_start(start: Time, until: Time) -> int:
    day = named_day(start, until)
    # Others end an all-day series at 23:59 or 23:59:59 of the organiser's day.
    following = named_day(start, until._replace(reading=(until.reading // MINUTE + 1) * MINUTE))
    if day is None and following is not None:
        day = following - 1
    return until.instant if day is None else resolve(start.zone, (day + 1) * DAY) - 1


def _count_out(source: Property, rule: RecurrenceRule, start: Time, count: int, work: Work) -> Steps[int]:
    """Return the start of the last occurrence, so that later expansions need not begin at DTSTART."""
    left, first = count - 1, start.reading // DAY  # DTSTART is the first occurrence
    if not left:
        return start.instant
    limit = max(LAST_COUNTED, first + 3660)
    if left > (limit - first + 1) * len(rule.times):
        return FAR
    for day, readings in rule.expand(first, work):
        if len(readings) >= left:
            return resolve(start.zone, readings[left - 1])
        if day > limit:
            break
        left -= len(readings)
        if work.pause_due(1):
            if work.spent > MAX_WORK:
                raise source.error("the rules of this feed take too long to count out; write UNTIL instead of COUNT")
            yield
    return FAR


def _parts(source: Property) -> dict[str, str]:
    # Split here because icalendar drops malformed and repeated parts, which would silently change the rule.
    if len(source.value) > _MAX_RULE:
        raise source.error(f"is longer than {_MAX_RULE} characters")
    parts: dict[str, str] = {}
    for piece in filter(None, source.value.upper().replace(" ", "").split(";")):
        name, value = piece.split("=")
        if name in parts:
            raise source.error(f"{printable(name)} occurs twice")
        if name not in _PARTS and not name.startswith("X-"):
            raise source.error(f"{printable(name)} is not supported; use {', '.join(sorted(_PARTS))}")
        parts[name] = value
    return parts


def _rule(source: Property, parts: Mapping[str, str], start: Time) -> RecurrenceRule:
    frequency = parts.get("FREQ", "")
    if frequency not in _FREQUENCIES:
        problem = f"FREQ={printable(frequency)} is not supported" if frequency else "FREQ is missing"
        raise source.error(f"{problem}; use {', '.join(_FREQUENCIES)}")
    by = {name: _numbers(source, name, parts[name]) if name in parts else () for name in _RANGES}
    days = tuple(sorted({_weekday(each) for each in parts["BYDAY"].split(",")})) if "BYDAY" in parts else ()
    if frequency not in {"MONTHLY", "YEARLY"} and any(ordinal for ordinal, _ in days):
        raise source.error("a number before a day needs FREQ=MONTHLY or YEARLY")
    if frequency == "HOURLY" and (start.is_date or by["BYSETPOS"]):
        raise source.error("FREQ=HOURLY needs a DTSTART with a time, and cannot have BYSETPOS")

    hourly, interval = frequency == "HOURLY", _positive(source, parts, "INTERVAL")
    times = (0,) if start.is_date else _times(source, by, start.reading, hourly=hourly)
    dates = DateRule(
        Frequency.DAILY if hourly else Frequency(frequency),
        interval=1 if hourly else interval,
        first=date_of(start.reading // DAY),
        days=days,
        month_days=by["BYMONTHDAY"],
        months=by["BYMONTH"],
        positions=by["BYSETPOS"],
        week_start=WEEKDAY_CODES.index(parts.get("WKST", "MO")),
        year_days=by["BYYEARDAY"],
        weeks=by["BYWEEKNO"],
    )
    return RecurrenceRule(dates.completed(), start.reading, times, interval if hourly else 1)


def _times(source: Property, by: Mapping[str, tuple[int, ...]], start: int, *, hourly: bool) -> tuple[int, ...]:
    hours = by["BYHOUR"] or (range(24) if hourly else (start % DAY // HOUR,))
    minutes = by["BYMINUTE"] or (start % HOUR // MINUTE,)
    seconds = by["BYSECOND"] or (start % MINUTE,)
    if (count := len(hours) * len(minutes) * len(seconds)) > MAX_PER_DAY:
        raise source.error(f"has {count} times of day; at most {MAX_PER_DAY} are allowed")
    return tuple(hour * HOUR + minute * MINUTE + second for hour in hours for minute in minutes for second in seconds)


def _numbers(source: Property, name: str, value: str) -> tuple[int, ...]:
    least, most = _RANGES[name]
    numbers = sorted({int(each) for each in value.split(",")})
    if numbers[0] < least or numbers[-1] > most or (least < 0 and 0 in numbers):
        raise source.error(f"{name} must be {least} to {most}{', and not 0' if least < 0 else ''}")
    return tuple(numbers)


def _positive(source: Property, parts: Mapping[str, str], name: str) -> int:
    number = int(parts.get(name, "1"))
    if number < 1:
        raise source.error(f"{name} must be 1 or more")
    return number


def _weekday(value: str) -> tuple[int, int]:
    ordinal = int(value[:-2] or 0)
    if abs(ordinal) > 53:
        raise ValueError(value)
    return ordinal, WEEKDAY_CODES.index(value[-2:])
