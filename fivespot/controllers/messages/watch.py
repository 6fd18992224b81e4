"""Watches the ScheduledMachines and ScheduledCapacities, and caches what the messages need to know of each."""

from __future__ import annotations

from dataclasses import replace

from fivespot.contract import clean
from fivespot.lending.kinds import CAPACITIES, SCHEDULED_MACHINES
from fivespot.lending.server_view import Servers, ServerView
from fivespot.runtime.cache import Cache
from fivespot.runtime.objects import Change, ChangeType, Key

from .pools import POOL_PROJECTION, WatchedPool, read_pool
from .servers import PROJECTION, Fleet, WatchedServer, machine_address, read_watched
from .settings import MessageSettings


class FleetWatch:
    """A watch on all ScheduledMachines and ScheduledCapacities, for as long as a replica has one role."""

    def __init__(self, cache: Cache, settings: MessageSettings) -> None:
        self._settings = settings
        self._servers: dict[Key, WatchedServer] = {}
        self._just_deleted: dict[str, WatchedServer] = {}
        self._informer = cache.informer(SCHEDULED_MACHINES, projection=PROJECTION)
        self._informer.subscribe(self._note_change)
        self._pools: dict[Key, WatchedPool] = {}
        self._pool_informer = cache.informer(CAPACITIES.resource, projection=POOL_PROJECTION)
        self._pool_informer.subscribe(self._note_pool)

    def close(self) -> None:
        self._informer.release()
        self._pool_informer.release()

    def take_snapshot(self) -> Fleet:
        readable = {each.namespace: each.synced and each.error_since is None for each in self._informer.statuses()}
        index = Servers(each.binding for each in self._servers.values() if each.reclaims or each.binding.unconfirmed)
        servers = {key: _with_reclaims_of_siblings(server, index) for key, server in self._servers.items()}
        unconfirmed_addresses = {
            (key.namespace, machine_address(handback))
            for key, server in servers.items()
            for handback in server.binding.unconfirmed
        }
        watched = self._pool_informer.status
        pools = dict(self._pools) if watched.synced and watched.error_since is None else None
        fleet = Fleet(servers, readable, index, unconfirmed_addresses, self._just_deleted, pools)
        self._just_deleted = {}
        return fleet

    @property
    def works(self) -> bool:
        """Whether the ScheduledMachines of at least one namespace are current."""
        return any(each.synced and each.error_since is None for each in self._informer.statuses())

    @property
    def error(self) -> str:
        """The reason why a watch is broken; "" if none is."""
        status = self._informer.status
        return "" if status.error_since is None else clean(str(status.last_error), 512)

    def _note_pool(self, change: Change) -> None:
        pool = read_pool(change.object)
        if change.type is ChangeType.DELETED:
            self._pools.pop(pool.key, None)
        else:
            self._pools[pool.key] = pool

    def _note_change(self, change: Change) -> None:
        server = read_watched(change.object, self._settings)
        if change.type is ChangeType.DELETED:
            self._servers.pop(change.key, None)
            self._just_deleted[server.uid] = server
        else:
            self._servers[change.key] = server


def _with_reclaims_of_siblings(server: WatchedServer, index: Servers) -> WatchedServer:
    """Give the ScheduledMachine that has a server's machine the reclaims of its siblings too.

    A booking applies to all ScheduledMachines of a server, but only a running manager carries it into their status.
    """
    if not index or not server.status.has_objects:
        return server
    made_for, in_spec = server.status.machine_server, server.binding.server
    view = index.of(server.binding)
    if made_for is not None and (in_spec is None or made_for.endpoint != in_spec.endpoint):
        view = ServerView(server.binding, index, (made_for,))
    theirs = [reclaim for other in view.siblings for reclaim in other.own.reclaims]
    return replace(server, reclaims=(*server.reclaims, *theirs)) if theirs else server
