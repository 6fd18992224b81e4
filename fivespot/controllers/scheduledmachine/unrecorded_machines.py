"""Delays the replacement of a Machine that no status has named.

Losses are counted in status (contract B7). While that cannot be written, a Machine that something deletes at once would
be created again in a loop.
"""

from __future__ import annotations

from datetime import timedelta
from typing import NamedTuple

from fivespot.runtime import Key

from .holds import CreationHold
from .snapshot import Snapshot

__all__ = ["UnrecordedMachines"]

_MESSAGE = "the last Machine was deleted before status could record it; its replacement is delayed"


class _Creation(NamedTuple):
    owner_uid: str
    machine_uid: str
    at: float


class UnrecordedMachines:
    """The Machine that was last created for each ScheduledMachine, until a status names it."""

    def __init__(self) -> None:
        self._last: dict[Key, _Creation] = {}

    def created(self, key: Key, s: Snapshot, machine_uid: str) -> None:
        """Note the Machine that the plan for this snapshot created."""
        self._last[key] = _Creation(s.head.uid, machine_uid, s.monotonic)

    def hold(self, key: Key, s: Snapshot) -> CreationHold | None:
        """Return the hold on the next creation, if any. Call it for every snapshot, so that no status is missed."""
        last = self._last.get(key)
        if last is None:
            return None
        left = s.timings.replacement_delay(1) - timedelta(seconds=s.monotonic - last.at)
        if left <= timedelta(0) or s.head.uid != last.owner_uid or s.stored.machine_uid == last.machine_uid:
            self.forget(key)
            return None
        return CreationHold("ReplacementDelayed", _MESSAGE, s.now + left)

    def forget(self, key: Key) -> None:
        self._last.pop(key, None)
