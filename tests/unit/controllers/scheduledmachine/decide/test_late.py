"""Condition Late, its events and its metric."""

from __future__ import annotations

import asyncio
from datetime import timedelta

import pytest

from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.late import timeliness
from fivespot.controllers.scheduledmachine.observe.booking import Booking
from fivespot.controllers.scheduledmachine.observe.stored_status import read_stored_status
from fivespot.lending import controls
from fivespot.lending.cluster_api import Known
from fivespot.lending.pause import Pause
from fivespot.runtime import merge_patch
from fivespot.runtime.objects import replace
from fivespot.testing.faults import Fail
from support.fleet import SCHEDULED_MACHINES
from support.rig import KEY, one_machine
from unit.controllers.scheduledmachine.build import (
    BLIND,
    CLUSTER,
    DOWN,
    LOST,
    NO_CLUSTER,
    UP,
    condition,
    entries,
    head,
    judged,
    machine,
    machine_ref,
    ready_machine,
    snapshot,
    spec,
    stored_status,
)
from unit.controllers.scheduledmachine.decide.deadlines import (
    GONE,
    HOLD,
    MINUTE,
    closing,
    draining,
    later,
    lent,
    minute,
    shown,
)

NOT_READY = ready_machine(ready=False)


def late(s):
    found = condition(judged(s)[1], "Late")
    return found[1] if found and found[0] == "True" else None


@pytest.mark.contract("B12.2")
@pytest.mark.parametrize(
    ("changes", "limit"),
    [
        ({"machine": machine()}, 30),
        ({"cluster": NO_CLUSTER}, 30),
        ({"machine": machine(), "ready_timeout": 10 * MINUTE}, 10),
        ({"machine": machine(), "ready_timeout": 10 * MINUTE, "spec": spec(ready_timeout=45 * MINUTE)}, 45),
    ],
)
def test_a_machine_that_is_not_ready_in_time_is_late_until_it_is(changes, limit):
    s = later(snapshot(UP, **changes), limit - 0.1)
    assert late(s) is None
    s = later(s, limit)
    assert late(s) == "NotReadyInTime"
    assert late(later(s, limit + 1, machine=machine(uid="m-2"))) == "NotReadyInTime"
    assert late(later(s, limit + 1, machine=ready_machine())) is None


@pytest.mark.contract("B12.2")
def test_the_time_of_a_hold_does_not_count():
    s = later(snapshot(UP, head=head(annotations={HOLD: ""})), 300)
    assert late(s) is None
    assert late(replace(later(s, 301), head=head())) is None


@pytest.mark.contract("B12.2")
def test_a_start_is_late_although_an_older_definition_drops_its_time():
    s = snapshot(UP, machine=machine())
    for count in (10, 20, 30):
        assert late(s) is None
        s = later(s, count)
        pruned = {name: value for name, value in s.stored.written.raw.items() if name != "startRequestedTime"}
        s = replace(s, stored=read_stored_status({"status": pruned}))
    assert late(s) == "NotReadyInTime"


@pytest.mark.contract("B12.2")
def test_a_machine_that_is_stuck_in_its_deletion_is_late_although_it_says_ready():
    s = later(later(snapshot(DOWN, machine=ready_machine()), 5, machine=draining(5)), 6, UP)
    assert late(s) is None
    assert late(later(s, 36)) == "NotReadyInTime"


@pytest.mark.contract("B12.3")
@pytest.mark.parametrize("left", [{"machine": draining(1)}, GONE], ids=["going", "gone"])
def test_a_ready_machine_that_somebody_else_deletes_is_lost(left):
    s = later(snapshot(UP, machine=ready_machine()), 1, **left)
    assert late(replace(s, answers=replace(s.answers, gone=frozenset({"m-1"})))) == "NodeLost"


@pytest.mark.contract("B12.3")
def test_a_lost_node_is_late_until_its_replacement_is_ready():
    s = later(snapshot(UP, machine=ready_machine()), 1, machine=NOT_READY)
    assert late(s) == "NodeLost"
    assert late(later(s, 2, DOWN)) is None
    assert late(later(s, 2, machine=None, machine_known=Known.UNKNOWN)) == "NodeLost"
    s = later(s, 60, machine=machine(uid="m-2"))
    assert late(s) == "NodeLost"
    assert late(later(s, 61, machine=ready_machine(uid="m-2"))) is None


@pytest.mark.contract("B12.3")
def test_a_node_that_was_never_ready_is_not_lost():
    assert late(later(snapshot(UP, machine=machine()), 1, machine=NOT_READY)) is None


@pytest.mark.contract("B12.4")
@pytest.mark.parametrize(("s", "limit"), [(snapshot(DOWN, machine=ready_machine()), 25), (lent(DOWN, 90), 90)])
def test_a_machine_that_does_not_go_is_overdue_until_nothing_is_left(s, limit):
    s = later(s, limit - 0.1, machine=draining(5))
    assert late(s) is None
    s = later(s, limit)
    assert late(s) == "HandbackOverdue"
    leftovers = tuple(replace(each, head=replace(each.head, deletion_timestamp="x")) for each in s.world.children)
    assert late(later(s, limit + 1, machine=None, children=leftovers)) == "HandbackOverdue"
    assert late(later(s, limit + 1, **GONE)) is None


@pytest.mark.contract("B12.5")
@pytest.mark.parametrize("held", [{"head": head(annotations={HOLD: ""})}, {"stopped": "stopped"}])
@pytest.mark.parametrize(("s", "limit"), [(snapshot(DOWN, machine=ready_machine()), 5), (lent(closing(10)), 10)])
def test_a_machine_that_is_held_is_late_for_that_reason(held, s, limit):
    s = later(replace(s, **held), limit - 0.1)
    assert late(s) is None
    assert late(later(s, limit, DOWN)) == "HeldPastClose"


@pytest.mark.contract("B12.5")
@pytest.mark.parametrize("drained", [False, True])
@pytest.mark.parametrize("cause", ["stop", "hold", "paused Cluster", "paused Machine"])
def test_after_the_drain_only_a_pause_of_cluster_api_is_blamed(cause, drained):
    reason = "WaitingForInfrastructureDeletion" if drained else "DrainingNode"
    s = lent(
        DOWN, 10, **{"stop": {"stopped": "stopped"}, "hold": {"head": head(annotations={HOLD: ""})}}.get(cause, {})
    )
    going = draining(0, deleting_reason=reason)
    if cause == "paused Machine":
        going = replace(going, head=replace(going.head, annotations=going.head.annotations | {HOLD: ""}))
    s = later(s, 11, machine=going, cluster=replace(CLUSTER, paused=cause == "paused Cluster"))
    assert late(s) == ("HandbackOverdue" if drained and cause in ("stop", "hold") else "HeldPastClose")


def series(running):
    return [
        line
        for line in running.manager.context.metrics.render().decode().splitlines()
        if line.startswith("fivespot_machine_late{")
    ]


@pytest.mark.contract("B12.1")
@pytest.mark.virtual_time
async def test_a_late_machine_has_one_warning_and_a_series_while_it_is_late(fivespot_cluster):
    async with one_machine(fivespot_cluster, handback={"deadline": "10m"}) as rig:
        annotate = {"metadata": {"annotations": {HOLD: ""}}}
        await rig.client.patch(SCHEDULED_MACHINES, KEY, merge_patch(annotate))
        rig.active(False)
        await asyncio.sleep(595)
        assert series(rig.running) == []
        await asyncio.sleep(10)
        assert series(rig.running) == [
            'fivespot_machine_late{name="web",namespace="default",reason="HeldPastClose"} 1.0'
        ]
        await asyncio.sleep(timedelta(hours=1).total_seconds())
        assert [(event["type"], event.get("series")) for event in rig.events("HeldPastClose")] == [("Warning", None)]
        await rig.client.patch(SCHEDULED_MACHINES, KEY, merge_patch({"metadata": {"annotations": None}}))
        await asyncio.sleep(120)
        assert (series(rig.running), rig.condition("Late")) == ([], {})


@pytest.mark.contract("B12.4")
@pytest.mark.virtual_time
async def test_a_deletion_that_is_refused_becomes_overdue_on_time(fivespot_cluster):
    async with one_machine(fivespot_cluster, handback={"deadline": "10m"}) as rig:
        rig.fail(Fail(403), "delete", "machines")
        rig.active(False)
        await asyncio.sleep(605)
        assert rig.condition("Late")["reason"] == "HandbackOverdue"


@pytest.mark.contract("B12.2")
def test_a_paused_cluster_makes_a_start_late_and_the_wait_for_a_slot_in_a_set_does_not():
    paused = snapshot(UP, cluster=replace(CLUSTER, paused=True))
    assert late(later(paused, 31)) == "NotReadyInTime"
    member = replace(head(annotations={names.ANNOTATION_AWAIT_TURN: ""}), labels={names.LABEL_SET: "lab"})
    assert late(later(snapshot(UP, head=member), 90)) is None


@pytest.mark.contract("B12.4")
def test_an_emergency_is_overdue_by_its_own_drain():
    emergency = head(annotations={ANNOTATION_EMERGENCY: "{}"})
    s = snapshot(UP, head=emergency, spec=spec(drain_timeout=180 * MINUTE), machine=ready_machine())
    s = later(s, 10.9, machine=draining(0))
    assert (late(s), late(later(s, 11))) == (None, "HandbackOverdue")


@pytest.mark.contract("B12.5")
@pytest.mark.parametrize("held", [{"head": head(annotations={HOLD: ""})}, {"stopped": "stopped"}])
def test_what_the_kill_switch_passes_is_not_blamed_for_a_machine_that_stays(held):
    s = later(snapshot(UP, spec=spec(kill_switch=True), machine=ready_machine(), **held), 1, machine=draining(0))
    assert late(later(s, 120)) == "HandbackOverdue"


def times(s):
    return timeliness(s, decide(s))


def booked(start):
    return Booking(minute(start), None, "booked")


def held_until(end):
    return head(annotations={HOLD: Pause(until=end and minute(end)).encode()})


@pytest.mark.contract("B11.6")
@pytest.mark.parametrize(
    ("resolution", "changes", "cause"),
    [
        (closing(60), {"stopped": "stopped"}, controls.STOP.name),
        (closing(60), {"head": held_until(None)}, controls.HOLD.name),
        (closing(60), {"cluster": replace(CLUSTER, paused=True)}, controls.PAUSE.name),
        (DOWN, {"deletion_wait": 600.0}, "--max-deletions-per-minute"),
        (DOWN, {"shortest_grace": 10 * MINUTE}, "--shortest-grace"),
        (DOWN, {"machine": draining(0), "stopped": "stopped"}, "minDrain"),
        (DOWN, {"shortest_grace": MINUTE, "machine": draining(0)}, "minDrain"),
    ],
)
def test_a_risk_names_the_control_or_setting_that_causes_it(resolution, changes, cause):
    found = times(lent(resolution, 2, **changes)).condition
    assert (found.status, found.reason) == ("False", "HandbackAtRisk")
    assert cause in found.message


@pytest.mark.contract("B11.6")
@pytest.mark.parametrize(
    ("end", "changes", "start", "risk"),
    [
        (10, {}, 48, False),
        (57.5, {}, 57.5, False),
        (58, {}, 58, True),
        (None, {}, None, True),
        (10, {"stopped": "stopped"}, None, True),
        (None, GONE, None, False),
        (None, {"booking": booked(65)}, 53, False),
        (58, {"booking": booked(65)}, 53, False),
        (50, {"booking": booked(65)}, 50, False),
    ],
)
def test_a_hold_postpones_the_drain_until_it_ends_or_a_booking_lifts_it(end, changes, start, risk):
    found = times(lent(closing(60), head=held_until(end), **changes))
    assert (found.drain_start, found.condition is not None) == (start and minute(start), risk)


@pytest.mark.contract("B13.5")
@pytest.mark.parametrize(
    ("resolution", "start", "applies"),
    [(UP, 600, True), (closing(60), 72, True), (closing(60), 73, False), (DOWN, 12, True), (DOWN, 13, False)],
)
def test_a_booking_is_no_deadline_if_a_close_drains_the_machine_first(resolution, start, applies):
    found = times(snapshot(resolution, machine=ready_machine(), booking=booked(start)))
    assert found.deadline == (minute(start) if applies else None)


@pytest.mark.contract("B11.8")
@pytest.mark.parametrize("fields", [("handbackClose", "handbackDeadline"), ("bookedFrom",)])
@pytest.mark.parametrize(
    ("due", "reported", "changes", "missed"),
    [
        (-1, "NodeLost", {}, True),
        (-0.5, "", {}, False),
        (-1, "HandbackOverdue", {}, False),
        (-1, "HeldPastClose", {}, False),
        (-1, "", GONE, False),
        (-1, "", {"machine": ready_machine(uid="m-2")}, False),
    ],
)
def test_a_deadline_is_missed_if_the_same_machine_outlasted_it_unreported(fields, due, reported, changes, missed):
    conditions = entries(("Late", "True", reported)) if reported else []
    stored = stored_status(machineRef=machine_ref(), conditions=conditions, **dict.fromkeys(fields, shown(due)))
    for resolution in (UP, closing(600)):
        assert times(lent(resolution, stored=stored, **changes)).missed == (minute(due) if missed else None)


@pytest.mark.contract("B11.8")
@pytest.mark.parametrize("build", [lent, snapshot])
def test_a_booking_is_overdue_while_it_is_in_force_and_missed_afterwards(build):
    stored = stored_status(machineRef=machine_ref(), bookedFrom=shown(-5), handbackDeadline=shown(-5))
    s = build(closing(600), machine=ready_machine(), stored=stored, booking=booked(-5))
    assert (times(s).missed, late(s)) == (None, "HandbackOverdue")
    assert times(replace(s, booking=None)).missed == minute(-5)


@pytest.mark.contract("B12.6")
@pytest.mark.parametrize(
    ("seen", "access", "left", "returned"),
    [
        ("True", True, None, True),
        ("False", True, None, False),
        ("True", False, None, False),
        ("True", True, ready_machine(), False),
    ],
)
def test_a_node_that_returns_is_overdue_once_nothing_else_is_left(seen, access, left, returned):
    stored = stored_status(lastNode="node-1", conditions=entries(("NodeReturned", seen, "Seen")))
    found = times(snapshot(DOWN, spec=spec(access=access), machine=left, stored=stored))
    assert found.returned is returned
    assert (found.condition and found.condition.reason) == ("HandbackOverdue" if returned else None)


@pytest.mark.contract("B12.2")
def test_a_start_neither_becomes_nor_ceases_to_be_late_while_too_little_is_known():
    s = snapshot(UP, machine=machine())
    for before, reason in ((s, None), (later(s, 30), "NotReadyInTime")):
        for blind in (later(before, 31, BLIND), replace(later(before, 31), machines_outage="no watch")):
            found = times(blind)
            assert (found.condition and found.condition.reason, found.start_requested) == (reason, minute(0))
    assert late(replace(later(s, 31, BLIND), unreadable_for=s.timings.unreadable_limit)) == "NotReadyInTime"


@pytest.mark.contract("B11.7")
def test_an_unseen_edit_of_the_schedule_is_a_risk_only_once_the_hand_back_is_due():
    s = later(lent(closing(60)), 1, closing(60, generation=2, observed_generation=1))
    assert (times(s).condition, times(s).due) == (None, minute(48.5))
    found = times(later(s, 48.5))
    assert (found.condition.reason, found.due) == ("HandbackAtRisk", minute(60))


@pytest.mark.contract("B11.7")
def test_a_new_leader_keeps_a_risk_and_raises_none_before_it_could_read_the_schedule():
    s = later(lent(closing(60)), 1, BLIND)
    assert times(s).condition is None
    assert times(replace(s, unreadable_for=s.timings.unreadable_limit)).condition.reason == "HandbackAtRisk"
    reported = later(lent(closing(60)), 1, LOST)
    assert times(later(reported, 2, BLIND)).condition == times(reported).condition
