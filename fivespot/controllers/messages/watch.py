"""Keeps the ScheduledMachines as the messages read them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace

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
        fleet = Fleet(_with_reclaims_of_all_names(self._servers), readable, self._just_deleted)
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


def _with_reclaims_of_all_names(servers: Mapping[Key, WatchedServer]) -> dict[Key, WatchedServer]:
    """Return a copy in which the name that has a server's machine also has the reclaims of its other names.

    A booking counts under every name, but only a manager that runs carries it into the status of the others.
    """
    reclaimed: dict[tuple[str, str], list[WatchedServer]] = defaultdict(list)
    for server in servers.values():
        if server.reclaims and server.identity is not None:
            for index_value in server.identity.keys:
                reclaimed[server.key.namespace, index_value].append(server)
    completed = dict(servers)
    if not reclaimed:
        return completed
    for key, server in servers.items():
        if server.identity is None or not server.status.has_objects:
            continue
        names = [name for value in server.identity.searches for name in reclaimed.get((key.namespace, value), ())]
        if any(name is not server for name in names):
            completed[key] = replace(server, reclaims=tuple(reclaim for name in names for reclaim in name.reclaims))
    return completed
