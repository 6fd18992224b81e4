"""The requests of kubernetes_asyncio's generated APIs on a transport of ours."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from kubernetes_asyncio.client import ApiException

from fivespot.runtime.client import Limits, Response
from fivespot.runtime.client.generated_api import TransportApiClient
from fivespot.runtime.errors import DeadlineError
from unit.runtime.cache.fakes import Stream

REQUEST, WATCH = Limits(1, 2, 3, 400), Limits(1, 90, None)
WATCHING: dict[str, Any] = {"query_params": [("watch", True)], "_preload_content": False}


@pytest.fixture
def transport() -> Mock:
    return Mock(request=AsyncMock(return_value=Response(200, {}, b"{}")), stream=AsyncMock())


@pytest.fixture
async def api(transport: Mock, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[TransportApiClient]:
    # The library loads the system's certificates for a session that is never used.
    monkeypatch.setattr("ssl.SSLContext.load_default_certs", Mock())
    made = TransportApiClient(transport, REQUEST, WATCH)
    yield made
    await made.close()


@pytest.mark.parametrize("status", [199, 300, 404])
async def test_a_refusal_is_raised_unless_the_raw_response_is_wanted(
    api: TransportApiClient, transport: Mock, status: int
) -> None:
    transport.request.return_value = Response(status, {"retry-after": "1"}, b"[1]")
    with pytest.raises(ApiException) as raised:
        await api.request("GET", "/x")
    assert (raised.value.status, raised.value.headers) == (status, {"Retry-After": "1"})
    raw = await api.request("GET", "/x", _preload_content=False)
    assert (raw.status, await raw.read(), await raw.text(), await raw.json()) == (status, b"[1]", "[1]", [1])


@pytest.mark.parametrize(
    ("given", "sent"),
    [
        ({}, {"body": None, "headers": {}, "query": {}, "limits": REQUEST}),
        ({"body": {"a": 1}}, {"body": b'{"a":1}', "headers": {"Content-Type": "application/json"}}),
        ({"body": b"a", "headers": {"Content-Type": "x/y"}}, {"body": b"a", "headers": {"Content-Type": "x/y"}}),
        ({"query_params": [("follow", False), ("watch", True)]}, {"query": {"follow": "False", "watch": "True"}}),
        ({"_request_timeout": 7}, {"limits": Limits(1, 7, 7, 400)}),
        ({"_request_timeout": (7, 8)}, {"limits": REQUEST}),
    ],
)
async def test_arguments_reach_the_transport(
    api: TransportApiClient, transport: Mock, given: dict[str, Any], sent: dict[str, Any]
) -> None:
    assert (await api.request("POST", "/x", **given)).data == b"{}"
    assert {name: getattr(transport.request.call_args.args[0], name) for name in sent} == sent


async def test_a_log_cannot_be_followed(api: TransportApiClient) -> None:
    with pytest.raises(ValueError, match="follow"):
        await api.request("GET", "/log", [("follow", True)])


async def test_a_watch_is_closed_after_its_release_or_refusal_or_with_the_client(
    api: TransportApiClient, transport: Mock
) -> None:
    transport.stream.side_effect = streams = [Stream(status, WATCH) for status in (200, 200, 403)]
    await api.request("GET", "/x", **WATCHING)
    (await api.request("GET", "/x", **WATCHING)).release()
    with pytest.raises(ApiException):
        await api.request("GET", "/x", **WATCHING)
    await api.request("GET", "/x")
    assert [stream.closed for stream in streams] == [False, True, True]
    await api.close()
    assert streams[0].closed
    transport.close.assert_not_called()


async def test_a_silent_watch_ends_with_the_error_that_the_library_retries(
    api: TransportApiClient, transport: Mock
) -> None:
    transport.stream.return_value = stream = Stream(200, WATCH)
    stream.send(b"line")
    stream.send(DeadlineError("silent"))
    watch = await api.request("GET", "/x", **WATCHING)
    assert transport.stream.call_args.args[0].limits == WATCH
    assert await watch.content.readline() == b"line"
    with pytest.raises(TimeoutError):
        await watch.content.readline()
