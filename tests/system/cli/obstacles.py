"""What goes wrong around the command line: requests without an answer, and a schedule without a controller."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from fivespot.runtime import Resource
from fivespot.runtime.client import Request, Response
from fivespot.runtime.errors import DeadlineError
from fivespot.testing.cluster.transport import ServerTransport
from support.fleet import SWITCHES

THIRD_PARTY = Resource(SWITCHES.group, "v1alpha1", "tides", "Tide")
"""A kind of schedule without a controller, whose status may hold anything."""


@contextmanager
def unanswered(method: str, path_end: str) -> Iterator[None]:
    """Let some requests of the command line time out."""
    send = ServerTransport.request

    async def request(transport: ServerTransport, request: Request) -> Response:
        if transport._user_agent == "cli" and request.method == method and request.path.endswith(path_end):
            raise DeadlineError("no answer within the limit")
        return await send(transport, request)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ServerTransport, "request", request)
        yield
