"""The connection of one command, and the lookups that most commands need."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from typing import Final

from fivespot.runtime import (
    ApiError,
    ConfigError,
    Connection,
    Discovery,
    GroupKind,
    Key,
    NotFoundError,
    Object,
    Resource,
)
from fivespot.runtime.errors import KindNotServedError, NotServedError
from fivespot.schedule import Zone
from fivespot.views.concurrency import map_concurrently
from fivespot.views.leaders import Leaders, lapsed, read_leases
from fivespot.views.leftover_nodes import LeftoverNodes, read_leftover_nodes
from fivespot.views.wording import natural

from .kinds import INSTALL, SCHEDULED_MACHINE, DiscoveredKind, schedule_kinds
from .server_time import server_now
from .snapshot_client import SnapshotClient

NOT_INSTALLED: Final = f"the server does not serve ScheduledMachines: {INSTALL}"
_NAMESPACES: Final = Resource("", "v1", "namespaces", "Namespace", namespaced=False)


class Session:
    """A connection, and what has been read through it.

    :param namespace_flag: the value of ``--namespace``.
    :param zone: the value of ``--timezone``; :mod:`.zones` has the rule for when there is none.
    :ivar client: sends every request.
    :ivar snapshot: repeats its answers until :meth:`refresh`.
    :ivar namespace: from ``--namespace``, else from the kubeconfig's context.
    """

    def __init__(self, connection: Connection, namespace_flag: str | None = None, zone: Zone | None = None) -> None:
        self.zone = zone
        self.connection = connection
        self.client = connection.client
        self.namespace_flag = namespace_flag
        self.namespace = namespace_flag or connection.namespace
        self.refresh()

    def refresh(self) -> None:
        """Forget what has been read."""
        self.snapshot = SnapshotClient(self.connection)
        self.discovery = Discovery(self.snapshot)

    async def now(self) -> datetime:
        """Read the API server's clock, to the second."""
        return await server_now(self.connection)

    async def leaders(self, now: datetime) -> Leaders:
        """Find out whether the manager or Cluster API has stopped, as far as the user may read their Leases."""
        return lapsed(await read_leases(self.snapshot), now)

    async def leftover_nodes(self, namespace: str | None) -> LeftoverNodes:
        """Find the Nodes that joins have left, as far as the user may list Nodes."""
        return await read_leftover_nodes(self.snapshot, namespace)

    async def schedule_kinds(self) -> list[DiscoveredKind]:
        return await schedule_kinds(self.snapshot)

    async def resource(self, kind: GroupKind) -> Resource | None:
        """Look up the resource of a kind; None if it is not served."""
        try:
            return await self.discovery.resource(kind)
        except KindNotServedError:
            return None

    async def find(self, kind: GroupKind, key: Key, *, metadata_only: bool = False) -> Object | None:
        """Read an object; None if it or its kind does not exist."""
        resource = await self.resource(kind)
        if resource is None or not key.name:
            return None
        try:
            return await self.snapshot.get(resource, key, metadata_only=metadata_only)
        except NotFoundError:
            return None

    async def objects(self, resource: Resource, namespace: str | None, *, metadata_only: bool = False) -> list[Object]:
        """List the objects of a namespace, or (None) of all, in the order in which they are shown."""
        listed = await self.snapshot.list(resource, namespace, metadata_only=metadata_only)
        return sorted(listed, key=lambda obj: natural(obj.key))

    async def machines(self, namespace: str | None) -> list[Object]:
        """List the ScheduledMachines of a namespace, or (None) of all, sorted.

        :raises ConfigError: their CRD is not installed.
        """
        try:
            return await self.objects(SCHEDULED_MACHINE.resource, namespace)
        except NotServedError as error:
            raise ConfigError(NOT_INSTALLED) from error

    # Names for suggestions and completion: what cannot be listed is left out.

    async def names(self, resource: Resource, namespace: str | None) -> list[str]:
        try:
            return [obj.head.name for obj in await self.objects(resource, namespace, metadata_only=True)]
        except ApiError:
            return []

    async def namespace_names(self) -> list[str]:
        return await self.names(_NAMESPACES, None)

    async def machine_names(self, namespace: str) -> list[str]:
        return await self.names(SCHEDULED_MACHINE.resource, namespace)

    async def schedule_names(self, namespace: str) -> list[str]:
        """List schedules as ``KIND/NAME``."""
        return await self.names_with_kind(await self.schedule_kinds(), namespace)

    async def names_with_kind(self, kinds: Collection[DiscoveredKind], namespace: str) -> list[str]:
        """List the objects of several kinds as ``KIND/NAME``."""
        found = await map_concurrently(lambda kind: self.names(kind.resource, namespace), kinds)
        return [f"{kind.names[0]}/{name}" for kind, names in zip(kinds, found, strict=True) for name in names]
