"""Parses the period that ``--from`` and ``--to`` name."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from typing import Final

from fivespot.cli.shared.days import read_day_and_time
from fivespot.cli.shared.zones import read_typed_time, stamp
from fivespot.runtime import ConfigError
from fivespot.schedule import Zone
from fivespot.schedule.durations import whole_seconds
from fivespot.schedule.period import Period
from fivespot.views.wall_clock import at_reading, local

LONGEST: Final = timedelta(days=3660)
"""Ten years; more does not make a readable table."""

_RELATIVE = re.compile(r"([+-])(?=[0-9.])(?:([0-9]{1,6})w)?(?:([0-9]{1,6})d)?([0-9.].*)?", re.ASCII)
_FORMS: Final = (
    "write an instant such as 2027-03-28T01:00:00Z, a local date or time such as 2027-03-28 or 2027-03-28T02:30, a "
    'time such as 17:00 or "fri 17:00", now, or a distance such as -7d or +1h30m (s, m, h, d or w)'
)


def read_period(start: str, end: str, zone: Zone, now: datetime) -> Period:
    """Return the period between two instants as written; those without an offset are in ``zone``.

    A distance counts from now, and for the end from the start. Days and weeks keep the time of day in the zone.

    :raises ConfigError: one cannot be read, or they are in the wrong order, or too far apart.
    """
    # A period rarely starts at the second at which the command was entered.
    now = now.replace(second=0, microsecond=0)
    begins = _read("--from", start, zone, now, now)
    ends = _read("--to", end, zone, now, begins)
    return _period(start, end, zone, begins, ends)


def read_past_period(start: str, end: str | None, zone: Zone, now: datetime) -> Period:
    """Do as :func:`read_period` for a period that has begun, and end it now at the latest.

    A weekday at its start is the last such day, and a negative distance at its end counts from now.
    """
    minute = now.replace(second=0, microsecond=0)
    words = read_day_and_time("--from", start, end=False)
    begins = _read("--from", start, zone, minute, minute - timedelta(days=6) if words and words.day else minute)
    if begins >= now:
        raise ConfigError(
            f"--from {start} is {stamp(zone, begins)}, which is not past; fivespot timeline shows what is planned"
        )
    ends = now if end is None else _read("--to", end, zone, now, minute if end.strip().startswith("-") else begins)
    return _period(start, end or "now", zone, begins, min(ends, now))


def _period(start: str, end: str, zone: Zone, begins: datetime, ends: datetime) -> Period:
    if ends <= begins:
        raise ConfigError(f"--to {end} is not after --from {start}: {stamp(zone, begins)} to {stamp(zone, ends)}")
    if ends - begins > LONGEST:
        raise ConfigError(f"--from {start} to --to {end} is longer than {LONGEST.days} days: ask for a shorter period")
    return Period(begins, ends)


def _read(option: str, text: str, zone: Zone, now: datetime, base: datetime) -> datetime:
    written, words = text.strip(), read_day_and_time(option, text, end=option == "--to")
    try:
        if written.lower() == "now":
            return now
        if words is not None:
            result = words.first(zone, now, base, after=option == "--to")
        elif (found := _RELATIVE.fullmatch(written)) is not None:
            result = _moved(zone, base, found)
        else:
            instant = read_typed_time(written)
            result = instant.astimezone(UTC) if instant.tzinfo is not None else at_reading(zone, instant)
    except OverflowError:
        raise _out_of_range(option, text) from None
    except ValueError:
        raise ConfigError(f"{option}: {text!r} is not an instant: {_FORMS}") from None
    # Leaves room for the adjacent days at any offset.
    if not 1900 <= result.year <= 9000:
        raise _out_of_range(option, text)
    return result


def _out_of_range(option: str, text: str) -> ConfigError:
    return ConfigError(f"{option} {text}: the year must be between 1900 and 9000")


def _moved(zone: Zone, base: datetime, distance: re.Match[str]) -> datetime:
    sign, seconds = -1 if distance[1] == "-" else 1, whole_seconds(distance[4] or "0")
    if seconds is None:
        raise ValueError(distance[0])
    if days := 7 * int(distance[2] or 0) + int(distance[3] or 0):
        base = at_reading(zone, local(zone, base).replace(tzinfo=None) + timedelta(days=sign * days))
    return base + timedelta(seconds=sign * seconds)
