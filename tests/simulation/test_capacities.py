"""ScheduledCapacities in virtual time: each rule by itself, and random days with faults and restarts."""

from __future__ import annotations

import asyncio
import random
import re
from datetime import timedelta
from functools import partial

import pytest

from fivespot.api import names, scheduledmachine
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.contract.history import read_history
from fivespot.contract.replica_time import read_replica_time
from fivespot.controllers.scheduledcapacity import build
from fivespot.controllers.scheduledmachine import SCHEDULED_MACHINES, Restrictions
from fivespot.runtime import Key, NotFoundError, Resource
from fivespot.runtime.manager import ControllerSettings
from fivespot.runtime.objects import rfc3339
from fivespot.testing.faults import Cut, Fail, Latency, Reset, Rule
from support.capacities import MAX_SIZE, MIN_SIZE, POOLS, RANGES, VM_POOLS, owning, pool, pool_crd, scaling
from support.machines import machine

from .pools import TIDES, running, world

pytestmark = pytest.mark.virtual_time

POLL = 61


@pytest.mark.contract("E1", "E6")
async def test_the_replicas_follow_the_schedule_and_the_switches_and_stay_when_the_capacity_is_deleted():
    async with running(scaling(capacity={"activeValue": 5, "inactiveValue": 1})) as w:
        assert (await w.replicas(), await w.state()) == (5, ("Active", "ScheduleActive"))
        await w.change(POOLS, status={"replicas": 5, "readyReplicas": 5})
        await w.says(active=False)
        assert (await w.replicas(), await w.state()) == (1, ("HandingBack", "WaitingForDrain"))
        await asyncio.sleep(600)
        assert await w.state() == ("HandbackTimedOut", "HandbackTimedOut")
        await w.change(POOLS, status={"replicas": 1, "readyReplicas": 1})
        await asyncio.sleep(POLL)
        assert await w.state() == ("Inactive", "ScheduleInactive")
        assert "handbackDeadline" not in await w.status()
        await w.says(active=True)
        for spec, phase in (({"enabled": False}, "Disabled"), ({"killSwitch": True}, "Terminated")):
            await w.change(SCHEDULED_CAPACITIES, spec=spec)
            assert (await w.replicas(), (await w.status())["phase"]) == (1, phase)
        await w.change(SCHEDULED_CAPACITIES, spec={"enabled": True, "killSwitch": False})
        await w.delete(SCHEDULED_CAPACITIES)
        await w.says(active=False)
        await asyncio.sleep(POLL)
        assert await w.replicas() == 5


@pytest.mark.contract("E9")
async def test_a_late_start_and_a_late_handback_are_reported_and_recorded():
    async def late():
        return (await w.state(condition="Late"))[1]

    async with running(scaling(readyTimeout="20m")) as w:
        await w.change(POOLS, status={"replicas": 5, "readyReplicas": 4})
        await asyncio.sleep(1180)
        assert await late() is None
        await asyncio.sleep(20)
        assert await late() == "NotReadyInTime"
        await w.change(POOLS, status={"readyReplicas": 5})
        await asyncio.sleep(3600)
        assert await late() is None
        await w.says(active=False)
        await asyncio.sleep(600)
        assert await late() == "HandbackOverdue"
        await w.change(POOLS, status={"replicas": 0, "readyReplicas": 0})
        await asyncio.sleep(POLL)
        assert await late() is None
        [totals] = read_history((await w.status())["history"]).totals(w.cluster.clock.now()).values()
        assert totals[1:5] == (1, 1, 1, 1)
        assert totals.ready_seconds == pytest.approx(3600, abs=POLL)
        events = await w.client.list(Resource("events.k8s.io", "v1", "events", "Event"))
        warnings = sorted(event["reason"] for each in events if (event := each.decode())["type"] == "Warning")
        assert warnings == ["HandbackOverdue", "HandbackTimedOut", "NotReadyInTime"]


async def counted(w):
    """Activations, hand-backs and late hand-backs; and the seconds ready and of replicas."""
    stored, now = (await w.status())["history"], w.cluster.clock.now()
    [totals] = read_history(stored).totals(now).values()
    counts = totals.activations, totals.handbacks, totals.late_handbacks
    return counts, totals.ready_seconds, sum(read_replica_time(stored).seconds(now).values())


@pytest.mark.contract("E11")
async def test_replica_hours_count_what_is_ready_within_a_period_across_restarts():
    async with world(scaling(capacity={"activeValue": 100, "inactiveValue": 3})) as w:
        for ready, seconds in ((99, 3600), (100, 1800)):
            await w.change(POOLS, status={"replicas": 100, "readyReplicas": ready})
            async with w.manager():
                await asyncio.sleep(seconds)
        await w.says(active=False)
        await w.change(POOLS, status={"replicas": 3, "readyReplicas": 3})
        async with w.manager():
            await asyncio.sleep(7200)
        _, ready, replicas = await counted(w)
        assert (ready, replicas) == (pytest.approx(1800, abs=5), pytest.approx(99 * 3600 + 100 * 1800, abs=600))


@pytest.mark.contract("E9")
@pytest.mark.parametrize(("declared", "ready"), [(True, 0), (False, 5)])
async def test_a_missing_count_of_ready_replicas_is_0_if_the_kind_has_the_field(declared, ready):
    racks = Resource("example.com", "v1", "racks", "Rack")
    definition = pool_crd(racks)
    fields = {name: {"type": "integer"} for name in ("replicas", "readyReplicas")[: 1 + declared]}
    schema = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    schema["properties"]["status"] = {"type": "object", "properties": fields}
    async with world(scaling(of=racks)) as w:
        await w.cluster.install(definition)
        await w.create(racks, pool(of=racks))
        await w.change(racks, status={"replicas": 5})
        async with w.manager():
            await asyncio.sleep(5)
        assert (await w.status())["readyReplicas"] == ready


@pytest.mark.contract("E11", "E12")
async def test_a_mistyped_schedule_raises_the_alarm_and_ends_neither_a_period_nor_its_handback():
    def alarms():
        lines = run.manager.context.metrics.render().decode().splitlines()
        return [line for line in lines if line.startswith("fivespot_scheduled_capacities_unresolved")]

    async with world() as w, w.manager() as run:
        await w.change(POOLS, status={"replicas": 5, "readyReplicas": 5})
        await asyncio.sleep(POLL)
        assert alarms() == []
        await w.change(SCHEDULED_CAPACITIES, spec={"schedule": {"name": "tyde"}})
        await asyncio.sleep(3600)
        assert ["ProviderNotFound" in line for line in alarms()] == [True]
        assert (await counted(w))[:2] == ((1, 0, 0), pytest.approx(3660, abs=POLL))
        await w.says(active=False)
        await w.change(SCHEDULED_CAPACITIES, spec={"schedule": {"name": "tide"}})
        assert alarms() == []
        await w.change(SCHEDULED_CAPACITIES, spec={"schedule": {"name": "tyde"}})
        await asyncio.sleep(700)
        assert ((await counted(w))[0], (await w.state(condition="Late"))[1]) == ((1, 1, 1), "HandbackOverdue")


@pytest.mark.contract("E11")
async def test_only_an_activation_opens_a_period():
    async with running(scaling(capacity={"activeValue": 6, "inactiveValue": 3})) as w:
        await w.change(POOLS, status={"replicas": 6, "readyReplicas": 6})
        await w.says(active=False)
        for replicas, seconds in ((3, POLL), (4, 3600)):
            await w.change(POOLS, status={"replicas": replicas})
            await asyncio.sleep(seconds)
            assert await w.state(condition="Late") == ("Inactive", None)
        await w.change(POOLS, spec={"replicas": 4})
        await asyncio.sleep(700)
        assert await w.state(condition="Late") == ("HandbackTimedOut", "HandbackOverdue")
        assert (await counted(w))[0] == (1, 1, 0)


@pytest.mark.contract("E4")
async def test_changes_that_are_hours_apart_are_all_corrected_and_a_rival_stays_left_alone():
    async with running(scaling(killSwitch=True)) as w:
        for pause, expected in (*[(4000, 0)] * 4, (POLL, 0), (POLL, 0), (9000, 2)):
            await w.change(POOLS, spec={"replicas": 2})
            await asyncio.sleep(pause)
            assert await w.replicas() == expected


@pytest.mark.contract("E1")
async def test_a_target_without_replicas_is_reported_until_it_has_some():
    async with running(scaling(), pool() | {"spec": {}}) as w:
        assert await w.state() == ("Pending", "TargetNotWritable")
        await w.change(POOLS, spec={"replicas": 1})
        await asyncio.sleep(POLL)
        assert await w.replicas() == 5


@pytest.mark.contract("E1")
async def test_a_steady_capacity_writes_nothing_even_across_a_restart():
    async with world() as w:
        await w.create(SCHEDULED_CAPACITIES, owning("own"))
        await w.change(POOLS, status={"replicas": 5, "readyReplicas": 5})
        async with w.manager():
            await asyncio.sleep(POLL)
        w.cluster.faults.add(Rule(Fail(500), verb="patch"))
        async with w.manager():
            await asyncio.sleep(3600)
        assert not w.cluster.faults.happened


@pytest.mark.contract("E5")
async def test_the_verdict_is_held_across_restarts_and_a_reference_that_never_resolved_changes_nothing():
    async with world() as w:
        async with w.manager():
            await asyncio.sleep(5)
            await w.delete(TIDES, "tide")
        await w.change(POOLS, spec={"replicas": 2})
        async with w.manager():
            await asyncio.sleep(3 * POLL)
            assert (await w.replicas(), await w.state()) == (5, ("Active", "ProviderNotFound"))
            await w.change(SCHEDULED_CAPACITIES, spec={"schedule": {"name": "typo"}})
            await asyncio.sleep(3600)
            assert (await w.replicas(), await w.state()) == (5, ("Pending", "ProviderNotFound"))
            await w.change(SCHEDULED_CAPACITIES, spec={"enabled": False})
            assert await w.replicas() == 0


@pytest.mark.contract("E5")
async def test_nothing_begins_on_a_due_verdict_for_30_seconds():
    async with running(scaling(enabled=False)) as w:
        await w.says(nextTransitionTime=rfc3339(w.cluster.clock.now() + timedelta(seconds=10)))
        await asyncio.sleep(10)
        await w.change(SCHEDULED_CAPACITIES, spec={"enabled": True})
        await asyncio.sleep(20)
        assert await w.replicas() == 0
        await asyncio.sleep(10)
        assert await w.replicas() == 5


@pytest.mark.contract("E5")
async def test_an_unreadable_schedule_begins_nothing_and_is_reported_once_that_lasts():
    async with world() as w:
        w.cluster.faults.add(Rule(Fail(403), resource="tides"))
        async with w.manager():
            await asyncio.sleep(20)
            assert "phase" not in await w.status()
            await asyncio.sleep(20)
            assert (await w.replicas(), await w.state()) == (0, ("Pending", "ProviderUnreadable"))


@pytest.mark.contract("E3")
async def test_ranges_move_the_annotations_and_clamp_and_leave_the_rest_to_the_autoscaler():
    async def sizes():
        annotations = (await w.get(POOLS))["metadata"]["annotations"]
        return annotations[MIN_SIZE], await w.replicas(), annotations[MAX_SIZE]

    async with running(scaling(capacity=RANGES)) as w:
        assert await sizes() == ("2", 2, "10")
        for replicas in (9, 3, 10, 7):
            await w.change(POOLS, spec={"replicas": replicas})
            await asyncio.sleep(POLL)
            assert await sizes() == ("2", replicas, "10")
        await w.says(active=False)
        assert await sizes() == ("0", 1, "1")


LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


@pytest.mark.contract("E4")
@pytest.mark.parametrize(
    ("manager", "applies", "annotations", "named"),
    [
        ("capi-topology", True, {}, "topology"),
        ("kustomize-controller", True, {}, "kustomize-controller"),
        ("argocd-controller", False, {LAST_APPLIED: '{"spec": {"replicas": 3}}'}, "argocd-controller"),
        ("person", False, {MIN_SIZE: "1", MAX_SIZE: "4"}, "activeRange"),
        ("person", False, {"cluster.x-k8s.io/replicas-managed-by": ""}, "external autoscaler"),
        ("argocd-controller", False, {LAST_APPLIED: '{"spec": {}}'}, None),
        ("kubectl", True, {}, None),
    ],
)
async def test_a_number_that_another_declares_is_left_alone(manager, applies, annotations, named):
    async with world(scaling(target="theirs")) as w:
        target, key = pool("theirs", replicas=3, annotations=annotations), Key("default", "theirs")
        write = partial(w.client.apply, POOLS, key) if applies else partial(w.client.create, POOLS)
        await write(target, field_manager=manager)
        async with w.manager():
            await asyncio.sleep(5)
            assert await w.replicas("theirs") == (3 if named else 5)
            if named:
                assert await w.state() == ("Error", "ScaledByAnother")
                assert named in (await w.status())["message"]


@pytest.mark.contract("E10")
@pytest.mark.parametrize("manager", ["capi-topology", "helm"])
async def test_replicas_that_another_applies_are_said_to_be_kept_only_once_they_are(manager):
    holds = Restrictions()
    holds.stopped = "stopped"
    async with world(scaling(target="theirs")) as w:
        apply = partial(w.client.apply, POOLS, Key("default", "theirs"), field_manager=manager, force=True)
        await apply({"spec": {"image": "a", "replicas": 7}})
        w.cluster.faults.add(Rule(Fail(403), verb="patch", resource="machinepools/scale"))
        async with w.manager(holds):
            for _ in ("stopped", "refused"):
                await asyncio.sleep(POLL)
                assert (await w.state(condition="SizeKept"))[1] == "ReplicasNotShared"
                holds.stopped = ""
            w.cluster.faults.clear()
            for replicas in (7, 8):
                await apply({"spec": {"image": "a", "replicas": replicas}})
                await asyncio.sleep(POLL)
                assert await w.state(condition="SizeKept") == ("Error", "ReplicasShared")
            assert (await apply({"spec": {"image": "a"}})).decode()["spec"] == {"image": "a", "replicas": 8}
            await asyncio.sleep(POLL)
            assert (await w.replicas("theirs"), await w.state(condition="SizeKept")) == (5, ("Active", None))


@pytest.mark.contract("E4")
async def test_a_topology_without_replicas_is_no_conflict_unless_it_sets_the_range():
    async with world(scaling(target="theirs", capacity=RANGES)) as w, w.manager():
        apply = partial(w.client.apply, POOLS, Key("default", "theirs"), field_manager="capi-topology")
        await apply({"metadata": {"annotations": {MIN_SIZE: "1", MAX_SIZE: "4"}}, "spec": {"image": "a"}})
        await w.change(POOLS, "theirs", spec={"replicas": 1})
        await asyncio.sleep(POLL)
        assert await w.state() == ("Error", "ScaledByAnother")
        await apply({"spec": {"image": "a"}})
        await asyncio.sleep(POLL)
        assert await w.replicas("theirs") == 2


@pytest.mark.contract("E4")
async def test_another_writer_is_corrected_twice_and_then_left_alone_until_the_verdict_changes():
    async with running() as w:
        for expected in (5, 5, 3, 3):
            await w.change(POOLS, spec={"replicas": 3})
            await asyncio.sleep(POLL)
            assert await w.replicas() == expected
        assert await w.state() == ("Error", "ScaledByAnother")
        await w.says(active=False)
        assert (await w.replicas(), await w.state()) == (0, ("Inactive", "ScheduleInactive"))


@pytest.mark.contract("E4")
async def test_a_correction_that_fails_does_not_count():
    async with running() as w:
        for refusals in ([], [Rule(Fail(403), verb="patch", resource="machinepools/scale", times=1)]):
            w.cluster.faults.replace(refusals)
            await w.change(POOLS, spec={"replicas": 3})
            await asyncio.sleep(2 * POLL)
            assert await w.replicas() == 5


@pytest.mark.contract("E4")
async def test_of_two_capacities_for_one_target_the_older_decides_until_it_is_deleted():
    async with running() as w:
        await w.create(SCHEDULED_CAPACITIES, scaling("another", target="pool", capacity={"activeValue": 9}))
        assert (await w.replicas(), await w.state("another")) == (5, ("Error", "ScaledByAnother"))
        await w.delete(SCHEDULED_CAPACITIES)
        assert await w.replicas() == 9


@pytest.mark.contract("E11")
async def test_the_hours_of_a_target_with_two_capacities_count_once():
    async with running(target=pool(replicas=5)) as w:
        await w.change(POOLS, status={"replicas": 5, "readyReplicas": 5})
        await w.create(SCHEDULED_CAPACITIES, scaling("spare", target="pool"))
        await asyncio.sleep(1800)
        assert (await counted(w))[2] == pytest.approx(5 * 1800, abs=5 * POLL)
        stored, now = (await w.status("spare"))["history"], w.cluster.clock.now()
        assert (read_history(stored).totals(now), read_replica_time(stored).seconds(now)) == ({}, {})


@pytest.mark.contract("E4")
async def test_of_two_capacities_the_one_to_delete_is_not_the_owner_of_the_target():
    own = owning("farm", of=POOLS, capacity={"field": "replicas", "activeValue": 4})
    async with world(own) as w, w.cluster.manager(partial(build, groups=[POOLS.group])):
        await asyncio.sleep(5)
        await w.create(SCHEDULED_CAPACITIES, scaling("spare", target="farm"))
        [named] = re.findall(r"delete ScheduledCapacity (\w+)", (await w.status("spare"))["message"])
        await w.delete(SCHEDULED_CAPACITIES, named)
        await asyncio.sleep(POLL)
        assert await w.replicas("farm") == 4


@pytest.mark.contract("E4")
@pytest.mark.parametrize("switch", [{"killSwitch": True}, {"enabled": False}])
async def test_a_correction_is_announced_and_the_remedy_under_a_switch_works(switch):
    async with running(scaling(**switch)) as w:
        for left in (0, 0, 6):
            await w.change(POOLS, spec={"replicas": 6})
            await asyncio.sleep(POLL)
            assert await w.replicas() == left
            events = await w.client.list(Resource("events.k8s.io", "v1", "events", "Event"))
            assert ("Warning", "ScaledByAnother") in [(e["type"], e["reason"]) for e in (e.decode() for e in events)]
        [number] = re.findall(r"scale it to (\d+)", (await w.status())["message"])
        await w.change(POOLS, spec={"replicas": int(number)})
        await asyncio.sleep(POLL)
        assert (await w.status())["phase"] in ("Terminated", "Disabled")


@pytest.mark.contract("E11")
async def test_a_period_that_an_earlier_release_has_opened_counts_its_replicas_from_the_upgrade():
    async with world(target=pool(replicas=5)) as w:
        await w.change(POOLS, status={"replicas": 5, "readyReplicas": 5})
        async with w.manager():
            await asyncio.sleep(POLL)
        await w.change(SCHEDULED_CAPACITIES, status={"history": {"replicas": None}})
        async with w.manager():
            await asyncio.sleep(1200)
        assert (await counted(w))[2] == pytest.approx(5 * 1200, abs=50)


@pytest.mark.contract("E2", "E6")
async def test_an_owned_target_follows_its_template_waits_for_its_counter_and_goes_with_the_capacity():
    async with running(owning(handback={"drainedPath": "status.claimed"})) as w:
        assert (await w.get(VM_POOLS))["spec"] == {"image": "a", "size": {"max": 9, "warm": 5}}
        await w.change(SCHEDULED_CAPACITIES, spec={"template": {"size": None}})
        await w.change(VM_POOLS, spec={"image": "drifted"})
        await asyncio.sleep(POLL)
        assert (await w.get(VM_POOLS))["spec"] == {"image": "a", "size": {"warm": 5}}
        await w.says(active=False)
        for claimed, phase in ((None, "HandingBack"), ("0", "HandingBack"), (2, "HandingBack"), (0, "Inactive")):
            await w.change(VM_POOLS, status={"claimed": claimed})
            await asyncio.sleep(11)
            assert (await w.status())["phase"] == phase
        await w.delete(SCHEDULED_CAPACITIES)
        with pytest.raises(NotFoundError):
            await w.get(VM_POOLS)


@pytest.mark.contract("E2")
@pytest.mark.parametrize(
    ("recorded", "controlled", "adopted"),
    [("earlier", False, True), ("own", False, False), (None, False, False), ("earlier", True, False)],
)
async def test_a_restored_target_is_adopted_and_one_that_was_let_go_is_not(recorded, controlled, adopted):
    async with running(owning()) as w:
        own, other = [(await w.get(each))["metadata"]["uid"] for each in (SCHEDULED_CAPACITIES, POOLS)]
        owner = {"apiVersion": POOLS.api_version, "kind": POOLS.kind, "name": "pool", "uid": other, "controller": True}
        marks = {names.ANNOTATION_CAPACITY_UID: own if recorded == "own" else recorded}
        await w.change(VM_POOLS, metadata={"ownerReferences": [owner] * controlled or None, "annotations": marks})
        await asyncio.sleep(POLL)
        assert ((await w.get(VM_POOLS))["metadata"].get("ownerReferences", [owner])[0]["uid"] == own) == adopted
        await w.change(SCHEDULED_CAPACITIES, spec={"killSwitch": True})
        assert (await w.get(VM_POOLS))["spec"]["size"]["warm"] == (0 if adopted else 5)
        assert (await w.status())["phase"] == ("Terminated" if adopted else "Pending")


@pytest.mark.contract("E2")
async def test_a_target_of_an_earlier_release_gets_the_uid_by_which_it_is_known_after_a_restore():
    async with running(owning()) as w:
        before = (await w.get(VM_POOLS))["metadata"]["annotations"]
        await w.change(VM_POOLS, metadata={"annotations": {names.ANNOTATION_CAPACITY_UID: None}})
        await asyncio.sleep(POLL)
        assert (await w.get(VM_POOLS))["metadata"]["annotations"] == before


@pytest.mark.contract("B2.8", "E2")
@pytest.mark.parametrize("existed", [False, True])
async def test_a_late_write_of_an_owned_target_does_not_reach_an_object_that_somebody_has_created_meanwhile(existed):
    async with running(active=False) as w:
        if existed:
            await w.create(SCHEDULED_CAPACITIES, owning("own"))
        w.cluster.faults.add(Rule(Latency(10), verb="patch", resource=VM_POOLS.plural))
        if existed:
            await w.says(active=True)
            await w.delete(VM_POOLS, "own")
        else:
            await w.create(SCHEDULED_CAPACITIES, owning("own"))
        await w.create(VM_POOLS, pool("own", of=VM_POOLS))
        theirs = await w.get(VM_POOLS, "own")
        await asyncio.sleep(POLL)
        assert (await w.get(VM_POOLS, "own"), await w.state("own")) == (theirs, ("Pending", "TargetNotOwned"))


@pytest.mark.contract("E2")
@pytest.mark.parametrize(
    ("capacity", "reason"),
    [
        (owning("taken"), "TargetNotOwned"),
        (owning("taken", of=POOLS), "TargetGroupNotAllowed"),
        (owning("taken", of=Resource("banlieue.io", "v9", "", "VirtualMachinePool")), "TargetCRDNotInstalled"),
        (scaling("taken", of=Resource("example.com", "v1", "", "Rack")), "TargetCRDNotInstalled"),
        (scaling("taken", of=Resource("", "v1", "", "Namespace"), target="default"), "TargetCRDNotInstalled"),
        (scaling("taken", of=VM_POOLS), "TargetNotWritable"),
        (scaling("taken"), "TargetNotFound"),
    ],
)
async def test_a_target_that_cannot_be_used_is_reported_and_not_touched(capacity, reason):
    async with running() as w:
        await w.create(VM_POOLS, pool("taken", of=VM_POOLS))
        before = await w.get(VM_POOLS, "taken")
        await w.create(SCHEDULED_CAPACITIES, capacity)
        assert await w.state("taken", "TargetResolved") == ("Pending", reason)
        assert await w.get(VM_POOLS, "taken") == before


@pytest.mark.contract("E8")
async def test_a_kind_whose_guessed_resource_is_another_kinds_is_not_scaled():
    secret, decoy = Resource("example.com", "v1", "proxies", "Proxy"), Resource("example.com", "v1", "proxys", "Decoy")
    async with world(scaling(of=secret)) as w:
        await w.cluster.install(pool_crd(secret), pool_crd(decoy))
        await w.create(secret, pool(of=secret))
        async with w.manager():
            await asyncio.sleep(5)
            assert await w.state() == ("Pending", "TargetNotWritable")


@pytest.mark.contract("E7")
async def test_no_capacity_is_lent_of_a_node_that_a_scheduled_machine_has():
    async with world(scaling(nodeName="host")) as w:
        await w.cluster.install(scheduledmachine.definition())
        await w.create(SCHEDULED_MACHINES, machine("web", "default"))
        async with w.manager():
            await asyncio.sleep(5)
            assert (await w.replicas(), await w.state("pool", "HostGovernanceConflict")) == (
                5,
                ("Active", "SoleGovernor"),
            )
            await w.change(SCHEDULED_MACHINES, "web", status={"nodeRef": {"name": "host"}})
            await w.create(SCHEDULED_CAPACITIES, owning("own", nodeName="host"))
            assert (await w.replicas(), await w.state()) == (0, ("Error", "AlsoGovernedByScheduledMachine"))
            assert await w.client.list(VM_POOLS) == []
            await w.delete(SCHEDULED_MACHINES, "web")
            assert await w.replicas() == 5


@pytest.mark.contract("E7")
async def test_the_administrators_holds_apply():
    holds = Restrictions(require_policy=True)
    async with running(scaling(enabled=False), pool(replicas=3), holds=holds) as w:
        assert (await w.replicas(), await w.state()) == (3, ("Pending", "AdmissionPolicyMissing"))
        holds.policies_observed({"policy": ""})
        await w.change(SCHEDULED_CAPACITIES, spec={"enabled": True})
        holds.stopped = "stopped"
        await w.says(active=False)
        assert (await w.replicas(), await w.state()) == (5, ("Pending", "Stopped"))
        await asyncio.sleep(600)
        assert await w.state(condition="Late") == ("Pending", "HeldPastClose")
        holds.policies_observed({"policy": "deleted"})
        await w.change(SCHEDULED_CAPACITIES, spec={"killSwitch": True})
        assert await w.replicas() == 0


@pytest.mark.contract("E7")
async def test_without_the_policies_an_author_gains_nothing_by_first_asking_for_the_present_size():
    async with running(scaling(), pool(replicas=5), holds=Restrictions(require_policy=True)) as w:
        await w.change(SCHEDULED_CAPACITIES, spec={"enabled": False})
        assert (await w.replicas(), await w.state()) == (5, ("Pending", "AdmissionPolicyMissing"))


@pytest.mark.contract("E7")
async def test_without_the_policies_an_edit_of_a_capacity_that_is_down_raises_and_creates_nothing():
    holds = Restrictions(require_policy=True)
    holds.policies_observed({"policy": ""})
    async with running(holds=holds, active=False) as w:
        await w.create(SCHEDULED_CAPACITIES, owning("own"))
        holds.policies_observed({"policy": "deleted"})
        await w.change(SCHEDULED_CAPACITIES, spec={"capacity": {"activeValue": 900, "inactiveValue": 900}})
        await w.change(SCHEDULED_CAPACITIES, "own", spec={"template": {"image": "unchecked"}})
        assert (await w.replicas(), (await w.get(VM_POOLS, "own"))["spec"]["image"]) == (0, "a")
        await w.delete(VM_POOLS, "own")
        await asyncio.sleep(POLL)
        assert await w.client.list(VM_POOLS) == []


@pytest.mark.contract("E7")
async def test_a_dry_run_writes_nothing_and_shows_its_plan():
    async with world() as w, w.manager(controllers=ControllerSettings(dry_run=True)) as run:
        await asyncio.sleep(POLL)
        assert (await w.replicas(), await w.status()) == (0, {"observedGeneration": -1})
        assert [each["plan"]["value"] for each in run.manager.context.plans.snapshot()] == [5]


@pytest.mark.parametrize(("code", "reason"), [(403, "TargetNotWritable"), (500, "TargetUnreachable")])
async def test_a_write_that_keeps_failing_is_reported_and_made_once_it_can_be(code, reason):
    async with running(active=False) as w:
        w.cluster.faults.add(Rule(Fail(code), verb="patch", resource="machinepools/scale"))
        await w.says(active=True)
        await asyncio.sleep(2 * POLL)
        assert (await w.state(), (await w.status())["writtenValue"]) == (("Pending", reason), 0)
        w.cluster.faults.clear()
        await asyncio.sleep(POLL)
        assert (await w.replicas(), await w.state()) == (5, ("Active", "ScheduleActive"))


@pytest.mark.contract("E1", "E5")
@pytest.mark.parametrize("seed", range(4))
async def test_a_random_day_with_faults_and_crashes_never_moves_against_the_verdict_and_converges(seed):
    rng, names = random.Random(seed), ("pool", "ranged", "own")

    async def lent():
        sizes = await w.replicas(), await w.replicas("ranged"), (await w.get(VM_POOLS, "own"))["spec"]["size"]["warm"]
        return [size > 1 for size in sizes]

    async with world(seed=seed) as w:
        await w.create(POOLS, pool("ranged"))
        await w.create(SCHEDULED_CAPACITIES, scaling("ranged", capacity=RANGES))
        await w.create(SCHEDULED_CAPACITIES, owning("own"))
        async with w.manager():
            await asyncio.sleep(5)
        for _ in range(12):
            active, before = rng.random() < 0.5, await lent()
            await w.says(active=active)
            faults = (Fail(500), Fail(409), Reset(), Reset(after=True), Latency(5))
            w.cluster.faults.replace([*(Rule(each, probability=0.1) for each in faults), Rule(Cut(1), verb="watch")])
            async with w.manager() as run:
                await asyncio.sleep(rng.choice((0.01, 1, 10, 100)))
                await run.kill()
            assert all(now in (was, active) for was, now in zip(before, await lent(), strict=True))
            w.cluster.faults.clear()
            async with w.manager():
                await asyncio.sleep(5)
                assert await lent() == [active] * 3
                assert [(await w.status(name))["phase"] for name in names] == ["Active" if active else "Inactive"] * 3
                await w.says(active=None)
                await asyncio.sleep(rng.choice((1, 300)))
                assert await lent() == [active] * 3
