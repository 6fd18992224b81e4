"""The annotations by which the owner of a machine takes it back: for a time, or in an emergency (contract B13, F13)."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import ClassVar, Final

import msgspec

from fivespot.runtime.objects import UNDECODABLE, parse_rfc3339, rfc3339

from .provider import clean

ANNOTATION_RECLAIM: Final = "5spot.finos.org/reclaim"
ANNOTATION_EMERGENCY: Final = "5spot.finos.org/emergency-reclaim"
EMERGENCY_DRAIN: Final = timedelta(seconds=60)

_TEXT_BYTES: Final = 256
_VALUE_LENGTH: Final = 4096


class _Value(msgspec.Struct, omit_defaults=True):
    by: str = ""
    until: str = ""
    reason: str = ""
    now: bool = False
    limited: bool = False
    node: str = ""
    since: str = ""
    closed: bool = False


@dataclass(frozen=True, slots=True)
class Reclaim:
    """A request to have one machine back.

    :param by: the author, as claimed by the annotation; nothing verifies it.
    :param until: None for a reclaim that lasts until the annotation is removed.
    :param now: there is no grace; the node is still drained.
    :param limited: the administrator's limit on deletions applies, as it does when many machines are reclaimed at once.
    :param node: the node that the machine had, by which commands still find it once it is down.
    :param until_opening: the schedule's next opening ends it; of an emergency only.
    """

    by: str = ""
    until: datetime | None = None
    reason: str = ""
    now: bool = False
    limited: bool = False
    node: str = ""
    until_opening: bool = False

    def in_force(self, now: datetime) -> bool:
        return self.until is None or now < self.until

    def encode(self) -> str:
        """Return the value of the annotation."""
        until = rfc3339(self.until) if self.until else ""
        return msgspec.json.encode(_Value(self.by, until, self.reason, self.now, self.limited, self.node)).decode()

    def __str__(self) -> str:
        by = f" by {self.by}" if self.by else ""
        reason = f": {self.reason}" if self.reason else ""
        return f"reclaimed{by} until {rfc3339(self.until) if self.until else 'further notice'}{reason}"


@dataclass(frozen=True, slots=True)
class Emergency(Reclaim):
    """A reclaim that the machine's Node has asked for. It has no grace, and a drain of :data:`EMERGENCY_DRAIN`.

    ``until`` is set only once it is over, so no clock can end it or bring it back.

    :param closed: the schedule has closed since it began.
    """

    NEXT_OPENING: ClassVar[str] = "NextOpening"

    now: bool = True
    since: datetime | None = None
    closed: bool = False

    def in_force(self, now: datetime) -> bool:
        return self.until is None

    def encode(self) -> str:
        # The manager's admission policy lets it change only a value that has the key `until`.
        until = rfc3339(self.until) if self.until else self.NEXT_OPENING if self.until_opening else ""
        since = rfc3339(self.since) if self.since else ""
        value = _Value(until=until, reason=self.reason, node=self.node, since=since, closed=self.closed)
        return msgspec.json.encode(value).decode()

    def __str__(self) -> str:
        since = f" at {rfc3339(self.since)}" if self.since else ""
        until = "the schedule's next opening" if self.until_opening else "further notice"
        reason = f": {self.reason}" if self.reason else ""
        return f"reclaimed in an emergency{since}, until {rfc3339(self.until) if self.until else until}{reason}"


def read_reclaim(annotations: Mapping[str, str]) -> Reclaim | None:
    """Return the emergency that is in force, or else the ordinary reclaim, which may have expired."""
    emergency = read_emergency(annotations)
    return emergency if emergency is not None and emergency.until is None else read_ordinary_reclaim(annotations)


def read_ordinary_reclaim(annotations: Mapping[str, str]) -> Reclaim | None:
    """Read the annotation; None if it is absent. A value of any other form is a reclaim without an end."""
    if (text := annotations.get(ANNOTATION_RECLAIM)) is None:
        return None
    value = _decode(text)
    return Reclaim(value.by, _instant(value.until), value.reason, value.now, value.limited, value.node)


def read_emergency(annotations: Mapping[str, str]) -> Emergency | None:
    """Read the annotation; None if it is absent. A value of any other form is an emergency without an end."""
    if (text := annotations.get(ANNOTATION_EMERGENCY)) is None:
        return None
    value = _decode(text)
    return Emergency(
        until=_instant(value.until),
        reason=value.reason,
        node=value.node,
        since=_instant(value.since),
        until_opening=value.until == Emergency.NEXT_OPENING,
        closed=value.closed,
    )


def reclaim_in_force(annotations: Mapping[str, str], now: datetime) -> Reclaim | None:
    """Return the reclaim that decides; None if there is none, or it has expired."""
    reclaim = read_reclaim(annotations)
    return reclaim if reclaim is not None and reclaim.in_force(now) else None


def _decode(text: str) -> _Value:
    try:
        value = msgspec.json.decode(text[:_VALUE_LENGTH], type=_Value)
    except UNDECODABLE:
        return _Value()
    value.by, value.reason, value.node = (clean(each, _TEXT_BYTES) for each in (value.by, value.reason, value.node))
    return value


def _instant(text: str) -> datetime | None:
    with suppress(ValueError):
        return parse_rfc3339(text)
    return None
