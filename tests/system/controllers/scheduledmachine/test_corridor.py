"""Several things happening to one machine at once, on the whole system in virtual time."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from fivespot.api import names
from fivespot.runtime import CRDS, Client, Key, Resource, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import CLUSTERS, MACHINES
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SCHEDULED_MACHINES, SWITCHES, add_machine, add_switch
from support.rig import KEY, Rig, is_deleting, one_machine, uid

NAMESPACES = Resource("", "v1", "namespaces", "Namespace", namespaced=False)


def gone(rig: Rig) -> bool:
    return rig.find_machine() is None


async def remove(client: Client, resource: Resource, key: Key) -> None:
    found = await client.get(resource, key)
    await client.delete(resource, key, uid=found.head.uid)


async def leftovers(system: EmbeddedSystem) -> list[str]:
    family = system.family
    return [
        str(obj.key) for kind in (family.bootstrap, family.machine) for obj in await system.cluster.client.list(kind)
    ]


@pytest.mark.contract("B1.21", "B1.22")
async def test_a_schedule_that_is_recreated_with_another_verdict_during_grace_cancels_the_shutdown(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="10m") as rig:
        before = rig.find_machine()
        assert before is not None
        rig.active(False)
        await asyncio.sleep(300)
        assert rig.status["phase"] == "ShuttingDown"
        await remove(rig.client, SWITCHES, KEY)
        await asyncio.sleep(60)
        assert "nextCleanup" in rig.status, "what was said last holds"
        await add_switch(rig.system, "web", enabled=True)
        await asyncio.sleep(600)
        after = rig.find_machine()
        assert after is not None
        assert uid(after) == uid(before)
        assert rig.status["phase"] == "Active"
        assert "shutdownRequestedTime" not in rig.status


@pytest.mark.contract("B1.22")
async def test_a_reference_that_changes_while_the_machine_is_drained_makes_another_machine_afterwards(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        before = rig.find_machine()
        assert before is not None
        await add_switch(rig.system, "other", enabled=True)
        rig.active(False)
        await asyncio.sleep(0.3)
        schedule = {"apiVersion": SWITCHES.api_version, "kind": SWITCHES.kind, "name": "other"}
        rig.edit(schedule=schedule)
        await asyncio.sleep(300)
        after = rig.find_machine()
        assert after is not None
        assert uid(after) != uid(before)
        status = rig.status
        assert (status["phase"], status.get("replacements")) == ("Active", None), "our own shutdown is no loss"


@pytest.mark.contract("B6.2", "B3.2")
async def test_kill_switch_pause_and_deletion_together_end_once_the_pause_does(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="1h") as rig:
        rig.pause_cluster(on=True)
        rig.edit(killSwitch=True)
        rig.delete()
        await asyncio.sleep(120)
        machine = rig.find_machine()
        assert machine is None or is_deleting(machine)
        body = rig.get()
        assert "paused" in body["status"]["message"]
        rig.pause_cluster(on=False)
        await asyncio.sleep(300)
        assert rig.find() is None
        assert gone(rig)
        assert await leftovers(rig.system) == []


@pytest.mark.contract("B6.1")
@pytest.mark.parametrize("paused", [False, True])
async def test_a_cluster_that_is_deleted_during_grace_takes_the_machine_along(
    fivespot_cluster: EmbeddedCluster, paused: bool
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="2h") as rig:
        rig.active(False)
        await asyncio.sleep(60)
        if paused:
            rig.pause_cluster(on=True)
        keep = {"metadata": {"finalizers": ["test/keep"]}}
        await rig.client.patch(CLUSTERS, Key("default", "prod"), merge_patch(keep))
        await remove(rig.client, CLUSTERS, Key("default", "prod"))
        await asyncio.sleep(300)
        if paused:
            assert rig.condition("Paused")["status"] == "True"
            rig.pause_cluster(on=False)
            await asyncio.sleep(300)
        assert gone(rig)
        assert await leftovers(rig.system) == []
        assert rig.status["phase"] == "Inactive"


@pytest.mark.contract("B3.6")
@pytest.mark.parametrize("moment", ["active", "grace", "draining", "killed", "error", "pending", "inactive"])
async def test_a_namespace_that_is_deleted_in_any_phase_ends_by_itself(
    fivespot_cluster: EmbeddedCluster, moment: str
) -> None:
    options: dict[str, Any] = {"gracefulShutdownTimeout": "0s" if moment == "draining" else "1h"}
    if moment == "pending":
        options["clusterName"] = "absent"
    key = Key("team", "web")
    async with EmbeddedSystem(fivespot_cluster) as system:
        client = system.cluster.client
        if moment == "error":
            typo = {"apiVersion": system.family.machine.api_version, "kind": "Typo", "spec": {}}
            options["infrastructureSpec"] = typo
        await client.create(NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team"}})
        await system.add_cluster("team")
        await add_switch(system, "web", enabled=moment != "inactive", namespace="team")
        await add_machine(system, "web", "web", kind="ManualSchedule", namespace="team", **options)
        async with system.manager():
            await asyncio.sleep(60)
            match moment:
                case "grace" | "draining":
                    await client.patch(SWITCHES, key, merge_patch({"spec": {"enabled": False}}))
                    await asyncio.sleep(0.3)
                case "killed":
                    await client.patch(SCHEDULED_MACHINES, key, merge_patch({"spec": {"killSwitch": True}}))
            await remove(client, NAMESPACES, Key("", "team"))
            await asyncio.sleep(900)
            assert await client.list(SCHEDULED_MACHINES) == []
            assert await client.list(MACHINES) == []
            assert await leftovers(system) == []
            assert "team" not in [obj.head.name for obj in await client.list(NAMESPACES)]


@pytest.mark.contract("A12", "B2.3")
async def test_a_definition_that_is_swapped_under_a_living_machine_leaves_it_and_its_end_in_order(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        family = rig.system.family
        before = rig.find_machine()
        assert before is not None
        definition = await rig.client.get(CRDS, Key("", family.machine.qualified))
        labels = dict.fromkeys(definition.head.labels)
        await rig.client.patch(CRDS, definition.key, merge_patch({"metadata": {"labels": labels}}))
        await asyncio.sleep(120)
        after = rig.find_machine()
        assert after is not None
        assert uid(after) == uid(before)
        assert rig.status["phase"] == "Active"
        rig.active(False)
        await asyncio.sleep(300)
        # Cluster API cannot handle the kind now, and nothing is deleted behind its back.
        assert rig.status["phase"] == "ShuttingDown"
        assert len(await leftovers(rig.system)) == 2
        restored = merge_patch({"metadata": {"labels": dict(definition.head.labels)}})
        await rig.client.patch(CRDS, definition.key, restored)
        await asyncio.sleep(600)
        assert gone(rig)
        assert await leftovers(rig.system) == []
        rig.active(True)
        await asyncio.sleep(60)
        assert rig.status["phase"] == "Active"


@pytest.mark.contract("B3.5", "B1.15")
async def test_a_kill_switch_cleared_during_deletion_does_not_bring_the_machine_back(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        body = rig.get()
        finalizers = [*body["metadata"]["finalizers"], "test/keep"]
        await rig.client.patch(SCHEDULED_MACHINES, KEY, merge_patch({"metadata": {"finalizers": finalizers}}))
        rig.edit(killSwitch=True)
        rig.delete()
        await asyncio.sleep(0.2)
        rig.edit(killSwitch=False)
        await asyncio.sleep(600)
        assert gone(rig)
        assert await leftovers(rig.system) == []
        found = rig.find()
        assert found is not None
        assert found["metadata"]["finalizers"] == ["test/keep"]
        assert names.FINALIZER not in found["metadata"]["finalizers"]


@pytest.mark.parametrize("edit", [{"enabled": False}, {"overrides": [{"name": "off", "active": False}]}])
async def test_a_schedule_that_is_being_deleted_follows_edits_after_a_restart(
    fivespot_cluster: EmbeddedCluster, edit: dict[str, Any]
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        client = fivespot_cluster.client
        held = await client.patch(SWITCHES, KEY, merge_patch({"metadata": {"finalizers": ["example.com/hold"]}}))
        await client.delete(SWITCHES, KEY, uid=held.head.uid)
        await rig.running.kill()
        async with rig.manager():
            await asyncio.sleep(30)
            assert rig.find_machine() is not None
            await client.patch(SWITCHES, KEY, merge_patch({"spec": edit}))
            await asyncio.sleep(120)
        assert rig.find_machine() is None
