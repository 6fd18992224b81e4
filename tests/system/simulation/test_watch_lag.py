"""Objects that a manager meets in a refusal before its watch delivers them."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.runtime import Key, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, LoseEvents, Reset, Rule
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SCHEDULED_MACHINES, add_machine, add_switch, phases, turn
from support.rig import is_deleting, one_machine

from .answers import ANSWERS, OfManagers
from .checker import Checker


@pytest.mark.contract("B1.7")
async def test_a_foreign_object_that_was_met_before_its_watch_event_does_not_delay_creation_once_it_is_gone(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with EmbeddedSystem(fivespot_cluster) as system:
        client, family, key = system.cluster.client, system.family.machine, Key("default", "web")
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=False)
        fivespot_cluster.faults.add(Rule(LoseEvents("ADDED", "web"), verb="watch", resource=family.plural))
        async with system.manager():
            await add_machine(system, "web", "web", kind="ManualSchedule")
            await asyncio.sleep(5)
            metadata = {"name": "web", "namespace": "default"}
            foreign = {"apiVersion": family.api_version, "kind": family.kind, "metadata": metadata, "spec": {}}
            theirs = await client.create(family, foreign)
            await turn(system, "web", on=True)
            await asyncio.sleep(1)
            status = (await client.get(SCHEDULED_MACHINES, key)).decode()["status"]
            assert (status["phase"], "is not controlled by" in status["message"]) == ("Error", True)
            # The watch delivers it, then it is deleted, all before the next retry is due.
            touched = merge_patch({"metadata": {"annotations": {"example.com/touched": "yes"}}})
            await client.patch(family, key, touched)
            await asyncio.sleep(1)
            await client.delete(family, key, uid=theirs.head.uid)
            await asyncio.sleep(5)
            assert (await client.get(MACHINES, key)).head.deleting is False
            assert set(await phases(system)) == {"Active"}


@pytest.mark.contract("B1.11")
@pytest.mark.parametrize(
    "change", [{"enabled": False}, {"killSwitch": True}, {"nodeDrainTimeout": "1m"}, None], ids=str
)
async def test_a_machine_that_was_created_unnoticed_keeps_its_other_objects(
    fivespot_cluster: EmbeddedCluster, change: dict[str, object] | None
) -> None:
    async with EmbeddedSystem(fivespot_cluster) as system:
        client, key, checker = system.cluster.client, Key("default", "web"), Checker(system)
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=False)
        # Neither the response nor a watch shows the Machine, and Cluster API has not adopted the other two.
        fivespot_cluster.faults.add(Rule(LoseEvents("ADDED", "web"), verb="watch", resource=MACHINES.plural))
        fivespot_cluster.faults.add(Rule(Reset(after=True), verb="create", resource=MACHINES.plural))
        await system.cluster_api.kill()
        async with system.manager():
            await add_machine(system, "web", "web", kind="ManualSchedule")
            await turn(system, "web", on=True)
            await asyncio.sleep(5)
            assert checker.objects(MACHINES)
            if change is None:
                await client.delete(SCHEDULED_MACHINES, key, uid=(await client.get(SCHEDULED_MACHINES, key)).head.uid)
            else:
                await client.patch(SCHEDULED_MACHINES, key, merge_patch({"spec": change}))
            await asyncio.sleep(30)
            assert checker.violations == []


@pytest.mark.contract("B7.1")
@pytest.mark.parametrize("code", [400, 409, 500])
async def test_lost_machines_are_replaced_with_a_delay_while_no_status_can_count_them(
    fivespot_cluster: EmbeddedCluster, code: int
) -> None:
    async with EmbeddedSystem(fivespot_cluster) as system:
        checker = Checker(system)
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=True)
        await system.cluster_api.kill()
        fivespot_cluster.faults.add(Rule(Fail(code), verb="patch", resource="scheduledmachines/status"))
        async with system.manager():
            await add_machine(system, "web", "web", kind="ManualSchedule")
            for _ in range(120):
                await asyncio.sleep(0.5)
                for machine in await system.cluster.client.list(MACHINES):
                    await system.cluster.client.delete(MACHINES, machine.key, uid=machine.head.uid)
        assert 2 <= checker.writes["create", MACHINES.plural] <= 7


@pytest.mark.contract("B3.2")
async def test_the_finalizer_stays_for_children_that_were_created_unnoticed(fivespot_cluster: EmbeddedCluster) -> None:
    async with EmbeddedSystem(fivespot_cluster) as system:
        client, key, checker = system.cluster.client, Key("default", "web"), Checker(system)
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=True)
        for resource in (system.family.bootstrap, system.family.machine):
            fivespot_cluster.faults.add(Rule(LoseEvents("", "web"), verb="watch", resource=resource.plural))
            fivespot_cluster.faults.add(Rule(Reset(after=True), verb="create", resource=resource.plural))
        async with system.manager():
            await add_machine(system, "web", "web", kind="ManualSchedule")
            await asyncio.sleep(5)
            assert checker.objects(system.family.bootstrap)
            await client.delete(SCHEDULED_MACHINES, key, uid=(await client.get(SCHEDULED_MACHINES, key)).head.uid)
            await asyncio.sleep(30)
            assert (checker.violations, checker.objects(SCHEDULED_MACHINES)) == ([], [])


@pytest.mark.contract("B1.11")
async def test_leftovers_of_a_shutdown_are_kept_for_a_machine_that_was_created_unnoticed(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with EmbeddedSystem(fivespot_cluster) as system:
        checker, faults = Checker(system), fivespot_cluster.faults
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=True)
        await system.cluster_api.kill()
        faults.add(Rule(LoseEvents("ADDED", "web"), verb="watch", resource=MACHINES.plural))
        async with system.manager():
            await add_machine(system, "web", "web", kind="ManualSchedule", gracefulShutdownTimeout="1m")
            await asyncio.sleep(5)
            await turn(system, "web", on=False)
            await asyncio.sleep(5)
            # Status stays that of the shutdown, and the two objects outlive the Machine.
            no_status = Rule(Fail(403), verb="patch", resource="scheduledmachines/status")
            parts = (system.family.bootstrap, system.family.machine)
            faults.replace([no_status, *(Rule(Fail(500), verb="delete", resource=part.plural) for part in parts)])
            await asyncio.sleep(60)
            assert not checker.objects(MACHINES)
            faults.add(Rule(Reset(after=True), verb="create", resource=MACHINES.plural))
            await turn(system, "web", on=True)
            await asyncio.sleep(10)
            assert checker.objects(MACHINES)
            faults.replace([no_status])
            await turn(system, "web", on=False)
            await asyncio.sleep(30)
            assert checker.violations == []


@pytest.mark.contract("B8.5")
@pytest.mark.parametrize("answer", ["lost", "endless"])
async def test_the_echo_of_a_status_without_a_response_does_not_end_the_back_off(
    fivespot_cluster: EmbeddedCluster, answer: str
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        fault = OfManagers(ANSWERS[answer], once=False)
        fivespot_cluster.faults.add(Rule(fault, verb="patch", resource="scheduledmachines/status", times=200))
        rig.active(False)
        await asyncio.sleep(120)
        assert fault.counts["web"] < 50
        # An edit of the spec does end it.
        rig.edit(killSwitch=True)
        await asyncio.sleep(0.1)
        machine = rig.find_machine()
        assert machine is None or is_deleting(machine)
