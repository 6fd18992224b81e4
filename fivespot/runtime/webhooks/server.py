"""The HTTPS port of the webhooks."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import Final

import structlog
from aiohttp import web

from fivespot.runtime.errors import ConfigError
from fivespot.runtime.manager.endpoints import raise_descriptor_limit
from fivespot.runtime.manager.listener import REQUEST_BYTES, Listener
from fivespot.runtime.manager.serving_certificate import ServingCertificate
from fivespot.runtime.telemetry import Metrics

from .conversion import Conversions

_ADMISSION_BYTES: Final = 7 * 1024 * 1024
"""An object and its old state, each at the API server's limit of 3 MiB, and the rest of the review."""
_CONVERSION_BYTES: Final = 32 * 1024 * 1024
"""A review holds a whole page of a list."""
_CONNECTIONS: Final = 512
"""The API server opens one for each review in flight. Each takes 0.3 MiB, for the buffers of TLS."""
_RELOAD: Final = 5.0
"""Seconds between two looks at the files of the certificate."""

_log = structlog.get_logger(__name__)


async def serve(
    paths: Iterable[str],
    review: Callable[[str, bytes], Awaitable[bytes]],
    *,
    address: str,
    port: int,
    cert_dir: str,
    seconds: float,
    metrics: Metrics,
    listening: Callable[[int], None],
) -> None:
    """Serve until cancelled.

    :param seconds: for a peer to send the body of a request.
    :raises ConfigError: the certificate or the port cannot be used.
    """

    async def handle(request: web.Request) -> web.Response:
        limit = _CONVERSION_BYTES if request.path == Conversions.path else _ADMISSION_BYTES
        # Most reviews arrive together with their head, and need no timer.
        whole = request.content.is_eof() and request.content.total_bytes <= limit
        body = request.content.read_nowait() if whole else await _read(request, limit, seconds)
        try:
            answer = await review(request.path, body)
        except (ValueError, RecursionError):
            raise web.HTTPBadRequest(text="the body is not a review of version v1\n") from None
        sent = answer if len(answer) <= REQUEST_BYTES else _in_parts(answer)
        return web.Response(body=sent, content_type="application/json")

    certificate = ServingCertificate(cert_dir, flags=("webhooks", "cert_dir of the webhooks"), name="fivespot-webhooks")
    certificate.load()
    raise_descriptor_limit()
    async with Listener(
        [web.post(path, handle) for path in paths],
        what="webhook",
        tls=lambda: certificate.context,
        metrics=metrics,
        request_bytes=_CONVERSION_BYTES + REQUEST_BYTES,
        queue_after=_CONNECTIONS,
    ) as listener:
        try:
            port = listener.listen(address, port)
        except OSError as error:
            raise ConfigError(f"cannot listen on {address or '*'}:{port} for webhooks: {error.strerror}") from error
        _log.info("serving webhooks", address=address or "all addresses", port=port)
        listening(port)
        while True:
            await asyncio.sleep(_RELOAD)
            certificate.refresh()


async def _in_parts(answer: bytes) -> AsyncIterator[bytes]:
    """Keep a large answer out of the transport's buffer, where it would no longer count against the port's limit."""
    for start in range(0, len(answer), REQUEST_BYTES):
        yield answer[start : start + REQUEST_BYTES]


async def _read(request: web.Request, limit: int, seconds: float) -> bytes:
    body = bytearray()
    try:
        async with asyncio.timeout(seconds):
            while (request.content_length or len(body)) <= limit:
                block = await request.content.readany()
                if not block:
                    return bytes(body)
                body += block
    except TimeoutError:
        raise web.HTTPRequestTimeout from None
    raise web.HTTPRequestEntityTooLarge(limit, request.content_length or len(body))
