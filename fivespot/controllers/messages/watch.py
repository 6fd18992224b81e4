"""Keeps the ScheduledMachines as the messages read them."""

from __future__ import annotations

from fivespot.contract import clean
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime.cache import Cache
from fivespot.runtime.objects import Change, ChangeType, Key

from .servers import PROJECTION, Fleet, WatchedServer, read_watched
from .settings import MessageSettings


class FleetWatch:
    """A watch on all ScheduledMachines, for one term of leadership."""

    def __init__(self, cache: Cache, settings: MessageSettings) -> None:
        self._settings = settings
        self._servers: dict[Key, WatchedServer] = {}
        self._just_deleted: dict[str, WatchedServer] = {}
        self._informer = cache.informer(SCHEDULED_MACHINES, projection=PROJECTION)
        self._informer.subscribe(self._note_change)

    def close(self) -> None:
        self._informer.release()

    def take_snapshot(self) -> Fleet:
        readable = {each.namespace: each.synced and each.error_since is None for each in self._informer.statuses()}
        fleet = Fleet(dict(self._servers), readable, self._just_deleted)
        self._just_deleted = {}
        return fleet

    @property
    def error(self) -> str:
        """The reason why a watch is broken; "" if none is."""
        status = self._informer.status
        return "" if status.error_since is None else clean(str(status.last_error), 512)

    def _note_change(self, change: Change) -> None:
        server = read_watched(change.object, self._settings)
        if change.type is ChangeType.DELETED:
            self._servers.pop(change.key, None)
            self._just_deleted[server.uid] = server
        else:
            self._servers[change.key] = server
