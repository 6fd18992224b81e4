"""The embedded cluster of a random day."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from contextvars import Context
from datetime import UTC, datetime
from typing import Final

from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.runtime.client import ByteStream, Limits, Request
from fivespot.runtime.objects import replace
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.cluster.transport import ServerTransport
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import RequestInfo

__all__ = ["RandomDayCluster"]

_START: Final = datetime(2026, 3, 2, 7, 50, tzinfo=UTC)
_CHILDREN: Final = ("/machines", "/simulatedbootstraps", "/simulatedmachines")
_WHOLE_DAY: Final = 86_400


class _ClusterApiTransport(ServerTransport):
    """Keeps faults from the simulated Cluster API's watches of kinds that fivespot does not write.

    Those watches then need no bookmarks and no restarts, which makes a day cheaper.
    """

    def __init__(self, scripted: Handler, direct: Handler) -> None:
        super().__init__(scripted, user_agent="cluster-api")
        self._direct = ServerTransport(direct, user_agent="cluster-api")

    async def stream(self, request: Request) -> ByteStream:
        # A streaming list ends with a bookmark.
        if request.path.endswith(_CHILDREN) or "sendInitialEvents" in request.query:
            return await super().stream(request)
        query = {**request.query, "allowWatchBookmarks": "false", "timeoutSeconds": str(_WHOLE_DAY)}
        limits = Limits(request.limits.connect, read=_WHOLE_DAY, total=None)
        return await self._direct.stream(replace(request, query=query, limits=limits))

    async def close(self) -> None:
        await self._direct.close()
        await super().close()


class RandomDayCluster(EmbeddedCluster):
    """A cluster that handles requests in separate tasks: a sent request arrives while its sender is paused.

    :ivar failed_patches: the time of the last failed patch of each Machine, by name.
    """

    def __init__(self, seed: int, *, separate: bool) -> None:
        super().__init__(seed=seed, start=_START)
        self._separate = separate
        self.failed_patches: dict[str, float] = {}

    @property
    def elapsed(self) -> float:
        """Seconds since the start by the server's clock, which stays correct when the managers' is stepped."""
        return (self.server.cluster.clock.now() - _START).total_seconds()

    def _transport(self, user_agent: str) -> ServerTransport:
        if user_agent == "cluster-api":
            return _ClusterApiTransport(self._scripted, self.server.handle)
        return super()._transport(user_agent)

    async def _scripted(self, request: ApiRequest) -> ApiResponse:
        work = super()._scripted(request)
        handled: Awaitable[ApiResponse] = work
        if self._separate:
            handled = asyncio.get_running_loop().create_task(work, context=Context())
        code = 0
        try:
            response = await handled
            code = response.status
        finally:
            seen = RequestInfo.of(request)
            if (seen.verb, seen.resource) == ("patch", MACHINES.plural) and not 200 <= code < 300:
                self.failed_patches[seen.name] = self.elapsed
        return response
