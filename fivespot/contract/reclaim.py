"""The annotation by which the owner of a machine takes it back for a time (contract B13)."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Final

import msgspec

from fivespot.runtime.objects import UNDECODABLE, parse_rfc3339, rfc3339

from .provider import clean

__all__ = ["ANNOTATION_RECLAIM", "Reclaim", "read_reclaim", "reclaim_in_force"]

ANNOTATION_RECLAIM: Final = "5spot.finos.org/reclaim"

_TEXT_BYTES: Final = 256
_VALUE_LENGTH: Final = 4096


class _Value(msgspec.Struct, omit_defaults=True):
    by: str = ""
    until: str = ""
    reason: str = ""
    now: bool = False
    limited: bool = False
    node: str = ""


@dataclass(frozen=True, slots=True)
class Reclaim:
    """A request to have one machine back.

    :param by: the author, as claimed by the annotation; nothing verifies it.
    :param until: None for a reclaim that lasts until the annotation is removed.
    :param now: there is no grace; the node is still drained.
    :param limited: the administrator's limit on deletions applies, as it does when many machines are reclaimed at once.
    :param node: the node that the machine had, by which commands still find it once it is down.
    """

    by: str = ""
    until: datetime | None = None
    reason: str = ""
    now: bool = False
    limited: bool = False
    node: str = ""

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


def read_reclaim(annotations: Mapping[str, str]) -> Reclaim | None:
    """Read the annotation; None if it is absent. A value of any other form is a reclaim without an end."""
    text = annotations.get(ANNOTATION_RECLAIM)
    if text is None:
        return None
    try:
        value = msgspec.json.decode(text[:_VALUE_LENGTH], type=_Value)
    except UNDECODABLE:
        return Reclaim()
    until = None
    with suppress(ValueError):
        until = parse_rfc3339(value.until)
    by, reason, node = (clean(each, _TEXT_BYTES) for each in (value.by, value.reason, value.node))
    return Reclaim(by, until, reason, value.now, value.limited, node)


def reclaim_in_force(annotations: Mapping[str, str], now: datetime) -> Reclaim | None:
    """Read the annotation; None if it is absent or has expired."""
    reclaim = read_reclaim(annotations)
    return reclaim if reclaim is not None and reclaim.in_force(now) else None
