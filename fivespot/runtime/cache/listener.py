"""The delivery of changes to one handler, beginning with the objects that existed before it subscribed."""

from __future__ import annotations

from collections.abc import Callable

from fivespot.runtime.cancellation import CALLBACK_ERRORS
from fivespot.runtime.objects import (
    Change,
    ChangeType,
    Key,
    Object,
)

from .index import Report

Handler = Callable[[Change], None]


class Listener:
    """A handler, with the objects that existed before it and that it has not received yet."""

    __slots__ = ("_handler", "_on_synced", "_report", "backlog", "closed")

    def __init__(self, handler: Handler, on_synced: Callable[[], None] | None, report: Report) -> None:
        self._handler = handler
        self._on_synced = on_synced
        self._report = report
        self.backlog: dict[Key, Object] = {}
        self.closed = False

    def deliver(self, change: Change) -> None:
        """Hand a change to the handler, after what the backlog holds of the same object."""
        if self.backlog:
            # In the order in which things happened: the object was there before it changed.
            self.deliver_backlog(change.key)
        if self.closed:
            return
        try:
            self._handler(change)
        except CALLBACK_ERRORS as error:
            # A handler is code of the informer's users. Its mistake is logged and counted; the others, and the
            # reflector that all of them share, go on.
            self._report(f"handler {name_of(self._handler)}", error, change.key)

    def deliver_backlog(self, key: Key) -> None:
        """Hand over one object of the backlog."""
        obj = self.backlog.pop(key, None)
        if obj is not None:
            self.deliver(Change(ChangeType.ADDED, obj, initial=True))

    def deliver_synced(self) -> None:
        """Say once that all objects which existed have been delivered."""
        on_synced, self._on_synced = self._on_synced, None
        if on_synced is not None and not self.closed:
            try:
                on_synced()
            except CALLBACK_ERRORS as error:
                # As for handlers: a consumer's mistake must not stop the reflector that others depend on.
                self._report(f"handler {name_of(on_synced)}", error, None)


def name_of(fn: object) -> str:
    return getattr(fn, "__qualname__", None) or type(fn).__name__
