"""The discovery of kubernetes_asyncio's DynamicClient on ``api_client()``."""

from __future__ import annotations

import json
import tempfile

import pytest
from kubernetes_asyncio.dynamic import DynamicClient

from fivespot.apiserver import ApiResponse
from fivespot.runtime.crd import CrdVersion, crd
from fivespot.testing.cluster import EmbeddedCluster
from support.notes import NOTES, Note, with_note


@pytest.fixture(autouse=True)
def temporary_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))


async def plural_of_notes(api):
    dynamic = await DynamicClient(api)
    return (await dynamic.resources.get(api_version=NOTES.api_version, kind=NOTES.kind)).name


async def test_two_clusters_share_no_discovery_and_leave_no_file(tmp_path) -> None:
    async with EmbeddedCluster() as first, EmbeddedCluster() as second:
        await with_note(first)
        await second.install(crd(group=NOTES.group, kind="Note", plural="memos", versions=[CrdVersion("v1", Note)]))
        async with first.client.api_client() as one, second.client.api_client() as other:
            assert [await plural_of_notes(api) for api in (one, other, one)] == ["notes", "memos", "notes"]
    assert list(tmp_path.iterdir()) == []


async def test_discovery_skips_an_api_group_whose_server_is_down(fivespot_cluster) -> None:
    async def without_leases(request, handler):
        if request.path.startswith("/apis/coordination.k8s.io/"):
            return ApiResponse(503, [("content-type", "text/plain")], b"service unavailable\n")
        return await handler(request)

    cluster = await with_note(fivespot_cluster)
    cluster.server.middleware = without_leases
    async with cluster.client.api_client() as api:
        dynamic = await DynamicClient(api)
        assert (await dynamic.resources.get(kind="Note")).name == "notes"
        answer = await api.request("GET", "/apis/coordination.k8s.io/v1", _preload_content=False)
        with pytest.raises(json.JSONDecodeError, match="503"):
            await answer.json()
