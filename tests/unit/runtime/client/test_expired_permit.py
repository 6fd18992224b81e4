"""A permit that expires without notice, as in a frozen process, stops a write on either transport."""

from __future__ import annotations

import asyncio
import socket
from contextlib import AsyncExitStack, suppress
from itertools import count

import pytest

from fivespot.runtime.client import Request
from fivespot.runtime.errors import NotLeaderError
from unit.runtime.client.connections import OK, Tokens
from unit.runtime.client.permits import LIMITS, Permit
from unit.runtime.client.transports import TRANSPORTS


class Listener(AsyncExitStack):
    """A server that is read without the event loop, so that a test sees what has been sent at this very moment."""

    def __init__(self) -> None:
        super().__init__()
        self._socket = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self._socket.setblocking(False)
        self._peer: socket.socket | None = None
        self.url = f"http://127.0.0.1:{self._socket.getsockname()[1]}"

    def answer(self) -> bool:
        """Answer a request if one has arrived."""
        with suppress(BlockingIOError, ConnectionResetError):
            self._peer = self._peer or self.enter_context(self._socket.accept()[0])
            if self._peer.recv(1 << 16, socket.MSG_DONTWAIT):
                self._peer.sendall(OK + b"Content-Length: 0\r\n\r\n")
                return True
        return False

    async def answers_during(self, request: asyncio.Task) -> int:
        """Serve until a request has ended, and return the number of answers."""
        answers = 0
        while not request.done():
            await asyncio.sleep(0)
            answers += self.answer()
        return answers


@pytest.mark.contract("B5.5")
@pytest.mark.parametrize("client", TRANSPORTS)
@pytest.mark.parametrize("reused", [False, True], ids=["new connection", "reused connection"])
@pytest.mark.parametrize(("method", "body"), [("POST", b"{}"), ("DELETE", b"{}"), ("DELETE", None)])
async def test_nothing_is_sent_once_the_permit_has_expired(client: str, reused: bool, method: str, body) -> None:
    """The permit expires one iteration of the loop later each time, until the write has been sent before that."""
    for iterations in count():
        async with Listener() as server:
            transport = TRANSPORTS[client](Tokens(server.url, ""))
            server.push_async_callback(transport.close)
            permit = Permit()
            request = Request(method, "/x", LIMITS, body=body, permit=permit)
            if reused:
                assert await server.answers_during(asyncio.create_task(transport.request(request))) == 1
            writing = asyncio.create_task(transport.request(request))
            for _ in range(iterations):
                await asyncio.sleep(0)
            permit.left = 0
            if server.answer():
                assert (await writing).status == 200
                break
            assert await server.answers_during(writing) == 0, iterations
            with pytest.raises(NotLeaderError):
                await writing
    assert iterations > 0
