"""What delays the deletion of a Machine: its grace period, a doubtful verdict, and the deletion rate limit."""

from datetime import timedelta

import pytest

from fivespot.api import Phase, Reason, names
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, Reclaim
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.down import grace_end, grace_period, is_limited, reference_changed
from fivespot.controllers.scheduledmachine.decide.plan import DeleteMachine
from fivespot.controllers.scheduledmachine.observe.booking import Booking
from fivespot.controllers.scheduledmachine.observe.siblings import Siblings, TakenBack
from fivespot.lending.controls import Want
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import (
    BLIND,
    CLUSTER,
    DOWN,
    HOURS,
    LOST,
    NOW,
    OTHER,
    entries,
    head,
    machine,
    ready_machine,
    snapshot,
    spec,
    status,
    steps,
    stored_status,
)
from unit.controllers.scheduledmachine.decide.deadlines import MINUTE, closing, draining, drains, lent, minute, shown

SECOND = 1 / 60
OVER = stored_status(active=False, shutdownRequestedTime=shown(-5))


def running(resolution=DOWN, **changes):
    return snapshot(resolution, **{"machine": ready_machine()} | changes)


def reclaimed(**reclaim):
    return {"head": head(annotations={ANNOTATION_RECLAIM: Reclaim(**reclaim).encode()})}


def booked(start, *, limited=False):
    return {"booking": Booking(minute(start), None, "booked", limited)}


def deletes(s):
    return bool(steps(decide(s), DeleteMachine))


# The grace period -----------------------------------------------------------------------------------------------

SETTINGS = ("gracefulShutdownTimeout", "--shortest-grace", "spec.handback", "booking")


@pytest.mark.parametrize(
    ("s", "end", "setting"),
    [
        (running(), 5, "gracefulShutdownTimeout"),
        (running(shortest_grace=5 * MINUTE), 5, "gracefulShutdownTimeout"),
        (running(shortest_grace=8 * MINUTE), 8, "--shortest-grace"),
        (lent(DOWN, 14), 2, "spec.handback"),
        (lent(DOWN, 14, shortest_grace=3 * MINUTE), 3, "--shortest-grace"),
        (running(**booked(9)), 2, "booking"),
    ],
)
def test_status_names_the_end_of_the_grace_period_and_the_setting_that_decides_it(s, end, setting):
    plan = decide(s)
    assert (plan.next_cleanup, plan.events) == (minute(end), ())
    assert shown(end) in plan.message
    assert [each for each in SETTINGS if each in plan.message] == [setting]


@pytest.mark.parametrize(("shortest", "length"), [(4, 5), (6, 6)])
def test_the_administrators_shortest_grace_only_prolongs_a_grace_period(shortest, length):
    assert grace_period(running(shortest_grace=shortest * MINUTE))[0] == length * MINUTE


@pytest.mark.contract("B1.21")
def test_the_machine_stays_until_the_last_second_of_its_grace_period():
    assert not deletes(running(stored=OVER, now=minute(-SECOND)))
    assert deletes(running(stored=OVER))


@pytest.mark.contract("B11.2")
@pytest.mark.parametrize(("want", "end"), [(Want.HANDING_BACK, 65), (Want.DISABLED, 5)])
def test_only_the_grace_period_of_an_early_hand_back_counts_from_the_coming_close(want, end):
    assert grace_end(lent(closing(60), 60), want, NOW) == minute(end)


def restored(found):
    """The Machine as a restore creates it: without an owner."""
    return replace(found, cluster="prod", head=replace(found.head, owners=()))


COPY = {"restoredMachineUID": "m-1", "history": {"periods": []}}


@pytest.mark.contract("B16.4")
@pytest.mark.parametrize(
    ("found", "known", "end"),
    [
        (restored(ready_machine()), COPY, 0),
        (machine(), COPY, 0),
        (ready_machine(), COPY, 5),
        (restored(ready_machine(annotations={names.ANNOTATION_UID: "earlier-uid"})), {}, 5),
    ],
    ids=["copy", "adopted copy", "adopted copy with a Node", "moved"],
)
def test_a_backups_copy_of_a_machine_that_runs_no_jobs_gets_no_grace(found, known, end):
    assert decide(running(machine=found, stored=stored_status(**known))).next_cleanup == (minute(end) if end else None)


# A schedule that has never resolved -----------------------------------------------------------------------------


def changed_at(count, **more):
    """The status since ``spec.schedule`` names OTHER."""
    written = status(OTHER, active=None, **more)
    written["spotSchedule"]["referenceChangedTime"] = None if count is None else shown(count)
    return stored_status(written)


@pytest.mark.contract("B1.22")
@pytest.mark.parametrize(
    ("stored", "changed"),
    [
        (stored_status({}), None),
        (stored_status(status(None)), None),
        (stored_status(status(HOURS)), 0),
        (changed_at(None), None),
        (changed_at(-3), -3),
        (changed_at(SECOND), SECOND),
        (changed_at(2 * SECOND), 0),
    ],
)
def test_a_change_of_the_schedule_keeps_its_time_unless_that_lies_in_the_future(stored, changed):
    found = reference_changed(running(LOST, spec=spec(schedule=OTHER), stored=stored))
    assert found == (None if changed is None else minute(changed))


@pytest.mark.contract("B1.22")
@pytest.mark.parametrize(
    ("stored", "end"),
    [
        (stored_status(), 5),
        (changed_at(-2, shutdownRequestedTime=shown(-30)), 3),
        (changed_at(None, shutdownRequestedTime=shown(-1)), 4),
    ],
)
def test_a_schedule_that_never_resolved_leaves_five_minutes_to_correct_it_and_warns_once(stored, end):
    plan = decide(running(LOST, spec=spec(schedule=OTHER, grace=timedelta()), stored=stored))
    [event] = plan.events
    assert (plan.steps, plan.next_cleanup) == ((), minute(end))
    assert (event.reason, event.warning, event.once) == (Reason.SCHEDULE_REFERENCE_UNRESOLVED, True, f"m-1/{OTHER}")
    assert shown(end) in event.message
    assert "spec.handback" not in plan.message


@pytest.mark.contract("B1.22")
def test_a_schedule_that_never_resolved_does_not_delay_a_removal_for_another_cause():
    plan = decide(running(LOST, spec=spec(schedule=OTHER, grace=MINUTE, enabled=False)))
    assert (plan.next_cleanup, plan.events) == (minute(1), ())


# A verdict that may be outdated ---------------------------------------------------------------------------------


@pytest.mark.contract("A15")
def test_an_unreadable_schedule_begins_no_grace_period_and_does_not_prevent_that_of_another_cause():
    s = running(BLIND, stored=stored_status(active=False), unreadable_for=600.0)
    plan = decide(s)
    assert (plan.phase, plan.reason) == (Phase.ACTIVE, Reason.AWAITING_SCHEDULE)
    assert (plan.shutdown_requested, plan.machine) == (None, s.machine)
    assert decide(replace(s, spec=spec(enabled=False))).next_cleanup == minute(5)


@pytest.mark.contract("A15")
def test_a_new_leader_deletes_by_a_stored_verdict_only_once_the_schedule_has_been_unreadable_for_30_seconds():
    s = running(BLIND, stored=OVER, unreadable_for=29.9)
    plan = decide(s)
    assert (plan.steps, plan.quiet, plan.shutdown_requested, plan.machine) == ((), True, minute(-5), s.machine)
    assert deletes(replace(s, unreadable_for=30.0))
    assert deletes(replace(s, spec=spec(enabled=False)))


@pytest.mark.contract("A15")
def test_a_new_leader_does_not_go_on_with_an_early_hand_back_before_it_has_read_the_schedule():
    due = stored_status(conditions=entries(("Scheduled", "False", "HandingBack")), handbackClose=shown(10))
    plan = decide(lent(BLIND, stored=due))
    assert (plan.want, plan.steps, plan.shutdown_requested) == (Want.HANDING_BACK, (), NOW)


@pytest.mark.parametrize(
    "s",
    [
        running(stored=OVER),
        running(stored=OVER, deletion_wait=30.0),
        running(spec=spec(grace=timedelta())),
        running(LOST, stored=OVER),
        lent(closing(12)),
        lent(closing(3)),
        lent(DOWN),
    ],
    ids=["grace over", "rate limited", "no grace", "held verdict", "early", "short drain", "deadline"],
)
def test_no_machine_is_deleted_by_its_schedule_while_the_schedules_are_listed_again(s):
    assert deletes(replace(s, deletion_wait=0.0))
    plan = decide(replace(s, schedule_relisting=True))
    assert (plan.steps, plan.quiet, plan.wake) == ((), True, NOW + timedelta(seconds=1))
    assert plan.shutdown_requested == s.stored.latest.shutdown_requested_time
    assert "listed" in plan.why_waiting


@pytest.mark.parametrize(
    "cause",
    [
        {"spec": spec(enabled=False)},
        {"spec": spec(kill_switch=True)},
        {"head": head(deleted=shown(0))},
        reclaimed(),
        booked(7),
    ],
    ids=["disabled", "kill switch", "deletion", "reclaim", "booking"],
)
def test_a_deletion_for_another_cause_does_not_wait_until_the_schedules_are_listed_again(cause):
    assert deletes(running(stored=OVER, schedule_relisting=True, **cause))


def test_grace_and_a_drain_that_has_begun_go_on_while_the_schedules_are_listed_again():
    assert decide(running(schedule_relisting=True)).next_cleanup == minute(5)
    assert drains(decide(lent(closing(1), machine=draining(-11), schedule_relisting=True))) == [0]


# The deletion rate limit ----------------------------------------------------------------------------------------


def taken_back(*, limited):
    return {"siblings": Siblings(taken_back=TakenBack("reclaimed on web-2", limited=limited))}


@pytest.mark.contract("B8.3")
@pytest.mark.parametrize(
    ("want", "changes", "limited"),
    [
        (Want.INACTIVE, {}, True),
        (Want.HANDING_BACK, {}, True),
        (Want.DISABLED, {}, True),
        (Want.ACTIVE, {}, False),
        (Want.KILLED, {}, False),
        (Want.INACTIVE, {"machine": None}, False),
        (
            Want.RECLAIMED,
            {"head": head(deleted=shown(0), annotations=reclaimed(limited=True)["head"].annotations)},
            False,
        ),
        (Want.RECLAIMED, reclaimed(limited=True) | {"cluster": replace(CLUSTER, deleting=True)}, False),
        (Want.TAKEN_BACK, taken_back(limited=True), True),
        (Want.TAKEN_BACK, taken_back(limited=False), False),
        (Want.RECLAIMED, reclaimed(limited=True) | taken_back(limited=False), False),
        (Want.BOOKED, booked(7, limited=True), True),
        (Want.BOOKED, booked(7), False),
        (Want.INACTIVE, booked(7 + SECOND), True),
    ],
)
def test_the_deletion_limit_applies_unless_somebody_has_asked_for_this_one_machine(want, changes, limited):
    assert is_limited(running(**changes), want) is limited


@pytest.mark.contract("B8.3")
@pytest.mark.parametrize(
    ("cause", "waits"),
    [
        ({}, True),
        (reclaimed(now=True, limited=True), True),
        (reclaimed(now=True), False),
        ({"head": head(annotations={ANNOTATION_EMERGENCY: "{}"})}, False),
        ({"spec": spec(kill_switch=True)}, False),
    ],
)
def test_a_deletion_without_grace_waits_for_a_slot_only_if_its_reclaim_says_so(cause, waits):
    s = running(stored=OVER, deletion_wait=0.5, **cause)
    assert deletes(s) is not waits
    assert decide(s).shutdown_requested == minute(-5)


@pytest.mark.contract("B8.3")
@pytest.mark.parametrize(("announced", "expected"), [(None, 91), (96, 96), (97, 91)])
def test_a_deletion_that_waits_for_a_slot_says_when_it_expects_it_and_wakes_then(announced, expected):
    stored = stored_status(nextCleanup=announced and shown(announced * SECOND))
    plan = decide(running(spec=spec(grace=timedelta()), stored=stored, deletion_wait=90.5))
    assert (plan.phase, plan.reason, plan.shutdown_requested) == (
        Phase.SHUTTING_DOWN,
        Reason.DELETION_RATE_LIMITED,
        NOW,
    )
    assert (plan.next_cleanup, plan.wake) == (minute(expected * SECOND), NOW + timedelta(seconds=90.5))
    assert shown(expected * SECOND) in plan.message
