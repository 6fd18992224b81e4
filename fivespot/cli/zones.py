"""Times on the wall clock of a zone, as commands read and show them. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import UTC, date, datetime, timedelta, timezone
from functools import partial
from typing import Final

from fivespot.contract.quoting import INSTANT, QUOTATION
from fivespot.runtime import ConfigError
from fivespot.runtime.objects import rfc3339
from fivespot.schedule import UnknownZone, Zone, load_zone
from fivespot.schedule.intervals import seconds_of

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


_INSTANT: Final = re.compile(
    f"{QUOTATION}|"
    r"(?:[A-Z][a-z]{2} \d{4}-\d\d-\d\d \d\d:\d\d [\w/+-]+(?: \([^)]*\))? = )?"
    f"(?P<instant>{INSTANT})"
)
"""An instant in UTC, with the time in another zone before it; or a quotation, which is skipped."""

_ISO_TIME: Final = re.compile(
    r"\d{4}-?(\d\d-?\d\d|W\d\d(-?\d)?)"
    r"(\D([01]\d|2[0-3])(:?\d\d(:?\d\d([.,]\d+)?)?)?"
    r"( ?(Z|[+-]\d\d(:?[0-5]\d){0,2}))?)?",
    re.ASCII,
)
"""A date, then perhaps a time, then perhaps an offset."""


def read_iso_time(text: str) -> datetime:
    """Read a date or a time of ISO 8601, in the forms on which all supported versions of Python agree.

    Python 3.14 reads 24:00 as the next midnight, and earlier versions read 20.30 as 0.3 seconds after 20:00.

    :raises ValueError: it has another form, or does not exist.
    """
    if not _ISO_TIME.fullmatch(text):
        raise ValueError(f"{text!r} is not a date or a time of ISO 8601")
    return datetime.fromisoformat(re.sub(" (?=[Z+-])", "", text))


def read_zone(name: str, option: str = "--timezone") -> Zone:
    """Load the zone of that name.

    :raises ConfigError: there is none; the message suggests a name where possible.
    """
    try:
        return load_zone(name)
    except UnknownZone as error:
        raise ConfigError(f"{option}: {error}") from error


def local(zone: Zone, instant: datetime) -> datetime:
    """Return the instant with the offset that the zone has then."""
    offset = zone.era(seconds_of(instant)).offset
    return instant.astimezone(timezone(timedelta(seconds=offset)))


def start_of(zone: Zone, day: date) -> datetime:
    """Return the first instant at which the zone's wall clock shows that date or a later one."""
    return at_reading(zone, datetime(day.year, day.month, day.day))  # noqa: DTZ001 - a wall clock has no offset


def at_reading(zone: Zone, reading: datetime) -> datetime:
    """Return the first instant at which the zone's wall clock shows the reading or a later one."""
    seconds = zone.instant_of(seconds_of(reading.replace(tzinfo=UTC)))
    return _EPOCH + timedelta(seconds=seconds, microseconds=reading.microsecond)


def stamp(zone: Zone, instant: datetime) -> str:
    """Write an instant with the offset of the zone, in a form that ``--until`` and ``--from`` accept."""
    shown = local(zone, instant)
    return shown.isoformat(timespec="seconds") if shown.utcoffset() else rfc3339(instant)


def in_zone(zone: Zone, text: str) -> str:
    """Rewrite the instants in a message as :func:`stamp` does."""
    return in_one_zone(text, partial(stamp, zone))


def in_one_zone(text: str, write: Callable[[datetime], str]) -> str:
    """Replace the instants in a message, which has them in UTC or in two zones, by local ones."""

    def shown(found: re.Match[str]) -> str:
        try:
            return write(read_iso_time(found["instant"])) if found["instant"] else found[0]
        except (ValueError, OverflowError):
            return found[0]

    return _INSTANT.sub(shown, text)
