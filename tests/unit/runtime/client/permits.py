"""A permit for writes, and a server that records those that arrive."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import datetime

from fivespot.runtime.client import HttpTransport, Limits, Request
from fivespot.runtime.client.auth import Access, Credentials
from fivespot.runtime.clock import InlineOffload
from fivespot.runtime.errors import NotLeaderError
from support.faulty_servers import Exchange, ManualClock, WireServer

LIMITS = Limits(connect=5, read=5, total=10)


class Permit:
    """Valid for a number of checks, or until it is ended."""

    def __init__(self, checks: float = float("inf")) -> None:
        self.left = checks
        self.checked = 0
        self._callbacks: list[Callable[[], None]] = []

    def check(self) -> None:
        self.checked += 1
        self.left -= 1
        if self.left < 0:
            raise NotLeaderError("the permit has ended")

    def add_end_callback(self, callback: Callable[[], None]) -> None:
        self._callbacks.append(callback)

    def end(self) -> None:
        self.left = 0
        for callback in self._callbacks:
            callback()


@asynccontextmanager
async def transport_to(url: str) -> AsyncIterator[HttpTransport]:
    async def load(now: datetime) -> Access:
        return Access(url)

    credentials = Credentials(load, clock=ManualClock(), offload=InlineOffload())
    transport = HttpTransport(credentials, user_agent="tests")
    try:
        yield transport
    finally:
        await transport.close()


async def ok(exchange: Exchange) -> None:
    await exchange.answer(200, b"{}")


def write(permit: Permit | None, body: bytes = b"{}") -> Request:
    return Request("POST", "/api/v1/pods", LIMITS, body=body, permit=permit)


async def served(wire: WireServer) -> int:
    """The requests that arrived whole, once everything that was sent has arrived."""
    await asyncio.sleep(0.05)
    return len(wire.seen)
