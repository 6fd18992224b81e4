"""The tests' client on the embedded API server, without a socket."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Iterable
from typing import Any

from controlplane import Api
from fivespot.apiserver import ApiRequest, ApiResponse, ApiServer
from fivespot.apiserver.protocol.messages import parse_query

Json = dict[str, Any]
Answering = Coroutine[Any, Any, ApiResponse]


class MemoryApi(Api):
    """Its calls return at once also inside the server's loop, because the server answers without waiting.

    :param run: runs the server's loop, for calls from outside it.
    """

    def __init__(
        self, server: ApiServer, run: Callable[[Answering], ApiResponse] | None, *, user_agent: str = "fivespot-tests"
    ) -> None:
        super().__init__("https://in-process", ca_file=None, token="", user_agent=user_agent)
        self._server, self._run = server, run

    def create_many(self, bodies: Iterable[Json], *, workers: int = 8) -> list[Json]:
        return [self.create(body) for body in bodies]

    def _exchange(self, method: str, target: str, payload: bytes | None, headers: Any) -> tuple[int, bytes]:
        path, _, query = target.partition("?")
        asked = {name.lower(): value for name, value in headers.items()}
        answering = self._server.handle(ApiRequest(method, path, parse_query(query), asked, payload or b""))
        answer = _at_once(answering) if self._run is None or _inside_a_loop() else self._run(answering)
        assert isinstance(answer.body, bytes)
        return answer.status, answer.body


def _inside_a_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def _at_once(answering: Answering) -> ApiResponse:
    try:
        answering.send(None)
    except StopIteration as end:
        return end.value
    answering.close()
    raise RuntimeError("the server waits, as for a webhook; send this request with `await rig.client...`")
