"""One HTTP/1.1 connection: TLS, flow control and time limits, for one request at a time.

TLS runs over memory buffers instead of through asyncio's own TLS transport. That transport keeps 256 KiB for every
connection, and it holds encrypted requests back in buffers of its own, so that it is unknown whether a cancelled
request has left the process. Here all connections of a loop share one receive buffer, and :meth:`abort` drops
whatever the kernel has not taken yet.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import ssl
from collections.abc import Callable
from functools import partial
from typing import Final, cast

from fivespot.runtime.errors import BrokenStreamError, ConnectError, DeadlineError, TransportError

from .batch_loop import request_load
from .response_parser import MalformedResponseError, ResponseParser
from .tls_layers import TlsLayers
from .transport import Limits

_RECEIVE_BYTES: Final = 64 * 1024
_PAUSE_BYTES: Final = 512 * 1024
"""Undelivered bytes of a streamed response at which the connection stops reading."""
_SLICE: Final = 32 * 1024
"""Bytes that pass through TLS at once. OpenSSL's memory buffers keep the largest size that they ever had."""


class ReceiveBuffer:
    """The buffer that all connections of an event loop receive into: each empties it before the next one reads."""

    __slots__ = ("view",)

    def __init__(self) -> None:
        self.view = memoryview(bytearray(_RECEIVE_BYTES))


class Http1Connection(asyncio.BufferedProtocol):
    """A connection to one server, or to the proxy in front of it.

    Not guaranteed: that a request which was cancelled or timed out has not reached the server. It has not if the
    kernel had taken none of it when the connection was aborted.

    :param server: the URL of the server, for errors.
    :ivar reusable: the response was read to its end, and both sides keep the connection open.
    :ivar has_responded: the head of a response has arrived at least once.
    :ivar response_time: seconds from the last request to the head of its response.
    """

    def __init__(
        self, server: str, buffer: ReceiveBuffer, on_lost: Callable[[Http1Connection], None], clock: Callable[[], float]
    ) -> None:
        self._server = server
        self._buffer = buffer.view
        self._on_lost = on_lost
        self._now = clock
        self._loop = asyncio.get_running_loop()
        self._tls = TlsLayers()
        self._transport: asyncio.Transport | None = None
        self._response = ResponseParser()
        self._closed = False
        self._handshake: asyncio.Future[None] | None = None
        self._failure: TransportError | None = None
        self._end_of_input = False
        self.lost = False
        self.has_responded = False
        self.idle_since = 0.0
        self.response_time = 0.0
        # The current request.
        self._active = False
        self._whole = False
        self._waiter: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._last_activity = self._sent = self._timer_due = 0.0
        self._read_limit = 0.0
        self._size_limit = 0
        self._ends_at = math.inf
        self._paused = False

    # The life of the connection ----------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # uvloop's transports do not derive from asyncio's.
        self._transport = cast(asyncio.Transport, transport)

    def connection_lost(self, error: Exception | None) -> None:
        self.lost = self._closed = True
        self._fail_exchange(_close_reason(error))
        self._transport = None
        # The error of a failed request keeps the connection in a cycle, which is collected rarely.
        self._tls = TlsLayers()
        self._response.close()
        self._on_lost(self)

    @property
    def reusable(self) -> bool:
        return not (self._closed or self._active or self._end_of_input) and self._transport is not None

    async def start_tls(self, context: ssl.SSLContext, server_name: str) -> None:
        """Encrypt what follows; a second call encrypts inside the first, as behind an HTTPS proxy.

        :raises ConnectError: the handshake failed.
        """
        try:
            self._tls.add(context, server_name)
        except (ValueError, TypeError) as error:
            raise ConnectError(f"cannot reach {self._server}: {server_name!r} is not a name for TLS") from error
        self._handshake = self._loop.create_future()
        try:
            self._continue_handshake()
            await self._handshake
        finally:
            self._handshake = None

    async def tunnel(self, head: bytes, *, read: float) -> int:
        """Ask a proxy for a tunnel (CONNECT, RFC 9110 9.3.6), and return the status of its response."""
        self.send(head, None, Limits(connect=read, read=read, total=None), head_only=True)
        status, _ = await self.read_head()
        self._active = False
        # A response to CONNECT has no body, which the parser cannot know.
        self._response.close()
        self._response = ResponseParser()
        return status

    def abort(self) -> None:
        """Drop the connection at once, with all that the kernel has not taken yet; safe to call again."""
        self._closed = True
        if self._transport is not None:
            self._transport.abort()

    def close(self) -> None:
        """Close an idle connection with a TLS close_notify, without waiting for the peer's."""
        if self._transport is None or self._closed:
            return
        self._closed = True
        if self._tls:
            self._tls.close()
            self._flush()
        if self._transport is not None:
            self._transport.close()

    # One exchange ------------------------------------------------------------------------------------------------

    def send(self, head: bytes, body: bytes | None, limits: Limits, *, head_only: bool) -> None:
        """Send a request. Followed by :meth:`read_response`, or by :meth:`read_head` and :meth:`read`.

        :param head_only: the response has no body (HEAD).
        """
        self._active, self._whole, self._failure = True, False, None
        self._response.expect(limits.size, head_only=head_only)
        self._last_activity = self._sent = self._now()
        self._read_limit, self._size_limit = limits.read, limits.size
        self._ends_at = math.inf if limits.total is None else self._sent + limits.total
        if self._closed or self._transport is None:
            self._fail_exchange("it was closed by the server")
            return
        self._arm()
        data, load = head + body if body else head, request_load()
        if load.interval:
            load.unsent.append(partial(self._write, data))
        else:
            self._write(data)

    def _write(self, data: bytes) -> None:
        if self._closed or self._transport is None:
            return
        if self._tls:
            data = b"".join([self._tls.encrypt(data[at : at + _SLICE]) for at in range(0, len(data), _SLICE)])
        self._transport.write(data)

    async def read_head(self) -> tuple[int, dict[str, str]]:
        """Wait for the head of the response: its status and headers, whose names are in lower case."""
        while not self.has_head:
            await self._progress()
        return self._response.status, self._response.headers

    async def head_arrives_within(self, seconds: float | None) -> bool:
        """Whether the head of the response arrives in time. The exchange goes on in any case."""
        if not self.has_head:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self.read_head()
        return self.has_head

    @property
    def has_head(self) -> bool:
        """Whether the head of the response has arrived."""
        return self._response.status != 0

    @property
    def silent_for(self) -> float:
        """Seconds since the request was sent or something of its response arrived."""
        return self._now() - self._last_activity

    @property
    def has_length(self) -> bool:
        """Whether the response announced its length."""
        return "content-length" in self._response.headers

    async def read_response(self) -> tuple[int, dict[str, str], bytes]:
        """Wait for the whole response."""
        self._whole, response = True, self._response
        if self._paused:
            self._resume()
        try:
            while not response.complete:
                await self._progress()
            if response.buffered > self._size_limit:
                raise self._too_long()
        except BaseException:
            # The error keeps the connection alive, and each retry would add another body.
            response.discard()
            raise
        self._finish()
        return response.status, response.headers, response.take()

    async def read(self) -> bytes:
        """Return the next bytes of the body; b"" at its end."""
        while not self._response.buffered:
            if self._response.complete:
                self._finish()
                return b""
            await self._progress()
        if self._paused:
            self._resume()
        return self._response.take()

    def _resume(self) -> None:
        self._paused = False
        # The pause does not count as the server's silence.
        self._last_activity = self._now()
        if self._transport is not None:
            self._transport.resume_reading()

    def _progress(self) -> asyncio.Future[None]:
        """Return a future that is done when more of the response has arrived, or raise the exchange's failure."""
        if self._failure is not None:
            raise self._failure
        self._waiter = self._loop.create_future()
        return self._waiter

    def _finish(self) -> None:
        if not self._active:
            return
        self._active, self.idle_since = False, self._last_activity
        if not self._response.keep_alive:
            self.close()

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def _fail(self, error: TransportError) -> None:
        """End the exchange, and the connection with it."""
        if self._handshake is not None and not self._handshake.done():
            self._handshake.set_exception(error)
        if self._active and not self._response.complete and self._failure is None:
            self._failure = error
            self._wake()
        self.abort()
        self._disarm()

    def _fail_exchange(self, reason: str) -> None:
        if self._handshake is not None and not self._handshake.done():
            self._handshake.set_exception(ConnectError(f"cannot reach {self._server}: {reason}"))
        if self._active and not self._response.complete and self._failure is None:
            self._failure = self._broken(reason)
            self._wake()
        self._disarm()

    # Limits ------------------------------------------------------------------------------------------------------

    def _arm(self) -> None:
        # A timer that fires too early is armed again, so one timer serves all requests of a busy connection.
        due = min(self._last_activity + self._read_limit, self._ends_at)
        if self._timer is None or due < self._timer_due:
            self._disarm()
            self._timer, self._timer_due = self._loop.call_at(due, self._on_timer), due

    def _disarm(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _on_timer(self) -> None:
        self._timer = None
        if not self._active or self._response.complete:
            return
        now = self._now()
        if now >= self._ends_at:
            self._expire()
        elif self._paused:
            # The reader is slow, not the server.
            self._last_activity = now
            self._arm()
        elif now >= self._last_activity + self._read_limit:
            self._expire()
        else:
            self._arm()

    def _expire(self) -> None:
        what = "the response came too slowly" if self.has_head else "no response within the limit"
        self._fail(DeadlineError(f"{self._server}: {what}"))

    # Bytes to and from the socket --------------------------------------------------------------------------------

    def _flush(self) -> None:
        """Hand to the kernel what TLS has encrypted."""
        data = self._tls.ciphertext()
        if data and self._transport is not None:
            self._transport.write(data)

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._last_activity = self._now()
        data = self._buffer[:nbytes]
        if not self._tls:
            self._feed(data)
            return
        for at in range(0, nbytes, _SLICE):
            if self._closed:
                return
            self._tls.receive(data[at : at + _SLICE])
            if self._handshake is not None and not self._handshake.done():
                self._continue_handshake()
            if self._handshake is None or self._handshake.done():
                self._decrypt()

    def eof_received(self) -> bool:
        self._end_of_input = True
        if self._tls and self._handshake is None:
            # A TLS stream that just stops may have been cut by somebody else.
            self._tls.receive_eof()
            self._decrypt()
        elif self._active:
            self._feed(None)
        return False

    def _continue_handshake(self) -> None:
        handshake = self._handshake
        assert handshake is not None
        try:
            complete = self._tls.do_handshake()
        except (ssl.SSLError, ValueError) as error:
            self._flush()
            failure = ConnectError(f"cannot reach {self._server}: {error}")
            failure.__cause__ = error
            self._fail(failure)
            return
        self._flush()
        if complete:
            handshake.set_result(None)

    def _decrypt(self) -> None:
        try:
            for data in self._tls.plaintext():
                if self._closed:
                    return
                self._feed(data)
        except ssl.SSLError as error:
            cut = isinstance(error, ssl.SSLEOFError)
            # A Python that is older than its OpenSSL has no name for some reasons, only a text with a source line.
            reason = error.reason or str(error).partition(" (_ssl.c")[0].removeprefix("[SSL] ")
            self._fail_exchange("the server closed the connection" if cut else reason)
            self.abort()
            return
        self._flush()
        if self._tls.ended:
            self._end_of_input = True
            if self._active:
                self._feed(None)
            if self._transport is not None:
                self._transport.close()

    def _feed(self, data: bytes | memoryview | None) -> None:
        """Parse received bytes; None is the orderly end of the input."""
        if not self._active:
            # Unsolicited data, such as the 408 with which a server closes an idle connection.
            self.abort()
            return
        response = self._response
        had_head = response.status
        try:
            if data is None:
                response.feed_eof()
            else:
                response.feed(data)
        except MalformedResponseError as error:
            self._fail(self._broken(str(error)))
        if response.status and not had_head:
            self.has_responded, self.response_time = True, self._last_activity - self._sent
        if response.complete:
            self._wake()
        elif not self._whole:
            if response.buffered > _PAUSE_BYTES and not (self._paused or self._closed) and self._transport is not None:
                self._paused = True
                self._transport.pause_reading()
            self._wake()
        elif response.buffered > self._size_limit:
            self._fail(self._too_long())

    def _too_long(self) -> TransportError:
        return self._broken(f"the response is longer than {self._size_limit} bytes")

    def _broken(self, reason: str) -> TransportError:
        if self.has_head:
            return BrokenStreamError(f"{self._server}: the connection ended in the middle of the response: {reason}")
        return TransportError(f"{self._server}: the connection ended before the response: {reason}")


def _close_reason(error: Exception | None) -> str:
    if error is None:
        return "the server closed the connection"
    if isinstance(error, OSError) and error.strerror:
        return error.strerror
    return str(error) or type(error).__name__
