"""The drain of a Machine that is on its way out, and what status says of it, whatever takes it away."""

from datetime import timedelta

import pytest

from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.drain import drain_end, drain_message, drain_patch, edited_drain_patch
from fivespot.controllers.scheduledmachine.decide.plan import DeleteMachine, PatchMachine
from fivespot.controllers.scheduledmachine.observe.booking import Booking
from fivespot.lending.cluster_api import EXCLUDE_DRAIN, EXCLUDE_VOLUMES, Known
from fivespot.lending.controls import Want
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import (
    DOWN,
    HASH,
    NOW,
    UP,
    at,
    head,
    machine,
    ready_machine,
    refusal,
    snapshot,
    spec,
    steps,
    stored_status,
)
from unit.controllers.scheduledmachine.decide.deadlines import closing, draining, lent, minute

CAUSES = {
    "close": snapshot(DOWN),
    "close without drain": snapshot(DOWN, spec=spec(drain_timeout=timedelta(0))),
    "deadline": lent(DOWN, 0),
    "disabled": snapshot(UP, spec=spec(enabled=False)),
    "deletion": snapshot(UP, head=head(deleted=at(seconds=10))),
    "emergency": snapshot(UP, head=head(annotations={ANNOTATION_EMERGENCY: "{}"})),
    "kill switch": snapshot(UP, spec=spec(kill_switch=True)),
}


def seeing(cause, machine, **world):
    s = CAUSES[cause]
    return replace(s, world=replace(s.world, machine=machine, **world))


@pytest.mark.parametrize(
    ("cause", "named"),
    [
        ("close", None),
        ("close without drain", "nodeDrainTimeout"),
        ("deadline", "spec.handback"),
        ("emergency", "emergency"),
        ("kill switch", "kill switch"),
    ],
)
def test_a_drain_that_is_left_out_is_put_down_to_its_cause(cause, named):
    going = draining(-60, 0)
    going = replace(going, head=replace(going.head, annotations=going.head.annotations | {EXCLUDE_DRAIN: "true"}))
    message = decide(seeing(cause, going)).message
    causes = ("nodeDrainTimeout", "spec.handback", "emergency", "kill switch", "booking")
    assert [each for each in causes if each in message] == ([named] if named else [])


@pytest.mark.parametrize("cause", CAUSES)
@pytest.mark.parametrize("obstacle", [{}, {"refusal": refusal(reason="MachineDeletionFailed")}, {"deletion_wait": 30}])
def test_a_deletion_that_has_begun_waits_for_no_grace_period_slot_or_retry(cause, obstacle):
    plan = decide(replace(seeing(cause, ready_machine(deleting=True)), **obstacle))
    assert (plan.next_cleanup, steps(plan, DeleteMachine)) == (None, [])
    assert "deleted" in plan.message


@pytest.mark.parametrize("cause", CAUSES)
@pytest.mark.parametrize("why", ["", "Machines cannot be listed: 403"])
def test_nothing_is_done_before_machines_are_known_and_the_wait_has_a_reason(cause, why):
    plan = decide(seeing(cause, None, machine_known=Known.UNKNOWN, machine_why=why))
    assert plan.steps == ()
    assert plan.why_waiting
    assert why in plan.why_waiting


EXCLUDED = {EXCLUDE_DRAIN: "", EXCLUDE_VOLUMES: ""}
KILLED = EXCLUDED | {names.ANNOTATION_DRAIN_EXCLUDED_BY: "killSwitch", names.ANNOTATION_TEMPLATE_HASH: HASH}
EDITED = {names.ANNOTATION_TEMPLATE_HASH: "older"}


def timeouts(found, ends=None, seconds=300, **changes):
    s = snapshot(spec=spec(drain_timeout=timedelta(seconds=seconds)), **changes)
    patches = drain_patch(s, Want.INACTIVE, found, None if ends is None else NOW + timedelta(seconds=ends))
    assert all(patch.optional for patch in patches)
    return [patch.drain_seconds for patch in patches]


@pytest.mark.parametrize(
    ("found", "seconds", "patched"),
    [
        (machine(drain_seconds=7), 300, []),
        (machine(annotations=EDITED), 300, []),
        (machine(annotations=EDITED), 60, [60]),
        (machine(annotations=EDITED, drain_seconds=None), 0, [0]),
        (machine(annotations=EDITED | EXCLUDED, drain_seconds=None), 0, []),
        (machine(annotations=EDITED | {names.ANNOTATION_DRAIN_SECONDS: "60"}), 60, []),
        (machine(annotations=EDITED | {names.ANNOTATION_DRAIN_SECONDS: "9" * 10}), 300, []),
        (machine(annotations={}, drain_seconds=None), 300, [300]),
        (machine(annotations={}, drain_seconds=7), 300, []),
        (machine(annotations={}, drain_seconds=7), 0, [0]),
        (machine(annotations=EXCLUDED, drain_seconds=None), 300, []),
        (machine(annotations=KILLED), 300, [300]),
        (machine(annotations=KILLED, deleting=True), 300, []),
    ],
)
def test_the_timeout_follows_the_spec_and_leaves_a_persons_setting(found, seconds, patched):
    assert timeouts(found, seconds=seconds) == patched


@pytest.mark.parametrize(
    ("found", "ends", "patched"),
    [
        (machine(), 900, []),
        (machine(), 270, []),
        (machine(), 268.2, [269]),
        (machine(), 0, [0]),
        (draining(-1), 60, [120]),
        (draining(1), 10, [1]),
        (draining(0, 0), 10, [10]),
        (draining(-1, deleting_reason="WaitingForInfrastructureDeletion"), 0, []),
    ],
)
def test_a_deadline_shortens_an_unfinished_drain_where_that_is_worth_a_request(found, ends, patched):
    assert timeouts(found, ends) == patched


def test_a_short_drain_is_left_out_once_the_spec_asks_for_none():
    assert timeouts(draining(0, 10), 60, seconds=0) == [0]


def test_the_stop_holds_back_only_a_deadline_and_a_refusal_every_patch():
    assert timeouts(draining(0), 0, stopped="audit") == []
    assert timeouts(draining(0), stopped="audit") == [300]
    assert timeouts(draining(0), refusal=refusal(optional=True)) == []


@pytest.mark.parametrize(
    ("found", "undone"), [(machine(annotations=KILLED), True), (draining(0, 0), True), (draining(0), False)]
)
def test_only_our_own_exclusion_of_the_drain_is_undone(found, undone):
    [patch] = drain_patch(snapshot(), Want.INACTIVE, found, None)
    assert ((EXCLUDE_DRAIN, None) in patch.annotations) is undone


EMERGENCY = CAUSES["emergency"].head


@pytest.mark.contract("B11.4")
@pytest.mark.parametrize(
    ("s", "end"),
    [
        (lent(UP), None),
        (lent(closing(10)), 8),
        (lent(closing(2)), 1),
        (lent(closing(2), machine=draining(-0.5)), 0.5),
        (lent(UP, head=EMERGENCY), 1),
        (lent(UP, head=EMERGENCY, machine=draining(-3)), -2),
        (lent(closing(10), head=EMERGENCY), 1),
    ],
)
def test_a_drain_ends_with_the_reserve_or_a_minute_after_the_deletion_in_an_emergency(s, end):
    assert drain_end(s, s.machine) == (end and minute(end))


@pytest.mark.contract("B2.6")
def test_only_the_kill_switch_marks_the_drain_as_excluded_by_it():
    [patch] = drain_patch(snapshot(), Want.KILLED, machine(), None)
    assert dict(patch.annotations) == EXCLUDED | {names.ANNOTATION_DRAIN_EXCLUDED_BY: "killSwitch"}
    assert drain_patch(snapshot(), Want.STOPPED_ON_HOST, machine(), NOW) == (
        PatchMachine(machine(), drain_seconds=0, optional=True),
    )


def test_a_machine_that_outlives_the_kill_switch_loses_all_of_its_annotations():
    [patch] = drain_patch(snapshot(), Want.INACTIVE, machine(annotations=KILLED), None)
    assert dict(patch.annotations) == dict.fromkeys((*EXCLUDED, names.ANNOTATION_DRAIN_EXCLUDED_BY))


@pytest.mark.parametrize(
    ("found", "ends", "patched"),
    [
        (draining(0, 100), 130, []),
        (draining(0, 100), 131, [131]),
        (draining(0, 100), 69, [69]),
        (machine(annotations={}, drain_seconds=None), 60, [60]),
        (machine(annotations={}, drain_seconds=None, deleting_reason="DeletingNode"), 0, [0]),
        (machine(annotations=EDITED, drain_seconds=None), 900, [300]),
    ],
)
def test_the_timeout_follows_a_deadline_that_moves_by_more_than_30_seconds(found, ends, patched):
    assert timeouts(found, ends) == patched


def test_the_longest_timeout_that_was_set_is_not_set_again():
    assert timeouts(draining(0, 999_999_999), seconds=999_999_999) == []


def made_from(template, found):
    notes = found.head.annotations | {names.ANNOTATION_TEMPLATE_HASH: template}
    return replace(found, head=replace(found.head, annotations=notes))


@pytest.mark.contract("B2.5")
@pytest.mark.parametrize(
    ("found", "own_shutdown", "patched"),
    [
        (draining(0, 60), True, []),
        (draining(0, 60), False, [300]),
        (draining(0, 600), True, [300]),
        (made_from("older", draining(0, 60)), True, [300]),
        (made_from("older", draining(0, 60, deleting_reason="DeletingNode")), False, []),
        (
            machine(annotations={names.ANNOTATION_TEMPLATE_HASH: HASH, names.ANNOTATION_DRAIN_SECONDS: "60"}),
            True,
            [300],
        ),
    ],
)
def test_a_machine_that_is_replaced_gets_the_timeout_of_the_spec_unless_we_shortened_it(found, own_shutdown, patched):
    s = snapshot(machine=found, stored=stored_status(shutdownRequestedTime=at(minutes=9) if own_shutdown else None))
    assert [patch.drain_seconds for patch in edited_drain_patch(s, found)] == patched


@pytest.mark.contract("B2.5")
@pytest.mark.parametrize(
    ("found", "patched", "told"),
    [
        (machine(drain_seconds=420), None, "7 min"),
        (machine(drain_seconds=420), 180, "3 min"),
        (machine(drain_seconds=420), 0, "without drain"),
        (machine(drain_seconds=None), None, "no time limit"),
        (machine(annotations=EXCLUDED), None, "without drain"),
        (machine(annotations=EXCLUDED), 180, "3 min"),
    ],
)
def test_status_states_the_drain_that_the_machine_has_once_it_is_patched(found, patched, told):
    patch = () if patched is None else (PatchMachine(found, drain_seconds=patched),)
    assert drain_message(snapshot(), Want.INACTIVE, found, patch).endswith(told)


BOOKING = Booking(NOW, None, "booked")


@pytest.mark.parametrize(
    ("s", "want", "named"),
    [
        (snapshot(booking=BOOKING), Want.BOOKED, "booking"),
        (snapshot(booking=BOOKING), Want.RECLAIMED, "booking"),
        (lent(UP, booking=BOOKING), Want.BOOKED, "booking"),
        (lent(DOWN, booking=BOOKING), Want.INACTIVE, "spec.handback"),
        (snapshot(booking=BOOKING, spec=spec(drain_timeout=timedelta())), Want.BOOKED, "nodeDrainTimeout"),
    ],
)
def test_a_booking_is_blamed_for_a_missing_drain_unless_the_spec_is_the_cause(s, want, named):
    message = drain_message(s, want, machine(annotations=EXCLUDED), ())
    assert [each for each in ("booking", "spec.handback", "nodeDrainTimeout") if each in message] == [named]


def test_status_adds_what_the_deletion_waits_for_and_why_a_patch_was_refused():
    def message(s, **view):
        return drain_message(s, Want.INACTIVE, machine(**view), ())

    plain = message(snapshot())
    assert message(snapshot(), deleting_reason="DrainingNode") == f"{plain}: DrainingNode"
    assert message(snapshot(), deleting_reason="DrainingNode", deleting_message="PDB web") == f"{plain}: PDB web"
    refused = message(snapshot(refusal=refusal(optional=True)))
    assert refused.startswith(plain)
    assert "quota exceeded" in refused
