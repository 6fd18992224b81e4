"""The adoption of a restored Machine."""

from __future__ import annotations

import pytest

from fivespot.api import names
from fivespot.controllers.scheduledmachine.decide.plan import DeleteMachine, DropFinalizer, PatchMachine
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import UID, UP, head, judged, ready_machine, snapshot, spec, steps

pytestmark = pytest.mark.contract("B16.1")


def restored(recorded="uid-before"):
    found = ready_machine(cluster="prod")
    notes = found.head.annotations | {names.ANNOTATION_UID: recorded}
    return replace(found, head=replace(found.head, owners=(), annotations=notes))


def test_it_is_adopted_before_anything_else_is_done_to_it():
    plan, _ = judged(snapshot(UP, machine=restored(), spec=spec(kill_switch=True)))
    assert (plan.steps[0].adopt, plan.steps[0].annotations) == (True, ()), "it must stay adoptable"
    assert steps(plan, DeleteMachine)


@pytest.mark.parametrize("frozen", [{"head": head(annotations={names.ANNOTATION_PAUSED: ""})}, {"stopped": "stop"}])
def test_a_frozen_one_counts_as_ours_and_causes_no_write_or_run(frozen):
    plan, status = judged(snapshot(UP, machine=restored(), **frozen))
    assert (plan.steps, plan.wake, status["phase"]) == ((), None, "Active")


def test_one_that_a_person_let_go_is_not_taken_again():
    plan, status = judged(snapshot(UP, machine=restored(UID)))
    assert (steps(plan, PatchMachine), status["phase"]) == ([], "Error")


def test_one_that_a_deletion_has_orphaned_stays():
    plan, _ = judged(snapshot(UP, machine=restored(), children=(), head=head(deleted="2026-11-30T08:59:00Z")))
    assert plan.steps == (DropFinalizer(),)
    assert [event.reason for event in plan.events] == ["MachineLeftBehind"]
