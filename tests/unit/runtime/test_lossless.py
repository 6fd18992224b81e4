"""Fields that a model does not declare survive each way of reading, changing and writing."""

from __future__ import annotations

import json

import pytest
from pydantic import BaseModel

from fivespot.runtime import Key, Resource, merge_patch
from fivespot.runtime.crd import CrdVersion, crd, structural_schema
from fivespot.runtime.models import CustomResource, Model, Status
from fivespot.runtime.objects.models import encode_json
from fivespot.runtime.operator import controller_for
from fivespot.runtime.resources import CONFIG_MAPS
from fivespot.runtime.webhooks import Webhooks

NOTES = Resource("example.com", "v1", "notes", "Note")
A = Key("default", "a")


class Spec(Model):
    text: str


class NoteStatus(Status):
    length: int | None = None


class Note(CustomResource):
    spec: Spec
    status: NoteStatus = NoteStatus()


class NewerSpec(Spec):
    font_size: int


class NewerStatus(NoteStatus):
    readers: int | None = None


class NewerNote(CustomResource):
    spec: NewerSpec
    status: NewerStatus = NewerStatus()


@pytest.fixture
async def cluster(fivespot_cluster):
    versions = [CrdVersion("v1", NewerNote)]
    await fivespot_cluster.install(crd(group=NOTES.group, kind="Note", plural="notes", versions=versions))
    await fivespot_cluster.client.apply(NOTES, A, {"spec": {"text": "one", "fontSize": 9}})
    return fivespot_cluster


async def test_what_is_read_changed_and_replaced_keeps_them(cluster) -> None:
    note = (await cluster.client.get(NOTES, A)).read(Note)
    note.spec.text = "two"
    assert (await cluster.client.replace(NOTES, note)).decode()["spec"] == {"text": "two", "fontSize": 9}


def test_the_server_keeps_unknown_fields_only_for_a_model_that_asks_for_it() -> None:
    class Open(Spec, extra="allow"):
        pass

    kept = [structural_schema(model).get("x-kubernetes-preserve-unknown-fields") for model in (Spec, Open)]
    assert kept == [None, True]


async def test_the_returned_status_leaves_them_alone(cluster) -> None:
    async def reconcile(note, context):
        return NoteStatus()

    async def status():
        found = (await cluster.client.get(NOTES, A)).decode()["status"]
        return "observedGeneration" in found and found

    await cluster.client.patch(NOTES, A, merge_patch({"status": {"readers": 2, "length": 1}}), subresource="status")
    async with cluster.manager(controller_for(NOTES, Note, reconcile), strict=True):
        await cluster.until(status)
    assert (await status()).keys() == {"readers", "conditions", "observedGeneration"}


async def test_a_child_that_was_read_can_be_applied(cluster) -> None:
    async def reconcile(note, context):
        if not context.owned(CONFIG_MAPS):
            await context.create(CONFIG_MAPS, {"data": {"a": "b"}})
        child = (await context.client.get(CONFIG_MAPS, A)).read(CustomResource)
        child.metadata.labels["read"] = "yes"
        applied.append((await context.apply(CONFIG_MAPS, child)).decode())

    applied = []
    async with cluster.manager(controller_for(NOTES, Note, reconcile, owns=[CONFIG_MAPS]), strict=True):
        await cluster.until(lambda: applied)
    assert (applied[0]["data"], len(applied[0]["metadata"]["ownerReferences"])) == ({"a": "b"}, 1)


@pytest.mark.parametrize("base", [Model, BaseModel])
async def test_a_conversion_carries_them_over(base) -> None:
    class Part(base):
        name: str

    class Old(base):
        text: str
        parts: list[Part]

    class Root(base):
        spec: Old

    webhooks = Webhooks("notes.example.com")

    @webhooks.convert(NOTES, Root, to="v2")
    def upgrade(note):
        return {"spec": {"body": note.spec.text, "parts": [{"name": part.name} for part in note.spec.parts[::-1]]}}

    parts = [{"name": "a", "size": 1}, {"name": "b", "size": 2}]
    spec = {"text": "one", "fontSize": 9, "parts": parts}
    obj = {"apiVersion": NOTES.api_version, "kind": "Note", "metadata": {}, "spec": spec, "status": {"readers": 2}}
    review = {"request": {"uid": "1", "desiredAPIVersion": "example.com/v2", "objects": [obj]}}
    [made] = json.loads(await webhooks.review("/convert", encode_json(review)))["response"]["convertedObjects"]
    assert (made["spec"], made.get("status")) == ({"body": "one", "fontSize": 9, "parts": parts[::-1]}, {"readers": 2})
