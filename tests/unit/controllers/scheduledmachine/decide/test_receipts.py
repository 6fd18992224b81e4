"""A guard's receipt counts only for the Machine whose lending it ended.

A Node may still show the receipt of an earlier night, and status may still hold that of an earlier Machine.
"""

import pytest

from fivespot.controllers.scheduledmachine.decide.announce import Announcement
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.drain import drain_end, edited_drain_patch
from fivespot.controllers.scheduledmachine.decide.late import timeliness
from fivespot.controllers.scheduledmachine.decide.plan import DeleteMachine, PatchMachine
from fivespot.lending.controls import Want
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import DOWN, UP, machine_ref, ready_machine, steps, stored_status
from unit.controllers.scheduledmachine.decide.deadlines import closing, drains, minute, shown
from unit.controllers.scheduledmachine.decide.guards import (
    DRAINED,
    HOOK,
    STOP_AT,
    guarded,
    guarded_machine,
    orders,
    receipt,
    stored_receipt,
)

pytestmark = pytest.mark.contract("B18.8")

# The fields of the Machine and of status that carry a receipt of ten minutes ago.
OWN = {"own on the Node": (receipt(-10), {}), "own in status": ({}, {"host": stored_receipt(-10)})}
FOREIGN = {
    "earlier lending on the Node": (receipt(-10, lending="fedcba9876543210"), {}),
    "earlier Machine in status": ({}, {"host": stored_receipt(-10, "m-0")}),
    "earlier Machine in both": (
        receipt(-10, lending="fedcba9876543210"),
        {"host": stored_receipt(-10, "m-0") | {"keptByOwner": True, "windowStart": shown(-60)}},
    ),
}
every_receipt = pytest.mark.parametrize("source", OWN | FOREIGN)


def having(source, resolution, *, status=None, **machine):
    view, host = (OWN | FOREIGN)[source]
    stored = stored_status(machineRef=machine_ref(), **host, **(status or {}))
    return guarded(resolution, machine=guarded_machine(**machine, **view), stored=stored)


@every_receipt
def test_only_its_own_receipt_deletes_a_machine_that_is_wanted(source):
    plan = decide(having(source, closing(60)))
    expected = (Want.STOPPED_ON_HOST, 1) if source in OWN else (Want.ACTIVE, 0)
    assert (plan.want, len(steps(plan, DeleteMachine))) == expected


@every_receipt
def test_only_its_own_receipt_spares_a_deletion_the_hook_and_the_drain(source):
    plan = decide(having(source, closing(12)))
    [patch] = steps(plan, PatchMachine)
    assert (patch.annotations, patch.drain_seconds) == (((), 0) if source in OWN else (((HOOK, ""),), None))
    assert ("guard" in plan.message) is (source in OWN)


@every_receipt
def test_only_its_own_receipt_ends_a_drain_that_is_under_way(source):
    s = having(source, closing(12), deleted=0)
    assert drain_end(s, s.machine) == minute(-10 if source in OWN else 10)
    assert drains(decide(s)) == ([0] if source in OWN else [])


@every_receipt
def test_only_its_own_receipt_ends_the_drain_of_a_machine_that_is_being_replaced(source):
    s = having(source, UP, deleted=0)
    assert [patch.drain_seconds for patch in edited_drain_patch(s, s.machine)] == ([0] if source in OWN else [])


@pytest.mark.parametrize("source", FOREIGN)
def test_the_hook_is_not_removed_for_the_receipt_of_another_machine(source):
    assert orders(having(source, closing(12), stop=11.5, deleted=0, hook="")) == Announcement()
    drained = having(source, closing(12), stop="now", deleted=0, hook=shown(0.5), **DRAINED)
    assert orders(drained) == Announcement(wake=minute(0.5))


def test_the_hook_stays_while_the_receipt_in_status_is_still_that_of_the_machine_before():
    found = guarded_machine(deleted=0, hook="", **receipt(0))
    s = guarded(closing(12), machine=found, stored=stored_status(host=stored_receipt(-10, "m-0")))
    assert orders(s).annotations == {}


@every_receipt
def test_a_missing_hook_is_still_set_and_the_guard_told_to_stop_until_its_own_receipt_comes(source):
    assert orders(having(source, closing(12), deleted=0)).annotations == ({} if source in OWN else {HOOK: ""})
    drained = having(source, closing(12), deleted=0, **DRAINED)
    assert orders(drained).change == ({} if source in OWN else {STOP_AT: "now"})


@every_receipt
def test_only_its_own_receipt_keeps_a_machine_from_being_late(source):
    s = having(source, DOWN, status={"handbackClose": shown(-5)}, stop=-5.5, deleted=-17)
    late = timeliness(s, decide(s)).condition
    assert (late and late.reason) == (None if source in OWN else "HandbackOverdue")


@every_receipt
def test_only_its_own_receipt_shows_that_a_deadline_was_met_while_no_manager_ran(source):
    s = having(source, closing(600), status={"handbackClose": shown(-5), "handbackDeadline": shown(-5)})
    assert timeliness(s, decide(s)).missed == (None if source in OWN else minute(-5))


def test_a_machine_without_a_guard_has_no_receipt():
    s = guarded(UP, machine=ready_machine(**receipt(-10)), stored=stored_status(host=stored_receipt(-10, "m-0")))
    assert (decide(s).want, drain_end(s, s.machine)) == (Want.ACTIVE, None)
    assert decide(replace(s, stored=stored_status())).want is Want.ACTIVE
