"""The calendar of an exchange as data: usual weeks, the dates that differ, and the last date that is known.

Hours belong to a trade date and are written ``09:30-12:00, 13:00-16:00`` or ``closed``. A session that ends before it
starts, such as ``17:00-16:00``, opens on the evening before its trade date.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from functools import lru_cache
from itertools import pairwise
from typing import Any, Final

from fivespot.schedule.civil import Zone, date_of, day_of
from fivespot.schedule.errors import GrammarError
from fivespot.schedule.fields import Fields, text, text_of, within
from fivespot.schedule.grammar import DAY, DAYS, format_time, parse_date, parse_days, parse_time
from fivespot.schedule.intervals import Interval, clip, merge, seconds_of, subtract
from fivespot.schedule.zones import load_zone

Hours = tuple[Interval, ...]
"""Open times in seconds from the midnight of a trade date, sorted; the first may start before that midnight."""

CLOSED: Final = "closed"
CODE_PATTERN: Final = "^[A-Z0-9]{3,4}$"

_FIELDS: Final = ("code", "name", "release", "timezone", "lastDate", "weeks", "dates")
_MAX_YEARS: Final = 20
_MAX_TEXT: Final = 128
_YEARS: Final = range(1970, 2200)


@dataclass(frozen=True, eq=False)
class Exchange:
    """One exchange from the start of its first week until ``last``.

    :param code: the ISO 10383 market identifier code.
    :param release: the origin of the data, such as ``exchange_calendars 4.13.4``.
    :param last: the horizon, that is, the last trade date that the data covers.
    :param weeks: the usual hours from Monday to Sunday, by the date from which they apply, in order.
    :param dates: the trade dates with other hours.
    :param names: the names of these dates, where they have one.
    """

    code: str
    name: str
    release: str
    zone: Zone
    last: date
    weeks: Mapping[date, tuple[Hours, ...]]
    dates: Mapping[date, Hours]
    names: Mapping[date, str]

    @property
    def first(self) -> date:
        """The first trade date that the data covers."""
        return next(iter(self.weeks))

    def usual(self, day: date) -> Hours:
        """Return the hours that a trade date would have without an exception. The last week has no end."""
        week = None
        for since, each in self.weeks.items():
            if since <= day:
                week = each
        return week[day.weekday()] if week else ()

    def hours(self, day: date) -> Hours:
        """Return the hours of a trade date."""
        found = self.dates.get(day)
        return self.usual(day) if found is None else found

    def sessions(self, day: date) -> list[Interval]:
        """Return the open times of a trade date in seconds from 1970."""
        midnight, instant_of = day_of(day) * DAY, self.zone.instant_of
        return [(instant_of(midnight + start), instant_of(midnight + end)) for start, end in self.hours(day)]

    def date_at(self, at: datetime) -> date:
        """Return the local date at an instant."""
        second = seconds_of(at)
        return date_of((second + self.zone.era(second).offset) // DAY)

    def document(self, since: date = date.min, *, names: bool = True) -> dict[str, Any]:
        """Return what :func:`read_exchange` reads, without the dates before ``since``."""
        since = min(since, self.last)
        return {
            "code": self.code,
            "name": self.name,
            "release": self.release,
            "timezone": self.zone.name,
            "lastDate": str(self.last),
            "weeks": {str(max(day, since)): format_week(week) for day, week in self.weeks.items()},
            "dates": {
                str(day): format_hours(hours) + (f"; {self.names[day]}" if names and day in self.names else "")
                for day, hours in self.dates.items()
                if day >= since
            },
        }


def withdrawn_dates(old: Exchange, new: Exchange, at: datetime, closed: Sequence[Interval] = ()) -> Iterator[date]:
    """Yield the trade dates, within both calendars, on which ``new`` removes open time after ``at``.

    :param closed: times that do not count as open in ``old``, in seconds from 1970.
    """
    day, now = max(old.first, new.first, old.date_at(at)), seconds_of(at)
    while day <= min(old.last, new.last):
        if (old.hours(day), old.zone) != (new.hours(day), new.zone):
            kept = merge([*new.sessions(day), *closed])
            if any(clip(subtract(session, kept), now, session[1]) for session in old.sessions(day)):
                yield day
        day += timedelta(days=1)


def describe_withdrawals(old: Exchange, new: Exchange, at: datetime) -> Iterator[str]:
    """Yield a line for each date that loses open time after ``at``, and for a horizon that moves closer."""
    for day in withdrawn_dates(old, new, at):
        yield f"{new.code} {day}: {format_hours(old.hours(day))} becomes {format_hours(new.hours(day))}"
    if new.last < old.last:
        yield f"{new.code}: ends on {new.last} instead of {old.last}"


def read_exchange(document: object) -> Exchange:
    """Read a decoded calendar. Raises :class:`~fivespot.schedule.ScheduleError` with the path of the field."""
    fields = _object(document)
    for name in fields:
        if name not in _FIELDS:
            raise GrammarError(f"there is no such field; there are {', '.join(_FIELDS)}", field=name)
    code, zone_name = text_of(fields, "code"), text_of(fields, "timezone")
    if not re.fullmatch(CODE_PATTERN, code):
        raise GrammarError(f'"{code}" must be an ISO 10383 code in upper case, such as XNYS', field="code")
    with within("timezone"):
        zone = load_zone(zone_name)
    with within("lastDate"):
        last = _date(text(fields.get("lastDate")))
    weeks: dict[date, tuple[Hours, ...]] = {}
    with within("weeks"):
        for since, week in sorted(_object(fields.get("weeks")).items()):
            with within(since):
                weeks[_date(since)] = _week(_object(week))
        if not weeks or max(weeks) > last or last.year - min(weeks).year > _MAX_YEARS:
            raise GrammarError(f"needs at least one week, each beginning in the {_MAX_YEARS} years up to lastDate")
    dates: dict[date, Hours] = {}
    names: dict[date, str] = {}
    with within("dates"):
        for written, value in sorted(_object(fields.get("dates")).items()):
            with within(written):
                day = _date(written)
                if not min(weeks) <= day <= last:
                    raise GrammarError(f"is outside the calendar, which runs from {min(weeks)} to lastDate {last}")
                hours, _, name = text(value).partition(";")
                dates[day] = parse_trading_hours(hours)
                if name.strip():
                    names[day] = name.strip()[:_MAX_TEXT]
    name, release = (text_of(fields, each)[:_MAX_TEXT] for each in ("name", "release"))
    return Exchange(code, name, release, zone, last, weeks, dates, names)


@lru_cache(maxsize=256)
def parse_trading_hours(written: str) -> Hours:
    """Parse the hours of one trade date. Raises :class:`~fivespot.schedule.GrammarError`."""
    if written.strip() == CLOSED:
        return ()
    found = []
    for piece in written.split(","):
        opens, dash, closes = piece.strip().partition("-")
        if not dash:
            raise GrammarError(f'"{written}" must be "closed" or hours such as "09:30-12:00, 13:00-16:00"')
        start, end = parse_time(opens), parse_time(closes, end=True)
        found.append((start if start < end else start - DAY, end))
    if any(earlier[1] >= later[0] for earlier, later in pairwise(found)):
        raise GrammarError(f'"{written}" must be in order of time, with a break between sessions')
    return tuple(found)


def format_hours(hours: Hours) -> str:
    """Format the hours of one trade date."""
    return ", ".join(f"{format_time(start % DAY)}-{format_time(end)}" for start, end in hours) or CLOSED


def format_week(week: tuple[Hours, ...]) -> dict[str, str]:
    """Format a week, such as ``{"mon-thu": "10:00-17:00", "fri": "10:00-14:00"}``."""
    found, first = {}, 0
    for day, hours in enumerate(week):
        if day == 6 or week[day + 1] != hours:
            if hours:
                found[DAYS[day] if day == first else f"{DAYS[first]}-{DAYS[day]}"] = format_hours(hours)
            first = day + 1
    return found


def _week(fields: Fields) -> tuple[Hours, ...]:
    week: dict[int, Hours] = {}
    for days, hours in fields.items():
        with within(days):
            for day in parse_days([days]):
                if day in week:
                    raise GrammarError(f"{DAYS[day]} occurs twice")
                week[day] = parse_trading_hours(text(hours))
    if not any(week.values()):
        raise GrammarError('needs hours, such as {"mon-fri": "09:30-16:00"}')
    return tuple(week.get(day, ()) for day in range(7))


def _date(written: str) -> date:
    day = parse_date(written)
    if day.year not in _YEARS:
        raise GrammarError(f'"{written}" must be in the years {_YEARS[0]} to {_YEARS[-1]}')
    return day


def _object(value: object) -> Fields:
    if not isinstance(value, Mapping):
        raise GrammarError("is missing" if value is None else "must be an object")
    return value
