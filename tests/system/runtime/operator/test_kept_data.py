"""Where a program is ambiguous, it loses no data, and its author is warned until a remedy is followed."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from datetime import datetime, timedelta

import msgspec
import pytest
from structlog.testing import capture_logs

from fivespot.runtime import AlreadyExistsError, Condition, Key, merge_patch, set_conditions
from fivespot.runtime.operator import controller_for
from fivespot.runtime.resources import CONFIG_MAPS, SECRETS, SERVICES
from fivespot.runtime.telemetry.events import EVENTS
from support import wiki_operators as programs
from support.notes import event_notes
from support.wiki_operators import WIKIS, Wiki

DOCS = Key("default", "docs")


@pytest.fixture
async def cluster(fivespot_cluster):
    await fivespot_cluster.install(programs.DEFINITION)
    await fivespot_cluster.client.apply(WIKIS, DOCS, {"spec": {}})
    return fivespot_cluster


async def read(cluster, resource, part):
    await asyncio.sleep(5)
    return (await cluster.client.get(resource, DOCS)).decode()[part]


async def edit(cluster, **spec):
    await asyncio.sleep(5)
    await cluster.client.patch(WIKIS, DOCS, merge_patch({"spec": spec}))


async def warnings_hours_later(cluster):
    """Return reason -> message, of the events that a server with the usual retention of an hour still has."""
    await asyncio.sleep(3 * 3600)
    events = [each.decode() for each in await cluster.client.list(EVENTS)]
    oldest = cluster.clock.now() - timedelta(hours=1)
    events = [each for each in events if datetime.fromisoformat(each["eventTime"]) > oldest]
    return {each["reason"]: each["note"] for each in events if each["type"] == "Warning"}


async def test_a_key_that_was_generated_once_stays(cluster) -> None:
    async def pass_the_key_on(wiki, context):
        stored = context.get(SECRETS, DOCS).decode()["data"]["signing-key"]
        await context.apply(SECRETS, {"data": {"signing-key": stored}, "stringData": {"editors": wiki.spec.editors}})

    async with cluster.manager(programs.GENERATES_ONCE, strict=True):
        first = (await read(cluster, SECRETS, "data"))["signing-key"]
        await edit(cluster, editors="eve")
        assert (await read(cluster, SECRETS, "data"))["signing-key"] == first
    async with cluster.manager(controller_for(WIKIS, Wiki, pass_the_key_on, owns=[SECRETS]), strict=True):
        assert not await warnings_hours_later(cluster)
    assert (await read(cluster, SECRETS, "data"))["signing-key"] == first


async def test_a_key_that_was_meant_to_be_revoked_is_named_until_it_is(cluster) -> None:
    async with cluster.manager(programs.REVOKES, strict=True):
        await edit(cluster, editors="ann")
        stored = await read(cluster, SECRETS, "data")
    async with cluster.manager(programs.REVOKES, strict=True):
        message = (await warnings_hours_later(cluster))["SecretKeysKept"]
        assert ("bob" in message, "made-up" in message, stored["bob"] in message) == (True, False, False)
        await cluster.client.patch(SECRETS, DOCS, merge_patch({"data": {"bob": None}}))
        assert not await warnings_hours_later(cluster)
    assert (await read(cluster, SECRETS, "data")).keys() == {"ann"}


async def test_a_child_that_was_meant_to_be_pruned_is_named_until_it_is(cluster) -> None:
    def list_instead(wiki, context):
        listed = DOCS in [each.key for each in context.list(SERVICES, DOCS.namespace)]
        return {"summary": "public" if listed else "private"}

    async with cluster.manager(programs.SWITCHES_OFF, strict=True):
        await edit(cluster, public=False)
        assert "Service default/docs" in (await warnings_hours_later(cluster))["ChildKept"]
    async with cluster.manager(controller_for(WIKIS, Wiki, list_instead, owns=[SERVICES], prune=[SERVICES])):
        assert not await warnings_hours_later(cluster)
    assert (await read(cluster, WIKIS, "status"))["summary"] == "private"


@pytest.mark.parametrize("assigns", [False, True])
async def test_a_bare_return_keeps_every_child_until_a_status_is_returned(cluster, assigns) -> None:
    def returning(result):
        async def reconcile(wiki, context):
            if assigns:
                wiki.status.summary = str(wiki.spec.public)
            if not wiki.spec.public:
                return result
            await context.apply(SERVICES, programs.BALANCER)
            await context.apply(CONFIG_MAPS, {})
            return None

        return controller_for(WIKIS, Wiki, reconcile, owns=[SERVICES, CONFIG_MAPS], prune=[SERVICES, CONFIG_MAPS])

    async def children():
        found = [*await cluster.client.list(SERVICES), *await cluster.client.list(CONFIG_MAPS)]
        return [each for each in found if each.key == DOCS]

    async with cluster.manager(returning(None), strict=True):
        await edit(cluster, public=False)
        await asyncio.sleep(5)
        kept = sorted(note.split()[0] for note in await event_notes(cluster.client, "ChildKept"))
        assert (kept, len(await children())) == (["ConfigMap", "Service"], 2)
        assert "return a status" in (await warnings_hours_later(cluster))["ChildKept"]
    async with cluster.manager(returning(programs.WikiStatus()), strict=True):
        assert not await warnings_hours_later(cluster)
    assert not await children()


async def return_unready(wiki, context, status):
    return programs.WikiStatus(conditions=[Condition("Ready", status, "SecretMissing")])


async def assign_unready(wiki, context, status):
    wiki.status.conditions.append(Condition("Ready", status, "SecretMissing"))


async def return_unready_mapping(wiki, context, status):
    ready = {"type": "Ready", "status": status, "reason": "SecretMissing", "message": ""}
    return {"conditions": [ready | {"lastTransitionTime": "2027-01-01T00:00:00Z"} if type(wiki) is dict else ready]}


async def return_unready_fields(wiki, context, status):
    return programs.WikiStatus(conditions=[{"type": "Ready", "status": status, "reason": "SecretMissing"}])


async def change_the_stored_ready(wiki, context, status):
    wiki.status.conditions = [msgspec.structs.replace(each, status=status) for each in wiki.status.conditions]
    return wiki.status


async def assign_set_conditions(wiki, context, status):
    ready = Condition("Ready", status, "SecretMissing")
    wiki.status.conditions = set_conditions(wiki.status.conditions, [ready], generation=1, now=context.now)


async def assign_unready_unless_stored(wiki, context, status):
    if wiki.status.conditions[0].status != status:
        await assign_unready(wiki, context, status)
    return wiki.status


async def write_unready(wiki, context, status):
    await context.client.patch_status(WIKIS, context.object, await return_unready_mapping({}, context, status))


@pytest.mark.parametrize("status", ["False", "Unknown"])
@pytest.mark.parametrize(
    ("model", "state"),
    [
        (Wiki, return_unready),
        (Wiki, assign_unready),
        (Wiki, return_unready_mapping),
        (Wiki, return_unready_fields),
        (Wiki, change_the_stored_ready),
        (Wiki, assign_set_conditions),
        (Wiki, assign_unready_unless_stored),
        (Wiki, write_unready),
        (dict, return_unready_mapping),
        (dict, write_unready),
    ],
)
async def test_a_run_that_is_not_ready_prunes_only_if_its_children_are_complete(cluster, model, state, status) -> None:
    def declared(*, complete):
        async def reconcile(wiki, context):
            context.requeue_after = 600
            await context.apply(SERVICES, programs.BALANCER)
            if context.object.read(Wiki).spec.public:
                await context.apply(CONFIG_MAPS, {})
                return None
            if complete:
                context.children_complete()
            return await state(wiki, context, status)

        return controller_for(WIKIS, model, reconcile, owns=[SERVICES, CONFIG_MAPS], prune=[CONFIG_MAPS])

    async with cluster.manager(declared(complete=False)):
        await edit(cluster, public=False)
        assert "context.children_complete()" in (await warnings_hours_later(cluster))["ChildKept"]
        assert await cluster.client.list(CONFIG_MAPS, "default")
        # With a Status, the runtime's Ready replaces one that the function has written itself.
        assert state is write_unready or (await read(cluster, WIKIS, "status"))["conditions"][0]["status"] == status
    async with cluster.manager(declared(complete=True)):
        assert not await warnings_hours_later(cluster)
    assert not await cluster.client.list(CONFIG_MAPS, "default")


@pytest.mark.parametrize("another_is_unready", [False, True])
async def test_an_object_that_becomes_ready_again_is_pruned_at_once(cluster, another_is_unready) -> None:
    runs = []

    async def reconcile(wiki, context):
        runs.append(wiki.spec.editors)
        if wiki.spec.public:
            await context.apply(CONFIG_MAPS, {})
        elif wiki.spec.editors == "nobody":
            await assign_unready(wiki, context, "False")
        return wiki.status

    def wait(wiki, context):
        return programs.WikiStatus(conditions=[Condition("Ready", "False", "Waiting")])

    others = [controller_for(WIKIS, Wiki, wait, name="another")] if another_is_unready else []
    declared = controller_for(WIKIS, Wiki, reconcile, owns=[CONFIG_MAPS], prune=[CONFIG_MAPS])
    async with cluster.manager(declared, *others, strict=True):
        await edit(cluster, public=False, editors="nobody")
        await edit(cluster, editors="ann")
        await asyncio.sleep(1)
        assert not await cluster.client.list(CONFIG_MAPS, "default")
        await asyncio.sleep(600)
    assert runs.count("ann") <= 2


async def test_a_function_that_has_no_status_to_return_prunes_its_last_child(cluster) -> None:
    async def reconcile(wiki, context):
        if wiki["spec"].get("public", True):
            await context.apply(CONFIG_MAPS, {})

    async with cluster.manager(controller_for(WIKIS, dict, reconcile, owns=[CONFIG_MAPS], prune=[CONFIG_MAPS])):
        assert await read(cluster, CONFIG_MAPS, "metadata")
        await edit(cluster, public=False)
        await asyncio.sleep(5)
    assert not await cluster.client.list(CONFIG_MAPS, "default")


async def test_a_child_that_was_created_once_stays(cluster) -> None:
    async def create_in_every_run(wiki, context):
        context.get(CONFIG_MAPS, DOCS)
        with suppress(AlreadyExistsError):
            await context.create(CONFIG_MAPS, {"data": {"founders": wiki.spec.editors}})

    async with cluster.manager(programs.CREATES_ONCE, strict=True):
        await edit(cluster, editors="eve")
        assert await read(cluster, CONFIG_MAPS, "data") == {"founders": "ann bob"}
    chosen = controller_for(WIKIS, Wiki, create_in_every_run, owns=[CONFIG_MAPS], prune=[CONFIG_MAPS])
    async with cluster.manager(chosen, strict=True):
        assert not await warnings_hours_later(cluster)
    assert await read(cluster, CONFIG_MAPS, "data") == {"founders": "ann bob"}


async def test_work_in_steps_finishes_in_minutes(cluster) -> None:
    async with cluster.manager(programs.WORKS_IN_STEPS, strict=True):
        await asyncio.sleep(programs.PAGES * 5)
    assert (await read(cluster, WIKIS, "status"))["summary"] == f"{programs.PAGES} pages"


async def test_a_message_without_a_credential_stays(cluster) -> None:
    login = {"SMTP_HOST": "mail.example.com", "SMTP_PORT": "2525", "user": "admin", "from": "wiki", "pass": "made-up"}
    await cluster.client.apply(SECRETS, Key("default", "mail"), {"stringData": login})
    async with cluster.manager(programs.NAMES_A_HOST, strict=True):
        assert (await read(cluster, WIKIS, "status"))["conditions"][0]["message"] == programs.CONNECTED


@pytest.mark.parametrize(("program", "summary"), [("COUNTS_SELECTED", "0 selected"), ("READS_UNSELECTED", "green")])
async def test_a_kind_that_is_owned_and_read_is_cached_whole_with_a_warning(cluster, program, summary) -> None:
    await cluster.client.apply(CONFIG_MAPS, Key("default", "theme"), {"data": {"colour": "green"}})
    with capture_logs() as logs:
        async with cluster.manager(getattr(programs, program), strict=True):
            assert (await read(cluster, WIKIS, "status"))["summary"] == summary
            await asyncio.sleep(3600)
    assert len([each for each in logs if each["log_level"] == "warning" and "ConfigMap" in each["event"]]) == 3
