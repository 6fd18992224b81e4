"""Faults of watch events apply to whatever an object contains."""

from __future__ import annotations

import pytest

from fivespot.apiserver import ApiRequest, ApiResponse
from fivespot.testing.faults import Duplicate, Fault, NoBookmarks, Stale

DEEP = b'{"type":"ADDED","object":{"metadata":{"name":"a","uid":"u"},"x":%b%b}}\n' % (b"[" * 9000, b"]" * 9000)


class OneEvent:
    async def read(self) -> bytes:
        return DEEP

    def close(self) -> None:
        """Nothing to close."""


@pytest.mark.parametrize("fault", [Duplicate(), NoBookmarks(), Stale()], ids=repr)
async def test_a_deeply_nested_object_passes_a_faulty_watch(fault: Fault) -> None:
    async def watch(request: ApiRequest) -> ApiResponse:
        return ApiResponse(200, [], OneEvent())

    response = await fault.apply(ApiRequest.of("GET", "/api/v1/configmaps?watch=1"), watch)
    assert not isinstance(response.body, bytes)
    assert (await response.body.read()).startswith(DEEP)
