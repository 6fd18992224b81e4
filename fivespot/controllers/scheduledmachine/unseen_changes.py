"""Changes that arrive while their machine is being reconciled, and whether they call for another run.

Most of them are the run's own doing: the watch often reports a write before its response arrives, and a run that has
deleted leftovers takes another snapshot anyway. Enqueueing the key for each would add a run that finds nothing to do.

A status write whose response was lost comes back on the watch like another writer's. If that ended the back-off, a
run that fails would trigger the next one at once, for ever. Another writer's status is corrected after a second: two
managers that see different worlds would otherwise overwrite each other as fast as they can.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from fivespot.runtime import Change, ChangeType, Key, Object, Resource
from fivespot.runtime.objects import Write

from .sources import CONTROLLER, only_status_changed

__all__ = ["UnseenChanges"]

_MOST = 16
"""Changes held for one run. With more than that, some are certainly another writer's."""
_CORRECTION = 1.0
"""Seconds after which a run follows a change of status alone."""


class _Held(NamedTuple):
    state: tuple[str, int] | None
    """The uid and version that the watch reported; None if no response can account for the change."""
    of_child: bool
    status_only: bool


class UnseenChanges:
    """Holds back the changes that concern a running key, and enqueues it afterwards unless the run has seen them all.

    It observes the client's writes (:class:`~fivespot.runtime.client.WriteObserver`).
    """

    def __init__(self, enqueue: Callable[[Key, float], None]) -> None:
        self._enqueue = enqueue
        self._running: dict[Key, list[_Held]] = {}
        self._backing_off: set[Key] = set()

    def begin_run(self, key: Key) -> None:
        self._running[key] = []
        self.forget(key)

    def back_off(self, key: Key) -> None:
        """Note that the run has failed and will be retried: until then, changes of status alone are ignored."""
        self._backing_off.add(key)
        self._running[key] = [change for change in self._running[key] if not change.status_only]

    def end_run(self, key: Key) -> None:
        """Enqueue the key if a change is left; to be called however the run ends."""
        if held := self._running.pop(key):
            self._enqueue(key, _CORRECTION if all(change.status_only for change in held) else 0.0)

    def forget(self, key: Key) -> None:
        self._backing_off.discard(key)

    def hold(self, key: Key, change: Change, *, of_child: bool) -> bool:
        """Hold back a change of a ScheduledMachine or of a child; False if the caller has to enqueue the key."""
        held, status_only = self._running.get(key), not of_child and only_status_changed(change)
        if held is None or len(held) >= _MOST:
            if status_only and key not in self._backing_off:
                self._enqueue(key, _CORRECTION)
            return status_only
        echo = not change.own and change.type is not ChangeType.DELETED
        held.append(_Held((change.head.uid, change.head.version) if echo else None, of_child, status_only))
        return True

    def observed(self, key: Key) -> None:
        """Note that the run has read the children from the caches again, and will decide on what it found."""
        if held := self._running.get(key):
            held[:] = [change for change in held if not change.of_child]

    def wrote(self, resource: Resource, obj: Object, write: Write) -> None:
        """Drop the echo of a write whose precondition rules out that it carries another writer's change."""
        held = self._running.get(obj.key)
        if held and write.writer == CONTROLLER and write.demanded is not None:
            held[:] = [change for change in held if change.state != (obj.head.uid, obj.head.version)]

    def removed(self, resource: Resource, key: Key, uid: str, write: Write) -> None:
        """Do nothing: only a new snapshot accounts for a deletion."""

    def known_version(self, resource: Resource, key: Key | None) -> int:
        return 0

    def rewound(self, version: int) -> None:
        """Do nothing: the caches list again."""
