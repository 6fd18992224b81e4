"""The runs of a declared controller: every failure shows, no result is lost, and the hook surrounds them."""

from __future__ import annotations

import asyncio
import time
from contextlib import asynccontextmanager
from contextvars import Context
from itertools import pairwise
from typing import Literal

import pytest

from fivespot.operator import TemporaryError, TerminalError
from fivespot.runtime import Condition, ConflictError, merge_patch
from fivespot.runtime.operator import controller_for
from fivespot.runtime.resources import CONFIG_MAPS
from fivespot.runtime.telemetry.events import EVENTS
from support.notes import NOTES, A, Note, NoteStatus, ready, status_in, with_note

FINALIZER = "example.com/notes"


@pytest.fixture
async def cluster(fivespot_cluster):
    return await with_note(fivespot_cluster)


async def hang(context):
    await asyncio.Event().wait()


async def contest_a_field(context):
    await context.client.apply(CONFIG_MAPS, A, {"data": {"text": "ours"}})


async def lose_a_race(context):
    raise ConflictError(409, "Conflict", "it has been modified", request="patch configmaps default/a")


async def await_what_is_cancelled(context):
    raise asyncio.CancelledError


@pytest.mark.parametrize(
    ("fail", "quiet", "words"),
    [
        (hang, 8, "reconcile did not finish within 9 s"),
        (contest_a_field, 0, 'conflict with "test"'),
        (lose_a_race, 14, "it has been modified"),
        (await_what_is_cancelled, 0, "CancelledError"),
    ],
)
async def test_a_run_that_keeps_failing_shows_in_ready(cluster, fail, quiet, words) -> None:
    async def reconcile(note, context):
        if note.spec.text == "bad":
            await fail(context)

    await cluster.client.apply(CONFIG_MAPS, A, {"data": {"text": "theirs"}})
    async with cluster.manager(controller_for(NOTES, Note, reconcile, timeout=9)):
        await asyncio.sleep(1)
        await cluster.client.patch(NOTES, A, merge_patch({"spec": {"text": "bad"}}))
        assert not quiet or ready(await status_in(cluster, quiet))[0] == "True"
        state, _, message = ready(await status_in(cluster, 30))
    assert (state, words in message) == ("False", True)


async def test_a_stop_is_no_failure(cluster) -> None:
    async with cluster.manager(controller_for(NOTES, Note, lambda note, context: hang(context))):
        await asyncio.sleep(1)
    assert not (await status_in(cluster, 0))["conditions"]


@pytest.mark.parametrize("change", [{"metadata": {"labels": {"a": "b"}}}, {"spec": {"text": "two"}}])
@pytest.mark.parametrize("own", [True, False], ids=["by the function", "by somebody else"])
async def test_a_result_is_kept_although_the_object_changed_during_the_run(cluster, change, own) -> None:
    made = []

    async def reconcile(note, context):
        if note.status.phase is None:
            made.append(f"vm-{len(made)}")
            await (context.client if own else cluster.client).patch(NOTES, A, merge_patch(change))
        return NoteStatus(phase=note.status.phase or made[-1])

    async def finalize(note, context):
        made.append("removed")
        await (context.client if own else cluster.client).patch(NOTES, A, merge_patch({"spec": {"text": "gone"}}))

    async with cluster.manager(controller_for(NOTES, Note, reconcile, finalizer=FINALIZER, finalize=finalize)):
        status = await status_in(cluster, 5)
        assert (status["phase"], status["observedGeneration"]) == ("vm-0", 1 + ("spec" in change))
        await cluster.client.delete(NOTES, A, uid=(await cluster.client.get(NOTES, A)).head.uid)
        await asyncio.sleep(5)
    assert (made, await cluster.client.list(NOTES)) == (["vm-0", "removed"], [])


@pytest.mark.parametrize(
    ("own", "returns", "phase"),
    [(True, "read", "Saved"), (True, "assigned", None), (True, "new", None), (False, "new", "Saved")],
)
async def test_a_field_of_the_status_that_was_written_during_the_run(cluster, own, returns, phase) -> None:
    async def reconcile(note, context):
        if note.status.text_length:
            return None
        saving = cluster.client.patch_status(NOTES, context.object, {"phase": "Saved"})
        await asyncio.create_task(saving, context=None if own else Context())
        note.status.text_length = 3
        if returns == "assigned":
            note.status.phase = None
        return NoteStatus(text_length=3) if returns == "new" else note.status

    async with cluster.manager(controller_for(NOTES, Note, reconcile), strict=True):
        status = await status_in(cluster, 5)
    assert (status["textLength"], status.get("phase")) == (3, phase)


async def test_the_result_for_a_deleted_object_is_not_given_to_its_successor(cluster) -> None:
    async def reconcile(note, context):
        await asyncio.sleep(5)
        return NoteStatus(phase=note.spec.text)

    async with cluster.manager(controller_for(NOTES, Note, reconcile), strict=True):
        await asyncio.sleep(1)
        await cluster.client.delete(NOTES, A, uid=(await cluster.client.get(NOTES, A)).head.uid)
        await cluster.client.apply(NOTES, A, {"spec": {"text": "two"}})
        assert [(await status_in(cluster, 6)).get("phase") for _ in range(2)] == [None, "two"]


async def test_only_the_fields_of_an_older_status_that_do_not_fit_are_read_as_absent(cluster) -> None:
    class NewerStatus(NoteStatus):
        phase: Literal["Draft", "Final"] = "Draft"

    class NewerNote(Note):
        status: NewerStatus = NewerStatus()

    await cluster.client.patch_status(NOTES, await cluster.client.get(NOTES, A), {"phase": "Open", "textLength": 7})
    async with cluster.manager(controller_for(NOTES, NewerNote, lambda note, context: note.status), strict=True):
        status = await status_in(cluster, 5)
    assert (status["phase"], status["textLength"], ready(status)[0]) == ("Draft", 7, "True")
    [event] = await cluster.client.list(EVENTS)
    assert "status.phase" in event.decode()["note"]


async def test_a_plain_function_may_return_a_mapping_and_remove_a_condition(cluster) -> None:
    def reconcile(note, context):
        context.remove_condition("Short")
        short = [{"type": "Short", "status": "True", "reason": "Few"}, Condition("Other", "True", "Stays")]
        return {"textLength": len(note.spec.text), "conditions": short if len(note.spec.text) < 4 else []}

    async with cluster.manager(controller_for(NOTES, Note, reconcile), strict=True):
        first = await status_in(cluster, 2)
        await cluster.client.patch(NOTES, A, merge_patch({"spec": {"text": "longer"}}))
        second = await status_in(cluster, 2)
    shown = [(each["textLength"], [one["type"] for one in each["conditions"]]) for each in (first, second)]
    assert shown == [(3, ["Ready", "Short", "Other"]), (6, ["Ready", "Other"])]


@pytest.mark.parametrize(("result", "words"), [(True, "return a NoteStatus"), ({"textLength": "x"}, "textLength: ")])
async def test_a_result_that_is_no_status_says_so_in_ready(cluster, result, words) -> None:
    async with cluster.manager(controller_for(NOTES, Note, lambda note, context: result)):
        assert words in ready(await status_in(cluster, 2))[2]


async def test_no_run_begins_before_the_lifespan_is_open_and_a_failure_shows_in_readiness(cluster) -> None:
    happened = []

    @asynccontextmanager
    async def pool():
        if cluster.elapsed < 100:
            raise ConnectionRefusedError
        await asyncio.sleep(5)
        try:
            yield happened
        finally:
            happened.append("closed")
            raise ConnectionResetError

    async def reconcile(note, context):
        try:
            await hang(context)
        finally:
            context.state.append("run")

    async with cluster.manager(controller_for(NOTES, Note, reconcile, lifespan=pool)) as running:
        await asyncio.sleep(90)
        assert "ConnectionRefusedError" in running.manager.health.ready().text()
        await asyncio.sleep(90)
        assert running.manager.health.ready().ok
    assert happened == ["run", "closed"]


async def test_a_lifespan_whose_task_fails_is_entered_again(cluster) -> None:
    states = []

    async def fail_once():
        await asyncio.sleep(10 if len(states) < 1 else 1000)
        raise ConnectionResetError

    @asynccontextmanager
    async def listening():
        async with asyncio.TaskGroup() as group:
            yield group.create_task(fail_once())

    declared = controller_for(NOTES, Note, lambda note, context: states.append(context.state), lifespan=listening)
    async with cluster.manager(declared):
        await asyncio.sleep(60)
        assert [task.done() for task in states] == [True, False]


async def fail_in_a_task_group():
    async def fail():
        await asyncio.sleep(1)
        raise TimeoutError

    async with asyncio.TaskGroup() as group:
        group.create_task(fail())


async def await_a_cancelled_task():
    task = asyncio.create_task(asyncio.sleep(1))
    task.cancel()
    await task


@pytest.mark.parametrize("fail", [fail_in_a_task_group, await_a_cancelled_task])
async def test_a_failure_among_the_functions_own_tasks_shows_in_ready(cluster, fail) -> None:
    async with cluster.manager(controller_for(NOTES, Note, lambda note, context: fail())):
        assert ready(await status_in(cluster, 10))[:2] == ("False", "ReconcileFailed")


@pytest.mark.parametrize("fail", [fail_in_a_task_group, await_a_cancelled_task])
async def test_a_lifespan_whose_own_tasks_fail_is_entered_again(cluster, fail) -> None:
    failures = [fail]

    @asynccontextmanager
    async def lifespan():
        if failures:
            await failures.pop()()
        yield

    async with cluster.manager(controller_for(NOTES, Note, lambda note, context: None, lifespan=lifespan)):
        assert ready(await status_in(cluster, 10))[0] == "True"


async def test_only_a_lifespan_that_requires_an_argument_gets_the_client(cluster) -> None:
    @asynccontextmanager
    async def reading(client):
        yield (await client.get(NOTES, A)).read(Note).spec.text

    @asynccontextmanager
    async def session(base_url="unset"):
        yield base_url

    def show_state(note, context):
        return NoteStatus(phase=context.state)

    for lifespan, state in ((reading, "one"), (session, "unset")):
        async with cluster.manager(controller_for(NOTES, Note, show_state, lifespan=lifespan), strict=True):
            assert (await status_in(cluster, 2))["phase"] == state


@pytest.mark.parametrize("set_first", [True, False], ids=["set before the failure", "set by the last success"])
async def test_the_interval_limits_the_back_off(cluster, set_first) -> None:
    runs = []

    def reconcile(note, context):
        runs.append(cluster.elapsed)
        if set_first:
            context.requeue_after = 25
        if set_first or len(runs) > 1:
            raise TimeoutError
        context.requeue_after = 25

    async with cluster.manager(controller_for(NOTES, Note, reconcile), strict=True):
        await asyncio.sleep(900)
    assert max(later - earlier for earlier, later in pairwise([*runs, 900])) < 26
    assert len(runs) < 70


@pytest.mark.parametrize(
    ("error", "reason", "seconds"),
    [(TemporaryError("no ink", delay=40), "Waiting", [0, 40, 80]), (TerminalError("no ink"), "ReconcileFailed", [0])],
)
async def test_an_error_that_says_when_to_run_again_goes_before_the_interval(cluster, error, reason, seconds) -> None:
    runs = []

    def reconcile(note, context):
        runs.append(round(cluster.elapsed))
        context.requeue_after = 7
        raise error

    async with cluster.manager(controller_for(NOTES, Note, reconcile), strict=True):
        assert ready(await status_in(cluster, 100)) == ("False", reason, "no ink")
    assert runs == seconds


async def test_a_call_in_a_thread_takes_no_virtual_time(cluster) -> None:
    async def reconcile(note, context):
        await asyncio.to_thread(time.sleep, 0.1)

    async with cluster.manager(controller_for(NOTES, Note, reconcile, timeout=0.01), strict=True):
        assert ready(await status_in(cluster, 1))[0] == "True"


@pytest.mark.parametrize(("workers", "fails"), [(1, False), (3, False), (2, True)])
async def test_busy_workers_reach_every_object_from_before_the_start(cluster, workers, fails) -> None:
    runs = []

    async def reconcile(note, context):
        runs.append(context.key.name)
        context.requeue_after = 4
        await asyncio.sleep(2)
        if fails:
            raise TimeoutError

    for number in range(39):
        await cluster.client.apply(NOTES, A._replace(name=f"old-{number}"), {"spec": {}})
    async with cluster.manager(controller_for(NOTES, Note, reconcile, workers=workers)):
        await asyncio.sleep(1)
        await cluster.client.apply(NOTES, A._replace(name="new"), {"spec": {}})
        await asyncio.sleep(250 / workers)
    assert len(set(runs)) == 41
    assert runs.index("new") == workers


@pytest.mark.parametrize("step", ["reconcile", "finalize"])
@pytest.mark.parametrize("replaces", [False, True])
async def test_a_run_that_waits_has_the_status_that_it_assigned_written(cluster, step, replaces) -> None:
    def wait(note, context):
        if replaces:
            note.status = NoteStatus(phase="Draining")
        else:
            note.status.phase = "Draining"
        raise TemporaryError("two jobs are left")

    def reconcile(note, context):
        return NoteStatus(phase="Serving", text_length=3) if note.spec.text == "one" else wait(note, context)

    async with cluster.manager(controller_for(NOTES, Note, reconcile, finalizer=FINALIZER, finalize=wait), strict=True):
        await asyncio.sleep(1)
        if step == "finalize":
            await cluster.client.delete(NOTES, A, uid=(await cluster.client.get(NOTES, A)).head.uid)
        else:
            await cluster.client.patch(NOTES, A, merge_patch({"spec": {"text": "two"}}))
        status = await status_in(cluster, 1)
        assert await status_in(cluster, 200) == status
    assert (status["phase"], status.get("textLength")) == ("Draining", 3)
    assert ready(status)[::2] == ("False", "two jobs are left")


async def test_a_waiting_run_of_an_untyped_object_has_its_status_written(cluster) -> None:
    def reconcile(note, context):
        note["status"] = {"phase": "Queued"}
        raise TemporaryError("the printer is busy")

    async with cluster.manager(controller_for(NOTES, dict, reconcile), strict=True):
        assert (await status_in(cluster, 1))["phase"] == "Queued"
