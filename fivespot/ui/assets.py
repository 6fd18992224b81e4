"""The static files of the page, and the headers that confine it."""

from __future__ import annotations

import zlib
from importlib.resources import files
from typing import Final

from aiohttp import web

HEADERS: Final = {
    # With Trusted Types required and no policy allowed, the browser refuses to parse any string as markup.
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
        "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
    ),
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "no-referrer",
    # nginx would otherwise hold the stream back.
    "X-Accel-Buffering": "no",
}
GZIP_HEADERS: Final = {**HEADERS, "Content-Encoding": "gzip"}

_TYPES: Final = {"html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}
_GZIP: Final = 31


def accepts_gzip(request: web.Request) -> bool:
    """Whether the response to a request may be compressed."""
    return "gzip" in request.headers.get("accept-encoding", "").replace(" ", "").split(",")


class Assets:
    """The files, compressed in memory. No request reaches the file system."""

    def __init__(self) -> None:
        self._files = {
            f"/{file.name}": (_TYPES[suffix], zlib.compress(file.read_bytes(), wbits=_GZIP))
            for file in files("fivespot.ui").joinpath("static").iterdir()
            if (suffix := file.name.rpartition(".")[2]) in _TYPES
        }
        self._files["/"] = self._files.pop("/index.html")

    async def respond(self, request: web.Request) -> web.Response:
        """Return the file that a request names, or 404."""
        if request.path not in self._files:
            return web.Response(status=404, text="not found\n", headers=HEADERS)
        content_type, body = self._files[request.path]
        if accepts_gzip(request):
            return web.Response(body=body, content_type=content_type, charset="utf-8", headers=GZIP_HEADERS)
        return web.Response(
            body=zlib.decompress(body, _GZIP), content_type=content_type, charset="utf-8", headers=HEADERS
        )
