"""Ends of overrides as people write them: durations, times of day and weekdays in the schedule's time zone. Pure."""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, timedelta
from typing import TYPE_CHECKING, Final

from fivespot.cli.zones import at_reading, local, stamp
from fivespot.runtime import ConfigError
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import Zone
from fivespot.schedule.durations import whole_seconds
from fivespot.schedule.grammar import DAYS

if TYPE_CHECKING:  # hold and reclaim need nothing else of the SDK
    from fivespot.providers.sdk.overrides import Until

_TIME: Final = re.compile(r"(?:([a-z]{3}) +)?([01]?[0-9]|2[0-3]):([0-5][0-9])", re.ASCII)
_LONGEST: Final = timedelta(days=3660)
_FORMS: Final = (
    'write a time of day such as 20:00, a weekday and a time such as "fri 20:00", a date such as 2027-03-12 or '
    '"2027-03-12 20:00", an instant such as 2027-03-12T19:00:00Z'
)


def read_duration(text: str) -> timedelta:
    """A duration such as ``90m``, ``2h``, ``2h30m`` or ``3d``.

    :raises ConfigError: it is none.
    """
    seconds = whole_seconds(text.strip().lower(), days=True)
    if not seconds:
        raise ConfigError(f"--for {text!r} is not a duration: write 90m, 2h, 2h30m or 3d")
    if seconds > _LONGEST.total_seconds():
        raise ConfigError(f"--for {text} is more than ten years; write --until forever")
    return timedelta(seconds=seconds)


def read_until(text: str, now: datetime, zone: Zone | None, start: datetime | None = None) -> Until:
    """The end of an override. Times without an offset are read in the zone, the next such time after now.

    :param start: what it is the end of begins then, and not now.
    :raises ConfigError: it cannot be read, it is past, or it has no offset and there is no zone.
    """
    written = " ".join(text.split())
    if written.lower() == "nexttransition":
        return "nextTransition"
    if written.lower() == "forever":
        return "forever"
    end = _read("--until", text, start or now, zone)
    if start is not None and end <= start:
        raise ConfigError(f"--until {text} is not after --from, which is {_shown(zone, start)}")
    if end <= now:
        raise ConfigError(f"--until {text} is in the past: it is {_shown(zone, now)}")
    if end - now > _LONGEST:
        raise ConfigError(f"--until {text} is more than ten years ahead; write forever")
    return end


def read_from(text: str, now: datetime, zone: Zone | None) -> datetime:
    """The start of a booking, written as an end is. :raises ConfigError: as :func:`read_until` does."""
    start = _read("--from", text, now, zone).replace(microsecond=0)
    if start <= now:
        raise ConfigError(f"--from {text} is in the past: it is {_shown(zone, now)}; leave --from out to begin now")
    if start - now > _LONGEST:
        raise ConfigError(f"--from {text} is more than ten years ahead")
    return start


def _shown(zone: Zone | None, instant: datetime) -> str:
    return stamp(zone, instant) if zone else rfc3339(instant)


def _read(flag: str, text: str, now: datetime, zone: Zone | None) -> datetime:
    written, given = " ".join(text.split()), f"{flag} {text}"
    time = _TIME.fullmatch(written.lower())
    if time is not None and time[1] in (None, *DAYS):
        return _next_time(time[1], int(time[2]), int(time[3]), now, _required(zone, given))
    try:
        instant = datetime.fromisoformat(written)
        if instant.tzinfo is not None:
            return instant.astimezone(UTC)
        return at_reading(_required(zone, given), instant.replace(microsecond=0))
    except (ValueError, OverflowError):
        words = ", nextTransition or forever" if flag == "--until" else ""
        raise ConfigError(f"{flag} {text!r} cannot be read: {_FORMS}{words}") from None


def _required(zone: Zone | None, given: str) -> Zone:
    if zone is None:
        raise ConfigError(
            f"{given}: the schedule has no time zone, or builds on several; add --timezone Europe/Berlin, or "
            "write an instant with its offset such as 2027-03-12T19:00:00Z"
        )
    return zone


def _next_time(day: str | None, hour: int, minute: int, now: datetime, zone: Zone) -> datetime:
    today: date = local(zone, now).date()
    for ahead in range(9):
        on = today + timedelta(days=ahead)
        if day is not None and DAYS[on.weekday()] != day:
            continue
        instant = at_reading(zone, datetime(on.year, on.month, on.day, hour, minute))  # noqa: DTZ001 - a wall clock
        if instant > now:
            return instant
    raise AssertionError("every weekday and time comes within eight days")
