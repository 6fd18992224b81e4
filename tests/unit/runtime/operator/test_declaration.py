"""A declared controller, in virtual time."""

from __future__ import annotations

import asyncio
import subprocess
import sys

import pytest

from fivespot.runtime import Condition, Key, TerminalError, find_condition, merge_patch, owner_reference
from fivespot.runtime.models import CustomResource, ObjectMeta, Status
from fivespot.runtime.operator import controller_for
from fivespot.runtime.resources import CONFIG_MAPS, JOBS, SECRETS
from support.notes import NOTES, A, Note, NoteStatus, Spec, ready, with_note
from support.operators import example

UNLABELLED = {"finalizer": "example.com/notes", "when": lambda obj: not obj.head.labels}


@pytest.fixture
async def cluster(fivespot_cluster):
    return await with_note(fivespot_cluster)


async def status_after(cluster, change=None, resource=NOTES, key=A, **options):
    if change is not None:
        await cluster.client.patch(resource, key, merge_patch(change), **options)
    await asyncio.sleep(2)
    return (await cluster.client.get(NOTES, A)).decode().get("status", {})


def writes(cluster):
    seen = []

    async def note(request, handler):
        if request.method != "GET" and request.header("user-agent") == "manager":
            seen.append(request.path.partition("/default/")[2])
        return await handler(request)

    cluster.server.middleware = note
    return seen


async def store(note, context):
    await context.apply(CONFIG_MAPS, {"data": {"text": note.spec.text}})
    return NoteStatus(text_length=len(note.spec.text) or None)


async def test_the_status_is_replaced_and_nothing_is_written_twice(cluster) -> None:
    sent = writes(cluster)
    async with cluster.manager(controller_for(NOTES, Note, store, owns=[CONFIG_MAPS]), strict=True):
        first = await status_after(cluster)
        assert (first["textLength"], first["observedGeneration"], ready(first)) == (3, 1, ("True", "Reconciled", ""))
        theirs = {"type": "Theirs", "status": "True"}
        await status_after(cluster, {"status": {"conditions": [*first["conditions"], theirs]}}, subresource="status")
        assert sent == ["configmaps/a", "notes/a/status"]

        second = await status_after(cluster, {"spec": {"text": ""}})
        assert second == {
            "observedGeneration": 2,
            "conditions": [{**first["conditions"][0], "observedGeneration": 2}, theirs],
        }
        await status_after(cluster, {"data": {"text": "drift"}}, CONFIG_MAPS)
        assert (await cluster.client.get(CONFIG_MAPS, A)).decode()["data"] == {"text": ""}


async def test_a_foreign_object_is_not_taken_over_until_it_is_gone(cluster) -> None:
    foreign = await cluster.client.apply(CONFIG_MAPS, A, {})
    async with cluster.manager(controller_for(NOTES, Note, store, owns=[CONFIG_MAPS]), strict=True):
        await asyncio.sleep(3600)
        assert "does not belong to Note default/a" in ready(await status_after(cluster))[2]
        assert (await cluster.client.get(CONFIG_MAPS, A)).head.version == foreign.head.version
        await cluster.client.delete(CONFIG_MAPS, A, uid=foreign.head.uid)
        assert ready(await status_after(cluster))[0] == "True"


@pytest.mark.parametrize(
    ("error", "message", "retried"),
    [
        (TerminalError("no\nuse"), "no use", False),
        (KeyError("a password"), "unexpected KeyError; see the log of the controller", True),
    ],
)
async def test_an_error_is_reported_until_a_run_succeeds(cluster, error, message, retried) -> None:
    runs = []

    async def reconcile(note, context):
        runs.append(note.spec.text)
        if note.spec.text == "bad":
            raise error
        note.status.text_length = len(note.spec.text)
        return note.status

    async with cluster.manager(controller_for(NOTES, Note, reconcile)):
        await status_after(cluster)
        failed = await status_after(cluster, {"spec": {"text": "bad"}})
        assert (failed["textLength"], ready(failed)) == (3, ("False", "ReconcileFailed", message))
        assert runs.count("bad") in (range(2, 15) if retried else [1])
        assert ready(await status_after(cluster, {"spec": {"text": "good"}}))[0] == "True"


async def test_an_object_that_does_not_fit_the_model_says_which_field(cluster) -> None:
    class Stricter(Note):
        spec: dict[str, int]

    async with cluster.manager(controller_for(NOTES, Stricter, store), strict=True):
        state, reason, message = ready(await status_after(cluster))
    assert (state, reason, message.partition(":")[0]) == ("False", "InvalidSpec", "spec.text")


async def test_only_what_the_last_run_read_runs_it_again(cluster) -> None:
    runs = []

    async def reconcile(note, context):
        runs.append(note.spec.text)
        named = context.get(SECRETS, Key("default", note.spec.text))
        count = len(context.list(SECRETS, "", labels={"counts": "yes"})) + (named is not None)
        return NoteStatus(text_length=count, conditions=[Condition("Ready", "False", "Counting")])

    async def count_after(name, **labels):
        await cluster.client.apply(SECRETS, Key("default", name), {"metadata": {"labels": labels}})
        return (await status_after(cluster))["textLength"], len(runs)

    async with cluster.manager(controller_for(NOTES, Note, reconcile, reads=[SECRETS]), strict=True):
        assert ready(await status_after(cluster))[:2] == ("False", "Counting")
        assert await count_after("other") == (0, 1)
        assert await count_after("one") == (1, 2)
        assert await count_after("other", counts="yes") == (2, 3)
        assert await count_after("other") == (1, 4)
        await status_after(cluster, {"spec": {"text": "two"}})
        assert await count_after("one", a="b") == (0, 5)


@pytest.mark.parametrize("deleted", [True, False], ids=["deleted", "no longer selected"])
async def test_the_finalizer_is_there_from_before_the_first_run_until_finalize_is_done(cluster, deleted) -> None:
    seen, reasons = [], []

    async def reconcile(note, context):
        seen.append(context.object.head.finalizers)

    async def finalize(note, context):
        seen.append("finalize")
        if len(seen) == 2:
            raise TimeoutError
        reasons.append(find_condition(note.status.conditions, "Ready")["reason"])
        if len(seen) == 3:
            context.requeue_after = 60

    declared = controller_for(NOTES, Note, reconcile, finalize=finalize, unselected="finalize", **UNLABELLED)
    async with cluster.manager(declared, strict=True):
        await status_after(cluster)
        if deleted:
            await cluster.client.delete(NOTES, A, uid=(await cluster.client.get(NOTES, A)).head.uid)
        waiting = await status_after(cluster, None if deleted else {"metadata": {"labels": {"a": "b"}}})
        assert ready(waiting)[:2] == ("False", "Finalizing")
        await asyncio.sleep(120)
    assert seen == [("example.com/notes",), "finalize", "finalize", "finalize"]
    assert reasons == ["FinalizeFailed", "Finalizing"]
    left = [(obj.head.finalizers, obj.decode()["status"]["conditions"]) for obj in await cluster.client.list(NOTES)]
    assert left == ([] if deleted else [((), [])])


async def test_an_unselected_object_that_is_kept_is_finalized_only_at_its_deletion(cluster) -> None:
    calls = []

    def call(name):
        return lambda note, context: calls.append(name)

    declared = controller_for(NOTES, Note, call("run"), finalize=call("finalize"), unselected="keep", **UNLABELLED)
    async with cluster.manager(declared, strict=True):
        await status_after(cluster)
        for paused, expected in (("yes", ["run"]), (None, ["run", "run"]), ("yes", ["run", "run"])):
            await status_after(cluster, {"metadata": {"labels": {"paused": paused}}})
            assert calls == expected
        await cluster.client.delete(NOTES, A, uid=(await cluster.client.get(NOTES, A)).head.uid)
        await asyncio.sleep(2)
    assert (calls[2:], await cluster.client.list(NOTES)) == (["finalize"], [])


@pytest.mark.parametrize("choice", [{}, {"unselected": "delete"}, {"unselected": False}])
def test_a_selection_with_a_finalizer_has_to_say_what_happens_to_unselected_objects(choice) -> None:
    with pytest.raises(ValueError, match=r'unselected="keep".*unselected="finalize"'):
        controller_for(NOTES, Note, store, finalize=store, **UNLABELLED, **choice)


async def test_a_finalizer_that_cannot_be_added_is_reported(cluster) -> None:
    rules = [
        {"apiGroups": ["*"], "resources": ["*"], "verbs": ["list", "watch"]},
        {"apiGroups": ["*"], "resources": ["notes/status"], "verbs": ["patch"]},
    ]
    declared = controller_for(NOTES, Note, store, finalizer="example.com/notes", finalize=store)
    async with cluster.manager(declared, strict=True, roles=[{"kind": "ClusterRole", "rules": rules}]):
        status, reason, message = ready(await status_after(cluster))
    assert (status, reason) == ("False", "ReconcileFailed")
    assert 'cannot patch resource "notes"' in message


def test_a_status_in_which_a_failure_could_not_be_reported_is_refused() -> None:
    class Demanding(Status):
        address: str

    class Server(CustomResource):
        status: Demanding | None = None

    with pytest.raises(ValueError, match=r"Demanding\.address"):
        controller_for(NOTES, Server, store)


async def test_the_metadata_has_its_usual_fields_under_python_names(cluster) -> None:
    owner = owner_reference(NOTES, await cluster.client.get(NOTES, A))
    given = ObjectMeta(generate_name="b-", finalizers=["example.com/notes"], owner_references=[owner])
    made = await cluster.client.create(NOTES, Note(metadata=given, spec=Spec()), namespace="default")
    metadata = made.read(Note).metadata
    assert metadata.name.startswith("b-")
    assert (metadata.finalizers, metadata.owner_references) == (given.finalizers, [owner])
    assert metadata.resource_version == str(made.head.version)


@pytest.mark.parametrize(
    ("use", "words"),
    [
        (lambda context: context.get(SECRETS, A), "add it to reads"),
        (lambda context: context.apply(SECRETS, {}), "add it to owns"),
        (lambda context: context.create(SECRETS, {"metadata": {"namespace": "other"}}), "outside its namespace"),
        (lambda context: context.create(SECRETS, {"metadata": {"namespace": ""}}), "a metadata.namespace"),
    ],
)
async def test_a_misuse_names_its_remedy(cluster, use, words) -> None:
    with pytest.raises(ValueError, match=words):
        async with cluster.manager(controller_for(NOTES, Note, lambda note, context: use(context)), strict=True):
            await asyncio.sleep(1)


async def test_the_cron_example_starts_each_job_on_time_and_keeps_the_last(fivespot_cluster) -> None:
    cluster, operator, started = fivespot_cluster, example("cron_job"), {}
    await cluster.install(operator.DEFINITION, webhooks=operator.WEBHOOKS)
    await cluster.client.apply(operator.V1, A, {"spec": {"schedule": "30 */6", "history": 2, "job": {"template": {}}}})
    done = merge_patch({"status": {"conditions": [{"type": "Complete", "status": "True"}]}})
    async with cluster.manager(operator.CONTROLLER, strict=True):
        for _ in range(26):
            await asyncio.sleep(3600)
            for job in await cluster.client.list(JOBS):
                started[job.head.name] = job.head.creation_timestamp[11:19]
                await cluster.client.patch(JOBS, job.key, done, subresource="status")
    assert list(started.values()) == ["00:30:00", "06:30:00", "12:30:00", "18:30:00", "00:30:00"]
    assert [job.head.name for job in await cluster.client.list(JOBS)] == list(started)[-2:]


@pytest.mark.long
def test_a_declaration_and_webhooks_load_neither_the_generated_models_nor_a_server() -> None:
    code = """
import sys, fivespot.runtime.operator, fivespot.runtime.webhooks, fivespot.runtime.resources
assert not {"kubernetes_asyncio", "aiohttp"} & sys.modules.keys()
"""
    subprocess.run([sys.executable, "-c", code], check=True)


async def test_an_object_that_never_fitted_the_model_can_be_deleted(cluster) -> None:
    class Stricter(Note):
        spec: dict[str, int]

    async with cluster.manager(controller_for(NOTES, Stricter, store, finalizer="example.com/notes", finalize=store)):
        assert ready(await status_after(cluster))[1] == "InvalidSpec"
        await cluster.client.delete(NOTES, A, uid=(await cluster.client.get(NOTES, A)).head.uid)
        await asyncio.sleep(2)
    assert not await cluster.client.list(NOTES)
