"""``context.list`` reads the namespace that it is told, and wakes only the owners whose list a change concerns."""

from __future__ import annotations

import asyncio
from collections import Counter

import pytest

from fivespot.operator import CONFIG_MAPS, NAMESPACES, Key, controller_for, merge_patch
from fivespot.runtime.manager import ControllerSettings
from support.notes import DEFINITION, NOTES, A, Note, NoteStatus, ready, status_in, with_note


async def put(cluster, key, **labels):
    await cluster.client.apply(CONFIG_MAPS, key, {"metadata": {"labels": labels}})
    await asyncio.sleep(2)


@pytest.fixture
async def cluster(fivespot_cluster):
    """Has a labelled ConfigMap in the namespace of the note, and one in another."""
    for namespace in ("default", await fivespot_cluster.namespace("other")):
        await put(fivespot_cluster, Key(namespace, "users"), part="yes")
    return await with_note(fivespot_cluster)


def counting(*namespace, **options):
    def reconcile(note, context):
        return NoteStatus(text_length=len(context.list(CONFIG_MAPS, *namespace, **options)))

    return controller_for(NOTES, Note, reconcile, reads=[CONFIG_MAPS])


@pytest.mark.parametrize("labels", [None, {"part": "yes"}])
async def test_a_namespaced_owner_has_to_name_a_namespace(cluster, labels) -> None:
    async with cluster.manager(counting(labels=labels)):
        state, _, message = ready(await status_in(cluster, 2))
    assert (state, "context.key.namespace" in message) == ("False", True)
    for namespace, count in (("default", 1), ("", 2)):
        async with cluster.manager(counting(namespace, labels=labels), strict=True):
            assert (await status_in(cluster, 2))["textLength"] == count


async def test_no_namespace_is_needed_where_owner_or_kind_has_none(cluster) -> None:
    found = {}

    def listing(resource, labels):
        return lambda _, context: found.update({resource: len(context.list(resource, labels=labels))})

    of_cluster = controller_for(NAMESPACES, dict, listing(CONFIG_MAPS, {"part": "yes"}), reads=[CONFIG_MAPS])
    named = {"kubernetes.io/metadata.name": "default"}
    of_note = controller_for(NOTES, Note, listing(NAMESPACES, named), reads=[NAMESPACES])
    async with cluster.manager(of_cluster, of_note, strict=True):
        await asyncio.sleep(2)
    assert found == {CONFIG_MAPS: 2, NAMESPACES: 1}


@pytest.mark.parametrize("populated", [True, False], ids=["each owner has an object", "the first object"])
@pytest.mark.parametrize(
    "labels_of",
    [
        lambda number: {"app": "cache", "instance": str(number)},
        lambda number: {"a-instance": str(number), "tier": "cache"},
        lambda number: {"row": str(number // 3), "column": str(number % 3)},
    ],
    ids=["common label first", "common label last", "no label of its own"],
)
async def test_a_change_costs_one_run_however_many_owners_share_a_label(fivespot_cluster, labels_of, populated) -> None:
    cluster, runs, seen = fivespot_cluster, Counter(), {}

    def reconcile(note, context):
        runs[context.key] += 1
        found = context.list(CONFIG_MAPS, context.key.namespace, labels=labels_of(int(context.key.name)))
        seen[context.key] = [each.key.name for each in found if each.key.name == "new"]

    async def woken_by(change):
        runs.clear()
        await change
        await asyncio.sleep(2)
        return {key: (count, seen[key]) for key, count in runs.items()}

    await cluster.install(DEFINITION)
    for namespace in ("default", await cluster.namespace("other")):
        for number in range(9):
            await cluster.client.apply(NOTES, Key(namespace, str(number)), {"spec": {}})
            if populated:
                await put(cluster, Key(namespace, str(number)), **labels_of(number))
    first, second, new = Key("default", "0"), Key("default", "1"), Key("default", "new")
    async with cluster.manager(controller_for(NOTES, Note, reconcile, reads=[CONFIG_MAPS]), strict=True):
        await asyncio.sleep(2)
        assert await woken_by(put(cluster, new, **labels_of(0))) == {first: (1, ["new"])}
        edit = cluster.client.patch(CONFIG_MAPS, new, merge_patch({"data": {"a": "b"}}))
        assert await woken_by(edit) == {first: (1, ["new"])}
        assert await woken_by(put(cluster, new, **labels_of(1))) == {first: (1, []), second: (1, ["new"])}
        uid = (await cluster.client.get(CONFIG_MAPS, new)).head.uid
        assert await woken_by(cluster.client.delete(CONFIG_MAPS, new, uid=uid)) == {second: (1, [])}


async def test_a_relabelled_object_keeps_its_place_in_the_list(cluster) -> None:
    def reconcile(note, context):
        found = context.list(CONFIG_MAPS, A.namespace, labels={"part": "yes"})
        return NoteStatus(phase=" ".join(each.key.name for each in found))

    await put(cluster, Key("default", "zones"), part="yes")
    async with cluster.manager(controller_for(NOTES, Note, reconcile, reads=[CONFIG_MAPS]), strict=True):
        assert (await status_in(cluster, 2))["phase"] == "users zones"
        await put(cluster, Key("default", "users"), part="yes", checked="today")
        assert (await status_in(cluster, 2))["phase"] == "users zones"


@pytest.mark.parametrize(
    "read",
    [
        lambda context, namespace: context.get(CONFIG_MAPS, Key(namespace, "users")),
        lambda context, namespace: context.list(CONFIG_MAPS, namespace),
    ],
    ids=["get", "list"],
)
@pytest.mark.parametrize(("watched", "works"), [(("default",), False), (("default", "other"), True), (("",), True)])
async def test_a_namespace_that_is_not_watched_does_not_read_as_empty(cluster, read, watched, works) -> None:
    def reconcile(note, context):
        assert context.get(NAMESPACES, Key("other", "other"))
        return NoteStatus(phase=str(bool(read(context, "other"))))

    declared = controller_for(NOTES, Note, reconcile, reads=[CONFIG_MAPS, NAMESPACES])
    async with cluster.manager(declared, controllers=ControllerSettings(namespaces=watched)):
        status = await status_in(cluster, 2)
    assert status.get("phase") == ("True" if works else None)
    assert works or "--namespace other" in ready(status)[2]
