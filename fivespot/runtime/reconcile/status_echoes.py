"""Keeps a run that writes the status of its object and then fails from triggering itself.

The write comes back on the watch as a change, even if its response was lost, and a change runs a key at once whatever
its back-off. Until the retry, changes of nothing but that status are therefore held back.
"""

from __future__ import annotations

from fivespot.runtime.objects import Change, GroupKind, Key, Resource

from .triggers import generation_or_metadata_changed

__all__ = ["StatusEchoes"]


class StatusEchoes:
    """The keys of one controller whose last run wrote their status and failed."""

    def __init__(self) -> None:
        self._kinds: dict[Key, GroupKind] = {}
        self._held: set[Key] = set()

    def hold(self, key: Key, kind: GroupKind, change: Change) -> bool:
        """Hold back a change that may be such an echo; False for any other."""
        if self._kinds.get(key) != kind or change.key != key or generation_or_metadata_changed(change):
            return False
        self._held.add(key)
        return True

    def begin_run(self, key: Key) -> None:
        """Note that a run begins, which sees all changes so far."""
        self._held.discard(key)

    def end_run(self, key: Key, failed_after: Resource | None) -> bool:
        """Note the end of a run; return whether a change that was held back needs another at once.

        :param failed_after: the resource whose status the run tried to write, if it failed.
        """
        held = key in self._held
        self._held.discard(key)
        if failed_after is not None:
            self._kinds[key] = failed_after.group_kind
            return False
        self._kinds.pop(key, None)
        return held

    def clear(self) -> None:
        self._kinds.clear()
        self._held.clear()
