"""Parses the responses on one HTTP/1.1 connection with llhttp: head, framing, gzip and size limits. No I/O."""

from __future__ import annotations

import zlib
from typing import Any, Final

import httptools

HEAD_LIMIT: Final = 1024 * 1024
"""Bytes of a response before its body, and after it: each unknown field of an object may add a Warning."""
_GZIP: Final = 16 + zlib.MAX_WBITS


class MalformedResponseError(Exception):
    """The bytes are not an HTTP response, or exceed a limit. The connection reports it as a TransportError."""


class ResponseParser:
    """The current response, as far as it has been fed. Interim responses (1xx) are skipped.

    :ivar status: 0 until the head is complete.
    :ivar headers: names are in lower case; repeated fields are joined by commas.
    :ivar buffered: bytes of the body that :meth:`take` would return.
    :ivar complete: the body has ended.
    :ivar keep_alive: the response is complete, and the connection can carry another request.
    """

    def __init__(self) -> None:
        self._llhttp: Any = httptools.HttpResponseParser(self)
        self._fields: list[tuple[str, str]] = []
        self.expect(0, head_only=False)

    def expect(self, size_limit: int, *, head_only: bool) -> None:
        """Prepare for the response to a request.

        :param size_limit: bytes to which a compressed body may expand before it is taken.
        :param head_only: the response has no body, whatever its head says (HEAD, CONNECT).
        """
        self.status = self.buffered = self._head_bytes = 0
        self.headers: dict[str, str] = {}
        self.complete = self.keep_alive = False
        self._size_limit = size_limit
        self._head_only = head_only
        self._blocks: list[bytes] = []
        self._inflate: Any = None

    def feed(self, data: bytes | memoryview) -> None:
        """Parse received bytes.

        :raises MalformedResponseError: the connection cannot be used any more.
        """
        self._head_bytes += len(data)
        try:
            self._llhttp.feed_data(data)
        except httptools.HttpParserUpgrade:
            raise MalformedResponseError("the server switches protocols") from None
        except httptools.HttpParserCallbackError as error:
            raise MalformedResponseError(str(error.__context__ or error)) from None
        except httptools.HttpParserError as error:
            raise MalformedResponseError(str(error)) from None
        if self._head_bytes > HEAD_LIMIT:
            part = "trailer" if self.status else "head"
            raise MalformedResponseError(f"the {part} of the response is longer than {HEAD_LIMIT} bytes")

    def feed_eof(self) -> None:
        """Note the orderly end of the connection, which ends a body that has no framing (RFC 9112 6.3).

        :raises MalformedResponseError: a compressed body is incomplete.
        """
        framed = "content-length" in self.headers or "chunked" in self.headers.get("transfer-encoding", "").lower()
        if self.status and not framed:
            self._end_body()

    def take(self) -> bytes:
        """Remove and return the body received so far."""
        body = b"".join(self._blocks)
        self.discard()
        return body

    def discard(self) -> None:
        """Drop the body received so far."""
        self._blocks.clear()
        self.buffered = 0

    def close(self) -> None:
        """Break the reference cycle with llhttp. The body can still be taken."""
        self._llhttp = None

    def _end_body(self) -> None:
        if self._inflate is not None and not self._inflate.eof:
            raise MalformedResponseError("the compressed response was cut")
        self.complete = True

    # Callbacks of llhttp

    def on_message_begin(self) -> None:
        if self.complete:
            raise MalformedResponseError("a second response to one request")
        self._fields.clear()

    def on_header(self, name: bytes, value: bytes) -> None:
        self._fields.append((name.lower().decode("latin-1"), value.decode("utf-8", "surrogateescape")))

    def on_headers_complete(self) -> None:
        status = self._llhttp.get_status_code()
        if status < 200:
            return
        self.status, self.headers, self._head_bytes = status, dict(self._fields), 0
        if len(self.headers) < len(self._fields):
            self.headers = _joined(self._fields)
        if self._head_only:
            self.complete = True
        elif self.headers.get("content-encoding", "").lower() in {"gzip", "x-gzip"} and status not in {204, 304}:
            self._inflate = zlib.decompressobj(_GZIP)

    def on_body(self, data: bytes) -> None:
        self._head_bytes = 0
        if self._inflate is None:
            self._add(data)
            return
        # A body may have many members (RFC 1952, 2.2): kube-apiserver ends one at each flush of a watch.
        while data:
            if self._inflate.eof:
                self._inflate = zlib.decompressobj(_GZIP)
            try:
                self._add(self._inflate.decompress(data, max(1, self._size_limit - self.buffered)))
            except zlib.error as error:
                raise MalformedResponseError(f"the response cannot be decompressed: {error}") from None
            if self.buffered > self._size_limit or (self._inflate.unconsumed_tail and not self._inflate.eof):
                raise MalformedResponseError(f"the response is longer than {self._size_limit} bytes")
            data = self._inflate.unused_data

    def _add(self, data: bytes) -> None:
        if data:
            self._blocks.append(data)
            self.buffered += len(data)

    def on_message_complete(self) -> None:
        if self.status:
            self._end_body()
            # llhttp forgets this between two messages.
            self.keep_alive = self._llhttp.should_keep_alive()


def _joined(fields: list[tuple[str, str]]) -> dict[str, str]:
    values: dict[str, list[str]] = {}
    for name, value in fields:
        values.setdefault(name, []).append(value)
    return {name: ", ".join(each) for name, each in values.items()}
