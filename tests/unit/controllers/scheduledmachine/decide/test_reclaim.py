"""The reclaim annotation: its rank, its grace and its end."""

from __future__ import annotations

import asyncio
from datetime import timedelta

import pytest

from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, Reclaim, read_ordinary_reclaim
from fivespot.controllers.scheduledmachine.decide.down import is_limited
from fivespot.controllers.scheduledmachine.decide.plan import DeleteMachine
from fivespot.lending.controls import Want
from fivespot.runtime import merge_patch
from fivespot.runtime.objects import replace
from support.fleet import SCHEDULED_MACHINES
from support.rig import KEY, one_machine
from unit.controllers.scheduledmachine.build import (
    BLIND,
    CLUSTER,
    DOWN,
    UP,
    head,
    judged,
    ready_machine,
    snapshot,
    spec,
    steps,
)
from unit.controllers.scheduledmachine.decide.deadlines import HOLD, MINUTE, drains, later, lent, minute


def asked(also=(), **reclaim):
    return head(annotations={ANNOTATION_RECLAIM: Reclaim(**reclaim).encode(), **dict(also)})


@pytest.mark.contract("B13.1")
@pytest.mark.virtual_time
async def test_a_reclaimed_machine_goes_and_comes_back_by_itself(fivespot_cluster):
    async with one_machine(fivespot_cluster) as rig:
        reclaim = Reclaim("ana", rig.cluster.clock.now() + timedelta(hours=1), "year-end run")
        annotate = {"metadata": {"annotations": {ANNOTATION_RECLAIM: reclaim.encode()}}}
        await rig.client.patch(SCHEDULED_MACHINES, KEY, merge_patch(annotate))
        await asyncio.sleep(290)
        assert rig.is_up
        await asyncio.sleep(3300)
        assert (rig.find_machine(), rig.status["phase"]) == (None, "Inactive")
        assert any("ana" in event["note"] and "year-end" in event["note"] for event in rig.events("Reclaimed"))
        await asyncio.sleep(15)
        assert rig.is_up
        assert len(rig.events("ReclaimEnded")) == 1


@pytest.mark.contract("B13.1")
@pytest.mark.parametrize("value", ["", "true", "{", '{"until": "soon"}', '{"now": "yes"}', "[" * 100_000])
def test_a_value_of_another_form_reclaims_without_an_end(value):
    assert read_ordinary_reclaim({ANNOTATION_RECLAIM: value}) == Reclaim()


@pytest.mark.contract("B13.2")
@pytest.mark.parametrize(
    ("changes", "deleted"),
    [
        ({"head": asked({HOLD: ""}, now=True)}, True),
        ({"spec": spec(enabled=False)}, True),
        ({"resolution": BLIND}, True),
        ({"stopped": "stopped"}, False),
        ({"cluster": replace(CLUSTER, paused=True)}, False),
    ],
    ids=["hold", "disabled", "unreadable schedule", "stop", "paused Cluster"],
)
def test_the_rank_of_a_reclaim(changes, deleted):
    plan, _ = judged(snapshot(**({"head": asked(now=True), "machine": ready_machine()} | changes)))
    assert (plan.want, bool(steps(plan, DeleteMachine))) == (Want.RECLAIMED, deleted)


@pytest.mark.contract("B13.2")
def test_the_kill_switch_outranks_a_reclaim():
    assert judged(snapshot(UP, head=asked(), spec=spec(kill_switch=True)))[0].want is Want.KILLED


@pytest.mark.contract("B13.2")
@pytest.mark.parametrize("limited", [True, False])
def test_the_deletion_limit_applies_only_where_the_reclaim_says_so(limited):
    assert is_limited(snapshot(DOWN, head=asked(limited=limited), machine=ready_machine()), Want.RECLAIMED) is limited


@pytest.mark.contract("B13.3")
def test_now_ends_a_running_grace_and_keeps_the_drain():
    s = later(snapshot(DOWN, machine=ready_machine(), shortest_grace=30 * MINUTE), 1)
    assert judged(replace(s, head=asked()))[0].wake == minute(30)
    assert [type(step) for step in judged(replace(s, head=asked(now=True)))[0].steps] == [DeleteMachine]


@pytest.mark.contract("B14.3")
def test_a_reclaim_that_ended_during_an_outage_is_reported_once_the_schedule_is_read():
    s = later(snapshot(UP, head=asked(until=minute(2)), machine=ready_machine()), 3, BLIND)
    assert judged(s)[0].quiet
    assert not judged(replace(s, unreadable_for=30.0))[0].quiet


@pytest.mark.contract("F13")
def test_an_emergency_has_its_minute_of_drain_although_the_deadline_would_allow_more():
    emergency = head(annotations={ANNOTATION_EMERGENCY: "{}"})
    for s, seconds in ((lent(DOWN, 7), 300), (lent(DOWN, 7, head=emergency), 60)):
        plan, _ = judged(s)
        assert (len(steps(plan, DeleteMachine)), drains(plan)) == (1, [seconds])
