"""Send queries to one endpoint, within limits of time and size."""

from __future__ import annotations

import asyncio
from typing import Final, Protocol
from urllib.parse import urlencode

import structlog

from fivespot import __version__
from fivespot.providers.settings import PrometheusEndpoint
from fivespot.runtime import Clock, Offload
from fivespot.runtime.client import Limits, Request
from fivespot.runtime.client.auth import Credentials
from fivespot.runtime.client.http import HttpTransport
from fivespot.runtime.clock import InlineOffload
from fivespot.runtime.errors import ConnectError, DeadlineError, ProtocolError, TransportError

from .credentials import load_access, trusts_system
from .query import LARGEST_RESPONSE, QUERY_FAILED, QUERY_SECONDS, Failure, Query, Reading, parameters, read_response

_SECONDS: Final = QUERY_SECONDS + 2
"""Longer than the server's limit, whose error says more than our own."""
_LIMITS: Final = Limits(connect=5, read=_SECONDS, total=_SECONDS)
_HEADERS: Final = {"Accept": "application/json", "Content-Type": "application/x-www-form-urlencoded"}

_log = structlog.get_logger("fivespot.provider")


class QueryClient(Protocol):
    """Answers queries."""

    async def query(self, query: Query, /) -> Reading: ...

    async def close(self) -> None: ...


class PrometheusClient:
    """A client of Prometheus' HTTP API. It follows no redirect, and takes up credentials whose files change."""

    def __init__(self, endpoint: PrometheusEndpoint, clock: Clock, offload: Offload) -> None:
        self._clock = clock
        if not trusts_system(endpoint):
            # The few files of a Secret are in memory (tmpfs), so reading them needs no thread.
            offload = InlineOffload()
        credentials = Credentials(lambda _: offload.run(load_access, endpoint), clock=clock, offload=offload)
        self._transport = HttpTransport(credentials, user_agent=f"fivespot/{__version__}")
        self._headers = {**_HEADERS, **dict(endpoint.headers)}
        # In the URL, where proxies that enforce a tenant look for them.
        self._path = f"/api/v1/query?{urlencode(endpoint.parameters)}".removesuffix("?")
        self._logged = ""

    async def query(self, query: Query, /) -> Reading:
        """Return the current value, or the reason why there is none."""
        form = urlencode(parameters(query), errors="replace").encode()
        request = Request("POST", self._path, _LIMITS, headers=self._headers, body=form, description="query")
        try:
            async with asyncio.timeout(_SECONDS):
                try:
                    status, body = await self._exchange(request)
                except (ConnectError, DeadlineError):
                    raise
                except TransportError:
                    # The server may have closed an idle connection, and a query is safe to repeat.
                    status, body = await self._exchange(request)
        except (TimeoutError, DeadlineError):
            return Failure(QUERY_FAILED, f"endpoint {query.endpoint} did not answer in time")
        except (TransportError, ProtocolError) as error:
            # The error names addresses and files, which are for the administrator.
            if str(error) != self._logged:
                self._logged = str(error)
                _log.warning("a Prometheus endpoint cannot be reached", endpoint=query.endpoint, error=str(error))
            return Failure(QUERY_FAILED, f"endpoint {query.endpoint} cannot be reached; the manager's log says why")
        self._logged = ""
        return read_response(query, status, body, self._clock.now())

    async def close(self) -> None:
        """Close all connections."""
        await self._transport.close()

    async def _exchange(self, request: Request) -> tuple[int, bytes]:
        stream = await self._transport.stream(request)
        try:
            return stream.status, await stream.read_rest(LARGEST_RESPONSE + 1)
        finally:
            await stream.close()
