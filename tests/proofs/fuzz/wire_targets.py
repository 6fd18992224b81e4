"""Targets that read from the network: HTTP, watches, lists and failures."""

from __future__ import annotations

import asyncio
import json
import math
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, Final

from fivespot.controllers.redact import conceal
from fivespot.runtime.client import Limits
from fivespot.runtime.client.http1 import Http1Connection, ReceiveBuffer
from fivespot.runtime.client.lines import LineStream
from fivespot.runtime.client.responses import (
    decode_object,
    decode_page,
    failure,
    is_removed,
    parse_retry_after,
    warning_texts,
)
from fivespot.runtime.client.watch import Watch, WatchEnd, WatchEnded
from fivespot.runtime.errors import ProtocolError, TransportError
from fivespot.runtime.objects import FULL

NOW: Final = datetime(2027, 3, 1, 8, tzinfo=UTC)
_BUFFER: Final = ReceiveBuffer()


async def watch_lines(data: bytes) -> bool:
    """An event carries the object that Python's own JSON parser finds in the line."""
    stream: Any = _Stream(data + b"\n")
    try:
        event = await Watch(stream, "watch").next()
    except WatchEnded as ended:
        return ended.reason is not WatchEnd.GARBAGE
    if isinstance(expected := reference_json(data), dict):
        assert (event.type, reference_json(event.object)) == (expected["type"], expected["object"]), "another object"
    with suppress(ProtocolError):
        event.head()
        FULL.project(event.object, event.meta)
    return True


def lists(data: bytes) -> bool:
    """A page has the items that Python's own JSON parser finds."""
    try:
        page = decode_page(data, "list")
    except ProtocolError:
        return False
    if isinstance(expected := reference_json(data), dict):
        assert [reference_json(bytes(item)) for item in page.items] == (expected.get("items") or []), "other items"
    for item in page.items:
        with suppress(ProtocolError):
            is_removed(decode_object(FULL.project(item), "get"))
    return True


def status(data: bytes) -> bool:
    """Every body of a failure becomes an error of one short line."""
    error = failure(422, {}, data, "create", NOW)
    for text in (str(error), str(conceal(error, {"spec": {"size": "large"}}))):
        assert "\n" not in text, "several lines"
        assert len(text) < 4000, "a message without bound"
    return True


def headers(data: bytes) -> bool:
    """Retry-After gives a finite wait, and a Warning a text that can be logged."""
    text = data.decode("utf-8", "surrogateescape")
    wait, warnings = parse_retry_after(text, NOW), warning_texts(text)
    assert wait is None or 0 <= wait < math.inf, "no finite wait"
    return wait is not None or bool(warnings)


async def http_responses(data: bytes) -> bool:
    """A response is the same however the network divides it."""
    whole = await _response(data, len(_BUFFER.view))
    small_packet = min(1 + len(data) // 200, len(_BUFFER.view))
    assert whole == await _response(data, small_packet), "depends on the size of packets"
    return whole is not None


def reference_json(data: bytes) -> Any:
    """Decode JSON with the standard library; None where that fails or a name occurs twice."""

    def unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        if len(dict(pairs)) < len(pairs):
            raise ValueError("a name occurs twice")
        return dict(pairs)

    try:
        return json.loads(data.decode(), parse_constant=str, object_pairs_hook=unique)
    except (ValueError, RecursionError):
        return None


async def _response(data: bytes, packet: int) -> tuple[int, dict[str, str], bytes] | None:
    socket = _Socket()
    connection = Http1Connection("server", _BUFFER, lambda _: None, asyncio.get_running_loop().time)
    connection.connection_made(socket)
    connection.send(b"GET / HTTP/1.1\r\n\r\n", None, Limits(connect=600, read=600, total=None), head_only=False)
    reading = asyncio.create_task(connection.read_response())
    for start in range(0, len(data), packet):
        await asyncio.sleep(0)
        if socket.closed:
            break
        block = data[start : start + packet]
        _BUFFER.view[: len(block)] = block
        connection.buffer_updated(len(block))
    if not socket.closed:
        connection.eof_received()
    connection.connection_lost(None)
    await asyncio.sleep(0)
    assert reading.done(), "still waits on a closed connection"
    try:
        return reading.result()
    except TransportError:
        return None


class _Stream(LineStream):
    def __init__(self, data: bytes) -> None:
        super().__init__("server", has_length=False, longest=len(data))
        self._blocks = (data[start : start + 100] for start in range(0, len(data), 100))

    async def _read(self) -> bytes:
        return next(self._blocks, b"")

    async def close(self) -> None:
        pass


class _Socket(asyncio.Transport):
    sent = b""
    closed = False

    def write(self, data: Any) -> None:
        self.sent += data

    def close(self) -> None:
        self.closed = True

    abort = close

    def is_closing(self) -> bool:
        return self.closed

    def get_write_buffer_size(self) -> int:
        return 0

    def pause_reading(self) -> None:
        pass

    resume_reading = pause_reading
