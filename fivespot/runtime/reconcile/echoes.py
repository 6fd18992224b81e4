"""The rule for echoes: which changes of an object do not call for another run of its key.

The watch may report a write before its response arrives, or although the response was lost. A change that arrives
while its key runs is therefore judged when the run ends, by what the run wrote:

- If it is the state that a conditional write returned, it is that write, and its predicate is asked again as such.
- If the run tried to write the status of its object and failed, changes of nothing but that status wait for the retry.
  Otherwise the run would trigger itself at once, for ever.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final, NamedTuple

from fivespot.runtime.cancellation import CALLBACK_ERRORS
from fivespot.runtime.client.client import RunWrites
from fivespot.runtime.objects import Change, ChangeType, GroupKind, Key, replace

from .triggers import Predicate, generation_or_metadata_changed

__all__ = ["Echoes"]

_MOST: Final = 16
"""Changes held for one run. With more than that, some are certainly another writer's."""


class _Held(NamedTuple):
    kind: GroupKind
    change: Change
    predicate: Predicate | None


class Echoes:
    """The changes that one controller holds back.

    :param writer: the name of the controller.
    """

    def __init__(self, writer: str) -> None:
        self._writer = writer
        self._held: dict[Key, list[_Held]] = {}
        self._failed: dict[Key, GroupKind] = {}

    def hold(self, key: Key, kind: GroupKind, change: Change, predicate: Predicate | None) -> bool:
        """Take a change that has passed its predicate; False if it needs a run for certain."""
        held = self._held.get(key)
        if held is None:
            return self._waits_for_retry(key, kind, change)
        if len(held) >= _MOST:
            return False
        held.append(_Held(kind, change, predicate))
        return True

    def begin_run(self, key: Key) -> None:
        self._held[key] = []

    def keep_only(self, key: Key, uid: str) -> None:
        """Drop the changes that are held for a running key, except those of one object."""
        if held := self._held.get(key):
            held[:] = [each for each in held if each.change.head.uid == uid]

    def end_run(self, key: Key, writes: RunWrites, *, failed: bool) -> bool:
        """Return whether a change that was held needs another run."""
        if failed and key in writes.statuses:
            self._failed[key] = writes.statuses[key].group_kind
        else:
            self._failed.pop(key, None)
        return any(
            not self._waits_for_retry(key, each.kind, each.change) and not self._is_unwanted_echo(each, writes)
            for each in self._held.pop(key)
        )

    def _waits_for_retry(self, key: Key, kind: GroupKind, change: Change) -> bool:
        return self._failed.get(key) == kind and change.key == key and not generation_or_metadata_changed(change)

    def _is_unwanted_echo(self, held: _Held, writes: RunWrites) -> bool:
        _, change, predicate = held
        if predicate is None or change.own or change.type is ChangeType.DELETED:
            return False
        # A predicate that fails is logged where it is first asked; an extra run does no harm.
        with suppress(*CALLBACK_ERRORS):
            if (change.head.uid, change.head.version) in writes.states:
                return not predicate(replace(change, own=True, writer=self._writer))
        return False
