"""Finds the faults of many hosts that have one cause, so that it is printed once. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from fivespot.lending.status import HostNote


class SharedCause(NamedTuple):
    """A fault, in the words that the first of its hosts has for it."""

    reason: str
    message: str
    hosts: list[str]


class CauseKeys:
    """Gives messages one key if they are equal but for the host's name, which its objects have too."""

    def __init__(self) -> None:
        self._keys: dict[str, str] = {}

    def of(self, host: str, message: str) -> str:
        # Equal messages share a key even where a host's name is also a word of the message.
        if message not in self._keys:
            self._keys[message] = re.sub(rf"(?<![\w.-]){re.escape(host)}(?![\w-])", "", message)
        return self._keys[message]


def by_cause(notes: Iterable[HostNote]) -> list[SharedCause]:
    """Group notes, in the order of their first hosts."""
    keys, found = CauseKeys(), dict[tuple[str, str], SharedCause]()
    for name, reason, message in notes:
        found.setdefault((reason, keys.of(name, message)), SharedCause(reason, message, [])).hosts.append(name)
    return list(found.values())
