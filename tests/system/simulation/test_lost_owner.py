"""The simulated Cluster API notices an object that has lost its owner, as after a restore of etcd."""

from __future__ import annotations

import asyncio

from fivespot.runtime import Key, merge_patch
from support.rig import one_machine


async def test_a_machine_adopts_its_infrastructure_object_again(fivespot_cluster):
    async with one_machine(fivespot_cluster) as rig:
        await asyncio.sleep(120)
        resource = rig.system.family.machine
        key = Key("default", "web")
        await rig.client.patch(resource, key, merge_patch({"metadata": {"ownerReferences": None}}))
        await asyncio.sleep(1)
        assert [owner.kind for owner in (await rig.client.get(resource, key)).head.owners] == ["Machine"]
