"""The constants for built-in resources, the kinds that the embedded server only stores, and embedded schemas."""

from __future__ import annotations

import json

import pytest
from kubernetes_asyncio.client import V1PodTemplateSpec

from fivespot.runtime import Discovery, Key, connect, merge_patch, resources
from fivespot.runtime.crd import structural_schema
from fivespot.runtime.models import Embedded, Model
from fivespot.runtime.objects import Patch

POD = {"containers": [{"name": "a", "image": "a"}, {"name": "b", "image": "b"}]}


@pytest.fixture
async def client(control_plane):
    async with await connect(kubeconfig=str(control_plane.admin_kubeconfig)) as connection:
        yield connection.client


async def test_every_constant_is_what_discovery_says(client) -> None:
    discovery = Discovery(client)
    for resource in (getattr(resources, name) for name in resources.__all__):
        assert await discovery.resource(resource.group_kind) == resource


async def test_a_stored_kind_has_a_status_a_generation_and_a_template_that_merges(client, namespace) -> None:
    labels, key = {"a": "b"}, Key(namespace, "a")
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": POD}}
    made = await client.apply(resources.DAEMON_SETS, key, {"spec": spec, "status": {"numberReady": 7}})
    assert (made.head.generation, made.decode()["status"].get("numberReady", 0)) == (1, 0)
    await client.patch(resources.DAEMON_SETS, key, merge_patch({"status": {"numberReady": 1}}), subresource="status")
    change = json.dumps({"spec": {"template": {"spec": {"containers": [{"name": "b", "image": "new"}]}}}}).encode()
    changed = await client.patch(resources.DAEMON_SETS, key, Patch("application/strategic-merge-patch+json", change))
    images = [each["image"] for each in changed.decode()["spec"]["template"]["spec"]["containers"]]
    assert (changed.head.generation, changed.decode()["status"]["numberReady"], images) == (2, 1, ["a", "new"])


class Pool(Model):
    template: Embedded[V1PodTemplateSpec]


@pytest.mark.long
@pytest.mark.usefixtures("newest_kubernetes")
async def test_an_embedded_template_has_the_types_that_the_server_gives_its_own(client) -> None:
    """The models of kubernetes-asyncio have fields that older servers lack."""
    schemas = json.loads(await client.raw("GET", "/openapi/v3/apis/apps/v1"))["components"]["schemas"]
    [deployment] = (schema for name, schema in schemas.items() if name.endswith(".Deployment"))
    compared = []

    def resolved(node):
        reference = node.get("allOf", [node])[0].get("$ref")
        return schemas[reference.rpartition("/")[2]] if reference else node

    def compare(ours, theirs, path) -> None:
        theirs = resolved(theirs)
        compared.append(path)
        # Quantities and IntOrString have no single type.
        assert ours.get("type") == theirs.get("type"), path
        # The embedded server does not publish the formats.
        assert ours.get("type") != "integer" or theirs.get("format") in {None, ours["format"]}, path
        assert ("pattern" in ours) == (
            "type" not in theirs and "quantity" in theirs.get("description", "")[:12].lower()
        ), path
        assert set(ours.get("required", ())) >= set(theirs.get("required", ())), path
        for name, member in ours.get("properties", {}).items():
            compare(member, theirs["properties"][name], f"{path}.{name}")
        for part in ("items", "additionalProperties"):
            if part in ours:
                compare(ours[part], theirs[part], f"{path}[]")

    theirs = resolved(deployment["properties"]["spec"])["properties"]["template"]
    compare(structural_schema(Pool)["properties"]["template"], theirs, "")
    assert len(compared) > 1000
