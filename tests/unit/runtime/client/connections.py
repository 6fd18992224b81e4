"""Connections and servers for the tests of the HTTP client."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import datetime

from fivespot.runtime.client import HttpTransport, Limits, Request
from fivespot.runtime.client.auth import Access, Credentials
from fivespot.runtime.clock import InlineOffload
from support.faulty_servers import ManualClock, Responder, serving

LIMITS = Limits(connect=5, read=5, total=10)
GET = Request("GET", "/x", LIMITS)


@asynccontextmanager
async def transport_to(url: str, *, compress: bool = False, **access: object) -> AsyncIterator[HttpTransport]:
    async def load(now: datetime) -> Access:
        return Access(url, **access)  # type: ignore[arg-type]

    credentials = Credentials(load, clock=ManualClock(), offload=InlineOffload())
    transport = HttpTransport(credentials, user_agent="tests", compress=compress)
    try:
        yield transport
    finally:
        await transport.close()


@asynccontextmanager
async def connected(respond: Responder, **options: object) -> AsyncIterator[HttpTransport]:
    async with serving(respond) as wire, transport_to(wire.url, **options) as transport:  # type: ignore[arg-type]
        yield transport


OK = b"HTTP/1.1 200 OK\r\n"


class Tokens:
    """A source of credentials: each load shows the next token, the last one for ever."""

    def __init__(self, server: str, *tokens: str) -> None:
        self._server = server
        self._tokens = list(tokens)
        self.loads = 0

    async def __call__(self, now: datetime) -> Access:
        self.loads += 1
        token = self._tokens.pop(0) if len(self._tokens) > 1 else self._tokens[0]
        return Access(self._server, authorization=token and f"Bearer {token}")
