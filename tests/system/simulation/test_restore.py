"""A running manager follows etcd when that is restored from a backup."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.runtime import Resource, merge_patch, owner_reference
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Latency
from support.fleet import SWITCHES
from support.rig import KEY, one_machine, uid

from .disaster_day import Backup, DisasterDay


async def test_an_edit_that_the_restore_undoes_has_no_effect_any_more(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        backup, before = Backup(fivespot_cluster.server.cluster.store), rig.find_machine()
        rig.active(False)
        await asyncio.sleep(120)
        backup.restore()
        await asyncio.sleep(120)
        rig.edit(priority=1)
        await asyncio.sleep(120)
        after = rig.find_machine()
        assert before is not None
        assert after is not None
        assert (uid(after), rig.status["phase"]) == (uid(before), "Active")


async def test_the_garbage_collector_keeps_what_a_restored_owner_owns(fivespot_cluster: EmbeddedCluster) -> None:
    client, maps = fivespot_cluster.client, Resource("", "v1", "configmaps", "ConfigMap")

    async def create(name, **metadata):
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, **metadata}}
        return await client.create(maps, body, namespace="default")

    owner = await create("owner")
    owned = {"ownerReferences": [owner_reference(maps, owner.head)]}
    await create("held", finalizers=["example.com/hold"], **owned)
    plain = await create("plain", **owned)
    backup = Backup(fivespot_cluster.server.cluster.store)
    await client.delete(maps, owner.key, uid=owner.head.uid)
    await asyncio.sleep(5)
    backup.restore()
    await asyncio.sleep(5)
    assert (await client.get(maps, plain.key)).head.uid == plain.head.uid


async def test_a_kill_switch_acts_although_its_generation_was_seen_before(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster) as rig:
        backup = Backup(fivespot_cluster.server.cluster.store)
        rig.edit(priority=1)
        await asyncio.sleep(60)
        backup.restore()
        rig.edit(killSwitch=True)
        await asyncio.sleep(120)
        assert rig.find_machine() is None


async def test_a_schedule_is_read_although_its_generation_was_seen_before(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        backup = Backup(fivespot_cluster.server.cluster.store)
        change = {"spec": {"enabled": None, "base": {"kind": SWITCHES.kind, "name": "missing"}}}
        await fivespot_cluster.client.patch(SWITCHES, KEY, merge_patch(change))
        await asyncio.sleep(60)
        backup.restore()
        rig.active(True)
        await asyncio.sleep(120)
        assert rig.find_machine() is not None


async def test_a_response_from_before_the_restore_does_not_replace_what_was_listed_since(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        backup = Backup(fivespot_cluster.server.cluster.store)
        rig.fail(Latency(10.0, answer=True), "patch", "scheduledmachines/status")
        rig.edit(priority=1)
        await asyncio.sleep(1)
        fivespot_cluster.faults.clear()
        backup.restore()
        await asyncio.sleep(60)
        rig.active(False)
        await asyncio.sleep(120)
        assert rig.find_machine() is None


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("seed", [2, 9])
def test_a_day_with_restores_and_clock_steps_settles(seed: int) -> None:
    DisasterDay(seed).play()


class SlowList:
    """A streaming list that takes three seconds."""

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        await asyncio.sleep(3 if request.parameter("sendInitialEvents") else 0)
        return await handler(request)


@pytest.mark.contract("A15")
async def test_no_restored_machine_is_deleted_while_its_schedule_is_still_being_listed(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        backup = Backup(fivespot_cluster.server.cluster.store)
        rig.active(False)
        await asyncio.sleep(60)
        rig.fail(SlowList(), "watch", SWITCHES.plural)
        deletions = rig.watch("delete", "machines")
        backup.restore()
        await asyncio.sleep(30)
        assert not deletions.sent
