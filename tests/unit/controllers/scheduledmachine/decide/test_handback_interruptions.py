"""A hand-back that something interrupts: a switch, a restart, a silent schedule, a status that cannot be written."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.contract import Display, Resolved, Unresolved
from fivespot.controllers.scheduledmachine.decide.late import timeliness
from fivespot.controllers.scheduledmachine.decide.plan import CreateChildren
from fivespot.runtime import merge_patch
from fivespot.runtime.objects import replace, rfc3339
from fivespot.testing.faults import Fail
from support.fleet import SWITCHES
from support.rig import KEY, one_machine
from unit.controllers.scheduledmachine.build import BLIND, UP, condition, judged, steps
from unit.controllers.scheduledmachine.decide.deadlines import (
    GONE,
    MINUTE,
    closing,
    draining,
    drains,
    later,
    lent,
    minute,
    shown,
)

NOT_READY = Unresolved("ProviderNotReady", "not Ready")


@pytest.mark.contract("B11.5")
def test_a_window_that_is_too_short_stays_unused_when_its_schedule_gives_no_verdict():
    s = later(lent(closing(12), machine=None), 1, NOT_READY)
    assert judged(s)[0].steps == judged(later(s, 300))[0].steps == ()


@pytest.mark.contract("B11.5")
@pytest.mark.parametrize(("resolution", "until"), [(closing(600), 55), (closing(60), 300), (NOT_READY, 300)])
def test_the_kill_switch_in_between_does_not_bring_back_a_machine_that_went_early(resolution, until):
    s = later(later(lent(closing(60)), 48), 49, machine=draining(48))
    switched = later(later(replace(s, spec=replace(s.spec, kill_switch=True)), 50, **GONE), until, resolution)
    assert judged(replace(switched, spec=s.spec))[0].steps == ()


@pytest.mark.contract("B11.5")
def test_a_drain_that_was_only_planned_keeps_no_machine_down():
    s = later(lent(closing(60)), 1, machine=None)
    s = later(replace(s, spec=replace(s.spec, enabled=False)), 2, **GONE)
    assert steps(judged(replace(later(s, 3), spec=lent(UP).spec))[0], CreateChildren)


@pytest.mark.contract("B11.5")
@pytest.mark.virtual_time
async def test_a_machine_that_went_early_stays_down_although_its_status_cannot_be_written(fivespot_cluster):
    async with one_machine(fivespot_cluster, handback={"deadline": "0s"}) as rig:
        client, until = rig.client, rfc3339(rig.cluster.clock.now() + 20 * MINUTE)
        await client.patch(
            SWITCHES, KEY, merge_patch({"spec": {"overrides": [{"name": "night", "active": True, "until": until}]}})
        )
        rig.active(False)
        await asyncio.sleep(60)
        rig.fail(Fail(403), "patch", "scheduledmachines/status")
        await asyncio.sleep(14 * 60)
        assert rig.find_machine() is None
        rig.active(True)
        await asyncio.sleep(4 * 60)
        assert rig.find_machine() is None


@pytest.mark.contract("B11.2", "B11.4")
def test_a_close_that_moves_forward_during_the_drain_ends_it_in_time():
    s = later(later(lent(closing(60)), 48), 49, closing(55), machine=draining(48))
    plan, status = judged(s)
    assert (status["handbackDeadline"], plan.wake, drains(plan)) == (shown(55), minute(53), [300])


@pytest.mark.contract("B11.1")
def test_an_announced_close_is_remembered_while_a_new_manager_cannot_read_the_schedule_yet():
    s = later(later(lent(closing(60), 30), 95, BLIND), 96, Resolved(False, Display(last_transition_time=shown(96))))
    status = judged(s)[1]
    assert (status["handbackClose"], condition(status, "Late")) == (shown(60), ("True", "HandbackOverdue"))


@pytest.mark.contract("B11.6")
def test_a_schedule_that_stays_silent_at_its_close_is_a_risk():
    s = replace(later(lent(closing(60), 30), 60), due_wait=30.0)
    assert condition(judged(s)[1], "Late") is None
    plan, status = judged(replace(later(s, 60.5), due_wait=0.0))
    assert (plan.steps, condition(status, "Late")) == ((), ("False", "HandbackAtRisk"))


@pytest.mark.contract("B12.4")
@pytest.mark.parametrize(
    "disturb",
    [
        lambda s: replace(s, due_wait=30.0),
        lambda s: replace(s, world=replace(s.world, resolution=BLIND)),
        lambda s: replace(s, world=replace(s.world, resolution=NOT_READY)),
        lambda s: replace(s, world=replace(s.world, machine=replace(s.machine, ready=False))),
    ],
    ids=["new leader", "unreadable", "not ready", "node lost"],
)
def test_a_machine_that_a_silent_schedule_keeps_past_its_deadline_is_late(disturb):
    s = later(later(lent(closing(60), 30), 61), 62)
    assert timeliness(s, judged(s)[0]).due == minute(90)
    s = later(s, 90)
    for step in (s, disturb(later(s, 91))):
        plan, status = judged(step)
        assert (plan.steps, condition(status, "Late")) == ((), ("True", "HandbackOverdue"))
    assert condition(judged(later(s, 93, closing(600)))[1], "Late") is None
