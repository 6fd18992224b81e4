"""The steps of a plan as they are sent, and refusals of the API server as people and the retries see them."""

from __future__ import annotations

import pytest

from fivespot.api import names
from fivespot.controllers.scheduledmachine.act.steps import StepRunner, changed_world
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.plan import (
    CreateChildren,
    CreateReleasingMachine,
    DeleteChildren,
    DeleteMachine,
    DropFinalizer,
    PatchMachine,
    StepResults,
)
from fivespot.controllers.scheduledmachine.decide.step_errors import refusal
from fivespot.lending.controls import Want
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import ForbiddenError, InvalidError, Object
from fivespot.runtime.errors import StaleReadError, StatusCause
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.act.scripted import (
    BROKEN,
    CONFLICT,
    FORBIDDEN,
    MACHINES,
    Scripted,
    scheduled_machine,
)
from unit.controllers.scheduledmachine.build import RESOURCES, adopted, machine, snapshot

REQUEST = "create machines.cluster.x-k8s.io team-a/web-1"


@pytest.mark.contract("B4.1")
def test_a_namespace_that_terminates_and_a_quota_may_pass_and_are_not_stalled() -> None:
    cause = StatusCause("NamespaceTerminating", "namespace team-a is being terminated", "metadata.namespace")
    ending = ForbiddenError(403, "Forbidden", "team-a is being terminated", request=REQUEST, causes=[cause])
    quota = ForbiddenError(403, "Forbidden", "exceeded quota: c, used: 3", request=REQUEST)
    right = ForbiddenError(403, "Forbidden", "is forbidden: User x cannot create", request=REQUEST)
    assert not refusal(ending, "MachineCreationFailed").stalled
    assert not refusal(quota, "MachineCreationFailed").stalled
    assert refusal(right, "MachineCreationFailed").stalled


def test_the_remedy_of_a_refused_deletion_is_no_edit_of_the_spec() -> None:
    error = InvalidError(422, "Invalid", "no", request="delete machines.cluster.x-k8s.io team-a/web-1")
    assert "correct the spec" not in refusal(error, "MachineDeletionFailed").message


@pytest.mark.parametrize(
    ("message", "remedy"),
    [
        ('admission webhook "a.example.com" denied the request', "contact the owner of that admission rule"),
        ("ValidatingAdmissionPolicy 'a' with binding 'a' denied request", "contact the owner of that admission rule"),
        ("exceeded quota: c, used: 3", "raise the quota or free some of it"),
    ],
)
def test_a_refusal_ends_with_the_remedy_for_its_cause(message: str, remedy: str) -> None:
    error = ForbiddenError(403, "Forbidden", message, request=REQUEST)
    assert refusal(error, "MachineCreationFailed").message.endswith(remedy)


@pytest.mark.parametrize("words", ['admission webhook "w" denied the request', "policy 'p' denied request"])
def test_a_denial_by_admission_points_to_the_owner_of_the_rule(words: str) -> None:
    refused = refusal(InvalidError(422, "Invalid", words, request=REQUEST), "MachineCreationFailed")
    assert "contact the owner of that admission rule" in refused.message


def test_a_creation_is_reported_without_another_evaluation() -> None:
    assert not changed_world(decide(snapshot()), StepResults(vanished=True))


def test_a_webhook_that_names_an_invalid_field_asks_for_an_edit_of_the_spec() -> None:
    cause = StatusCause("FieldValueInvalid", "must be a valid semantic version", "spec.version")
    words = 'admission webhook "validation.machine.cluster.x-k8s.io" denied the request: spec.version: Invalid value'
    error = InvalidError(422, "Invalid", words, request=REQUEST, causes=[cause])
    assert refusal(error, "MachineCreationFailed").message.endswith("correct the spec")


PATCH = PatchMachine(machine(), drain_seconds=60)
PREPARE, DELETE, CLEAN = replace(PATCH, optional=True), DeleteMachine(machine()), DeleteChildren(adopted())
PAUSED = machine(annotations={names.ANNOTATION_PAUSED: ""})


async def carry_out(client, *steps, machines=MACHINES, want=Want.INACTIVE, outage=""):
    s = snapshot(machine=machine(), machines_outage=outage)
    plan = replace(decide(s), steps=steps, want=want)
    return plan, await StepRunner(client, SCHEDULED_MACHINES).act(s, scheduled_machine(), plan, machines, RESOURCES)


@pytest.mark.parametrize(
    ("steps", "error", "outcome", "deleted"),
    [
        ((PATCH, DELETE), FORBIDDEN, "refused", False),
        ((PATCH, DELETE), BROKEN, "failure", False),
        ((PATCH, DropFinalizer()), BROKEN, "failure", False),
        ((PREPARE, DELETE), FORBIDDEN, "unprepared", True),
        ((PREPARE, DELETE), CONFLICT, "unprepared", True),
        ((PREPARE,), BROKEN, "unprepared", False),
        ((PREPARE,), CONFLICT, "failure", False),
    ],
)
async def test_only_an_optional_step_can_fail_without_ending_the_plan(steps, error, outcome, deleted):
    client = Scripted({"patch Machine": error})
    _, results = await carry_out(client, *steps)
    assert [name for name in ("refused", "failure", "unprepared", "let_go") if getattr(results, name)] == [outcome]
    assert ("delete Machine" in client.sent) is deleted


@pytest.mark.parametrize(
    ("outage", "want", "live", "version"),
    [
        ("broken", Want.INACTIVE, machine(), 45),
        ("", Want.INACTIVE, machine(), 40),
        ("broken", Want.ACTIVE, machine(), 40),
        ("broken", Want.INACTIVE, machine(uid="m-2"), 40),
        ("broken", Want.INACTIVE, machine(ours=False), 40),
        ("broken", Want.INACTIVE, PAUSED, 40),
        ("broken", Want.KILLED, PAUSED, 45),
    ],
)
async def test_without_a_watch_the_live_version_is_deleted_if_the_decision_still_holds(outage, want, live, version):
    client = Scripted({"get Machine": Object(b"{}", replace(live.head, version=45))})
    await carry_out(client, DELETE, want=want, outage=outage)
    assert client.last["delete Machine"].version == version


@pytest.mark.parametrize(
    "step", [PATCH, DELETE, CreateChildren((), False), CreateReleasingMachine(adopted()[1], False)]
)
async def test_a_step_fails_as_stale_when_machines_are_no_longer_served(step):
    _, results = await carry_out(Scripted(), step, machines=None, outage="broken")
    assert isinstance(results.failure, StaleReadError)


@pytest.mark.parametrize(
    ("steps", "answer", "again"),
    [
        ((CLEAN,), None, True),
        ((CLEAN,), scheduled_machine(), False),
        ((CLEAN,), FORBIDDEN, False),
        ((DELETE, CLEAN), None, False),
        ((), None, False),
    ],
)
async def test_only_leftovers_that_vanish_at_once_call_for_another_evaluation(steps, answer, again):
    assert changed_world(*await carry_out(Scripted({"delete StandInMachine": answer}), *steps)) is again
