"""A status may be the only record of something outside the cluster: it is stored, or its loss is reported."""

from __future__ import annotations

import asyncio
import copy

import msgspec
import pytest
from pydantic import create_model

from fivespot.operator import (
    CONFIG_MAPS,
    Condition,
    ConflictError,
    Model,
    TemporaryError,
    TerminalError,
    controller_for,
    crd,
    find_condition,
    merge_patch,
)
from fivespot.runtime.crd import CrdVersion
from fivespot.runtime.manager import ElectionSettings, ManagerSettings
from fivespot.testing.faults import Fail, Latency, Reset, Rule
from support.notes import DEFINITION, NOTES, A, Note, NoteStatus, event_notes, ready, status_in, with_note

FINALIZER = "example.com/notes"
ELECTED = ManagerSettings(election=ElectionSettings("default", "notes", "pod-1", "example.com/controllers"))


@pytest.fixture
async def cluster(fivespot_cluster):
    return await with_note(fivespot_cluster)


def raising(error):
    async def end(note, context):
        raise error

    return end


async def return_nothing(note, context):
    return None


async def return_the_status(note, context):
    return note.status


async def return_nonsense(note, context):
    return True


async def hang(note, context):
    await asyncio.Event().wait()


async def apply_a_refused_child(note, context):
    await context.apply(CONFIG_MAPS, {"data": {"no key": "x"}})


LOST_RACE = ConflictError(409, "Conflict", "it has been modified", request="patch configmaps default/a")
ENDINGS = {
    "None": return_nothing,
    "the status": return_the_status,
    "no status": return_nonsense,
    "time limit": hang,
    "refused child": apply_a_refused_child,
    "bug": raising(KeyError("size")),
    "lost race": raising(LOST_RACE),
    "cancelled await": raising(asyncio.CancelledError()),
    "wait": raising(TemporaryError("it boots")),
    "terminal": raising(TerminalError("no licence")),
}


def ordering(made, end, field="phase"):
    """A controller that orders a machine unless the status names one."""

    async def reconcile(note, context):
        context.requeue_after = 60
        if not getattr(note.status, field, None):
            made.append(f"vm-{len(made)}")
            setattr(note.status, field, made[-1])
        return await end(note, context)

    return controller_for(NOTES, Note, reconcile, owns=[CONFIG_MAPS], timeout=10)


def fail_writes(cluster, fault, times):
    cluster.faults.add(Rule(fault, verb="patch", resource="notes/status", times=times))


async def edit(cluster, text):
    await cluster.client.patch(NOTES, A, merge_patch({"spec": {"text": text}}))


@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize(("fault", "times"), [(None, 0), (Fail(500), 1), (Fail(500), 9), (Reset(), 3)], ids=str)
async def test_what_was_assigned_is_written_however_the_run_ends(cluster, ending, fault, times) -> None:
    made = []
    if fault is not None:
        fail_writes(cluster, fault, times)
    async with cluster.manager(ordering(made, ENDINGS[ending])):
        status = await status_in(cluster, 300)
    assert (made, status["phase"]) == (["vm-0"], "vm-0")
    assert ready(status)[0] == str(ending in {"None", "the status"})


def returning(result):
    async def end(note, context):
        await context.apply(CONFIG_MAPS, {})
        return result(note)

    return end


@pytest.mark.parametrize("result", [lambda note: NoteStatus(text_length=3), lambda note: {"textLength": 3}])
@pytest.mark.parametrize("failed_writes", [0, 9])
async def test_a_result_that_omits_an_assigned_field_is_refused_and_loses_nothing(cluster, result, failed_writes):
    made = []
    if failed_writes:
        fail_writes(cluster, Fail(500), failed_writes)
    async with cluster.manager(ordering(made, returning(result))):
        for value in "abc":
            await asyncio.sleep(200)
            await cluster.client.patch(CONFIG_MAPS, A, merge_patch({"data": {"edit": value}}))
        status = await status_in(cluster, 60)
    assert (made, status["phase"], status["textLength"]) == (["vm-0"], "vm-0", 3)
    assert "status.phase" in (await event_notes(cluster.client, "ReconcileFailed"))[0]
    assert failed_writes or ready(status)[:2] == ("False", "ReconcileFailed")


@pytest.mark.parametrize(
    ("result", "phase"),
    [
        (lambda note: NoteStatus(phase=note.status.phase), "vm-0"),
        (lambda note: note.status.model_copy(update={"text_length": 3}), "vm-0"),
        (lambda note: NoteStatus(phase="done"), "done"),
        (lambda note: NoteStatus(phase=None), None),
    ],
)
async def test_a_result_that_states_an_assigned_field_counts(cluster, result, phase) -> None:
    async with cluster.manager(ordering([], returning(result))):
        status = await status_in(cluster, 30)
    assert (status.get("phase"), ready(status)[0]) == (phase, "True")


async def test_a_result_that_omits_an_assigned_condition_is_refused(cluster) -> None:
    def reconcile(note, context):
        note.status.conditions.append(Condition("Printed", "True", "Done"))
        return NoteStatus(conditions=[Condition("Bound", "True", "Done")])

    async with cluster.manager(controller_for(NOTES, Note, reconcile)):
        status = await status_in(cluster, 5)
    assert {each["type"] for each in status["conditions"]} == {"Ready", "Printed", "Bound"}
    assert (ready(status)[0], "Printed" in ready(status)[2]) == ("False", True)


async def test_a_result_that_omits_an_assigned_field_of_a_part_is_refused(fivespot_cluster) -> None:
    class Printer(Model):
        job: str = ""
        tray: str = ""

    class PrintStatus(NoteStatus):
        printer: Printer = Printer()

    class Printed(Note):
        status: PrintStatus = PrintStatus()

    def reconcile(note, context):
        note.status.printer.job = "17"
        return PrintStatus(printer=Printer(tray="A4"))

    cluster = fivespot_cluster
    await cluster.install(crd(group=NOTES.group, kind="Note", plural="notes", versions=[CrdVersion("v1", Printed)]))
    await cluster.client.apply(NOTES, A, {"spec": {}})
    async with cluster.manager(controller_for(NOTES, Printed, reconcile)):
        status = await status_in(cluster, 5)
    assert (status["printer"], "status.printer.job" in ready(status)[2]) == ({"job": "17", "tray": "A4"}, True)


class Progress(Model):
    phase: str = ""
    text_length: int = 0


class ProgressStruct(msgspec.Struct, rename="camel"):
    phase: str = "new"
    text_length: int = 0


@pytest.mark.parametrize("kind", [Progress, ProgressStruct])
async def test_the_default_of_another_model_does_not_undo_an_assignment(cluster, kind) -> None:
    made = []

    def reconcile(note, context):
        context.requeue_after = 60
        if not note.status.phase.startswith("vm"):
            made.append(f"vm-{len(made)}")
            note.status.phase = made[-1]
        return kind(text_length=3)

    if kind is Progress:
        model = create_model("Tracked", __base__=Model, status=(kind, kind()))
    else:
        model = msgspec.defstruct("Tracked", [("status", kind, msgspec.field(default_factory=kind))])
    async with cluster.manager(controller_for(NOTES, model, reconcile)):
        status = await status_in(cluster, 600)
    assert (made, status["phase"], status["textLength"]) == (["vm-0"], "vm-0", 3)
    assert "status.phase" in (await event_notes(cluster.client, "ReconcileFailed"))[0]


async def test_without_a_status_model_the_assignments_and_the_result_are_merged(cluster) -> None:
    made = []

    def reconcile(note, context):
        context.requeue_after = 60
        if "phase" not in note.setdefault("status", {}):
            made.append(f"vm-{len(made)}")
            note["status"]["phase"] = made[-1]
        return {"textLength": 3}

    async with cluster.manager(controller_for(NOTES, dict, reconcile), strict=True):
        status = await status_in(cluster, 600)
    assert (made, status["phase"], status["textLength"]) == (["vm-0"], "vm-0", 3)


@pytest.mark.parametrize("settings", [None, ELECTED], ids=["alone", "elected"])
async def test_what_was_assigned_outlasts_a_restart_during_the_run(cluster, settings) -> None:
    made = []
    for _ in range(2):
        async with cluster.manager(ordering(made, hang), settings=settings):
            await asyncio.sleep(1)
    status = await status_in(cluster, 0)
    assert (made, status["phase"], status["conditions"]) == (["vm-0"], "vm-0", [])


async def test_a_run_that_has_lost_the_lease_names_its_assignment_and_does_not_write_it(cluster) -> None:
    async def reconcile(note, context):
        note.status.phase = "vm-0"
        await hang(note, context)

    async with cluster.manager(controller_for(NOTES, Note, reconcile), settings=ELECTED):
        await asyncio.sleep(1)
        cluster.faults.add(Rule(Fail(500), resource="leases"))
        assert "phase" not in await status_in(cluster, 60)
    assert await event_notes(cluster.client, "StatusNotWritten")


@pytest.mark.parametrize("fault", [Fail(500), Latency(3600)], ids=str)
async def test_a_stop_names_an_assignment_that_the_server_does_not_take_and_goes_on(cluster, fault) -> None:
    fail_writes(cluster, fault, None)
    async with cluster.manager(ordering([], hang)):
        await asyncio.sleep(1)
    assert cluster.elapsed < 15
    assert await event_notes(cluster.client, "StatusNotWritten")


async def test_a_lost_race_writes_what_was_assigned_and_leaves_ready_to_its_generation(cluster) -> None:
    def reconcile(note, context):
        note.status.phase = note.spec.text
        if note.spec.text == "two":
            note.status.conditions = [Condition("Ordered", "True", "Paid")]
            raise LOST_RACE

    async with cluster.manager(controller_for(NOTES, Note, reconcile)):
        before = await status_in(cluster, 1)
        await edit(cluster, "two")
        after = await status_in(cluster, 5)
    assert find_condition(after["conditions"], "Ordered")
    assert {**after, "conditions": after["conditions"][:1]} == {**before, "phase": "two"}


class PlainStatus(msgspec.Struct):
    phase: str = ""


class PlainNote(msgspec.Struct):
    status: PlainStatus = msgspec.field(default_factory=PlainStatus)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("ending", ["None", "bug"])
@pytest.mark.parametrize("model", [dict, PlainNote])
async def test_what_was_assigned_is_written_for_a_model_without_ready(cluster, model, ending) -> None:
    def reconcile(note, context):
        status = note.setdefault("status", {}) if model is dict else note.status
        status.update(phase="Ordered") if model is dict else setattr(status, "phase", "Ordered")
        return ENDINGS[ending](note, context)

    async with cluster.manager(controller_for(NOTES, model, reconcile)):
        assert (await status_in(cluster, 5))["phase"] == "Ordered"


@pytest.mark.parametrize("ending", ["None", "bug", "later"])
async def test_what_finalize_has_assigned_is_written(cluster, ending) -> None:
    def finalize(note, context):
        note.status.phase = None
        context.requeue_after = 60 if ending == "later" else None
        return ENDINGS.get(ending, return_nothing)(note, context)

    options = {"finalizer": FINALIZER, "finalize": finalize, "when": lambda obj: not obj.head.labels}
    declared = controller_for(NOTES, Note, lambda *_: NoteStatus(phase="vm-0"), unselected="finalize", **options)
    async with cluster.manager(declared):
        assert (await status_in(cluster, 1))["phase"] == "vm-0"
        await cluster.client.patch(NOTES, A, merge_patch({"metadata": {"labels": {"a": "b"}}}))
        assert "phase" not in await status_in(cluster, 1)


@pytest.mark.parametrize("value", ["many", object()], ids=["refused", "no JSON"])
@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
async def test_an_assignment_that_cannot_be_written_does_not_hide_the_error(cluster, value) -> None:
    def reconcile(note, context):
        note.status.text_length = value
        raise TerminalError("no licence")

    async with cluster.manager(controller_for(NOTES, Note, reconcile)):
        assert ready(await status_in(cluster, 5)) == ("False", "ReconcileFailed", "no licence")
    assert await event_notes(cluster.client, "StatusNotWritten")


@pytest.mark.parametrize("edited", [False, True])
async def test_a_status_that_the_server_never_takes_holds_the_function_back_only_for_a_while(cluster, edited) -> None:
    made = []
    fail_writes(cluster, Fail(500), None)
    async with cluster.manager(ordering(made, return_the_status)):
        await asyncio.sleep(200)
        assert len(made) == 1
        await (edit(cluster, "two") if edited else asyncio.sleep(200))
        await asyncio.sleep(1)
        assert len(made) == 2
    assert await event_notes(cluster.client, "StatusNotWritten")


@pytest.mark.parametrize("fault", [Fail(500), Fail(403), Reset()], ids=str)
@pytest.mark.parametrize(
    "error", [TerminalError("no licence"), TemporaryError("no licence", delay=9000), None], ids=repr
)
async def test_a_lost_report_is_repeated(cluster, error, fault) -> None:
    class Stricter(Note):
        spec: dict[str, str]

        def model_post_init(self, _):
            if error is None and self.spec["text"] == "bad":
                raise ValueError("no licence")

    calls = []

    def reconcile(note, context):
        calls.append(cluster.elapsed)
        if note.spec["text"] == "bad":
            raise error

    async with cluster.manager(controller_for(NOTES, Stricter, reconcile), strict=True):
        assert ready(await status_in(cluster, 1))[0] == "True"
        fail_writes(cluster, fault, 3)
        await edit(cluster, "bad")
        state, _, message = ready(await status_in(cluster, 600))
    assert (state, "no licence" in message, max(calls) < 10) == ("False", True, True)


@pytest.mark.parametrize("ending", ["None", "the status", "bug", "wait"])
@pytest.mark.parametrize("field", ["phase", "fase"], ids=["older definition", "misspelt"])
async def test_a_field_that_the_server_drops_is_named_and_ends_the_runs(fivespot_cluster, field, ending) -> None:
    cluster, made, definition = fivespot_cluster, [], copy.deepcopy(DEFINITION)
    schema = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    schema["properties"]["status"]["properties"].pop(field, None)
    await cluster.install(definition)
    await cluster.client.apply(NOTES, A, {"spec": {}})
    async with cluster.manager(ordering(made, ENDINGS[ending], field)):
        state, _, message = ready(await status_in(cluster, 600))
    assert (made, state, f"status.{field}" in message) == (["vm-0"], "False", True)
    assert await event_notes(cluster.client, "StatusNotWritten") == [message]


async def test_a_dropped_field_halts_an_object_until_it_is_edited_or_deleted(cluster) -> None:
    made = []

    async def reconcile(note, context):
        made.append(f"vm-{len(made)}")
        note.status.fase = made[-1]
        await context.apply(CONFIG_MAPS, {"data": {"machine": made[-1]}})

    options = {"owns": [CONFIG_MAPS], "finalizer": FINALIZER, "finalize": lambda *_: None}
    async with cluster.manager(controller_for(NOTES, Note, reconcile, **options)):
        for step in "abc":
            await asyncio.sleep(10)
            await cluster.client.patch(CONFIG_MAPS, A, merge_patch({"metadata": {"labels": {"rollout": step}}}))
        assert (ready(await status_in(cluster, 10))[0], len(made)) == ("False", 1)
        await edit(cluster, "two")
        await asyncio.sleep(10)
        assert len(made) == 2
        await cluster.client.delete(NOTES, A, uid=(await cluster.client.get(NOTES, A)).head.uid)
        await asyncio.sleep(10)
        assert not await cluster.client.list(NOTES)


class Port(Model):
    number: int = 0


class PortsStatus(NoteStatus):
    main: Port | None = None
    others: list[Port] | None = None


class PortsNote(Note):
    status: PortsStatus = PortsStatus()


@pytest.mark.parametrize("model", [PortsNote, dict])
@pytest.mark.parametrize(
    ("result", "dropped"),
    [
        ({"main": {"number": 1, "nmae": "web"}}, "status.main.nmae"),
        ({"others": [{"number": 1}, {"nmber": 2}]}, "status.others[].nmber"),
        ({"main": {"number": 1}, "newer": {"count": 0, "names": []}}, None),
    ],
)
async def test_a_dropped_field_is_found_at_any_depth_unless_it_is_empty(
    fivespot_cluster, model, result, dropped
) -> None:
    cluster = fivespot_cluster
    await cluster.install(crd(group=NOTES.group, kind="Note", plural="notes", versions=[CrdVersion("v1", PortsNote)]))
    await cluster.client.apply(NOTES, A, {"spec": {}})
    async with cluster.manager(controller_for(NOTES, model, lambda *_: result), strict=True):
        await asyncio.sleep(60)
    notes = await event_notes(cluster.client, "StatusNotWritten")
    assert [f"store {dropped}." in note for note in notes] == ([True] if dropped else [])


async def test_a_child_with_an_unknown_field_is_not_created(cluster) -> None:
    async def reconcile(note, context):
        await context.create(CONFIG_MAPS, {"dtaa": {"text": note.spec.text}})

    async with cluster.manager(controller_for(NOTES, Note, reconcile, owns=[CONFIG_MAPS]), strict=True):
        assert 'unknown field "dtaa"' in ready(await status_in(cluster, 5))[2]
    assert not await cluster.client.list(CONFIG_MAPS, "default")
