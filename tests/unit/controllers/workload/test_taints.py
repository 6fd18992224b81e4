"""Edits of nodeTaints on a running Node."""

import asyncio
import json

import pytest

from fivespot.api import names
from fivespot.testing.faults import Fail
from support.workload import workload_rig

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("F6")]

LENT = {"key": "example.com/lent", "value": "nights", "effect": "NoSchedule"}
GPU = {"key": "example.com/gpu", "effect": "NoExecute"}
FOREIGN = {"key": "example.com/lent", "value": "theirs", "effect": "NoExecute", "timeAdded": "2026-01-05T00:00:00Z"}
APPLIED = ("True", "Applied")


@pytest.fixture
async def rig(fivespot_cluster):
    async with workload_rig(fivespot_cluster) as made:
        yield made


async def taints(rig):
    await asyncio.sleep(1)
    return (await rig.node())["spec"].get("taints", [])


async def test_taints_are_added_changed_restored_and_removed_beside_foreign_ones(rig):
    await rig.add(nodeTaints=[LENT])
    async with rig.manager():
        await asyncio.sleep(60)
        await rig.patch_node({"spec": {"taints": [FOREIGN]}})
        assert await taints(rig) == [FOREIGN, LENT]

        await rig.edit(nodeTaints=[{**LENT, "value": "days"}, GPU])
        assert await taints(rig) == [FOREIGN, {**LENT, "value": "days"}, GPU]
        assert await rig.condition("NodeTainted") == APPLIED
        record = json.loads((await rig.node())["metadata"]["annotations"][names.ANNOTATION_APPLIED_TAINTS])
        assert record == [GPU, {"key": LENT["key"], "effect": "NoSchedule"}]

        await rig.edit(nodeTaints=None)
        assert await taints(rig) == [FOREIGN]
        assert await rig.condition("NodeTainted") is None


async def test_a_taint_that_the_node_registered_with_is_ours_though_the_spec_was_edited_unseen(rig):
    await rig.add(nodeTaints=[LENT])
    async with rig.manager(namespaces=()):
        await asyncio.sleep(60)
    # As the kubelet would have, by the bootstrap object.
    await rig.patch_node({"spec": {"taints": [LENT]}})
    await rig.edit(nodeTaints=[GPU])
    async with rig.manager():
        assert await taints(rig) == [GPU]


async def test_a_foreign_taint_of_the_same_key_and_effect_is_neither_changed_nor_removed(rig):
    theirs = {**LENT, "value": "theirs"}
    await rig.add(killIfCommands=["trader"])
    async with rig.manager():
        await asyncio.sleep(60)
        await rig.patch_node({"spec": {"taints": [theirs]}})
        await rig.edit(nodeTaints=[LENT, GPU])
        assert await taints(rig) == [theirs, GPU]
        assert await rig.condition("NodeTainted") == ("False", "TaintOwnershipConflict")

        await rig.edit(nodeTaints=[theirs])
        assert (await taints(rig), await rig.condition("NodeTainted")) == ([theirs], APPLIED)
        await rig.edit(nodeTaints=[])
        assert await taints(rig) == [theirs]


async def test_a_taint_that_cluster_api_keeps_is_never_taken_over(rig):
    """It would set its value again after each of our writes."""
    await rig.add(killIfCommands=["trader"])
    async with rig.manager():
        await asyncio.sleep(60)
        kept = {"cluster.x-k8s.io/taints-from-machine": "example.com/a:NoExecute,example.com/lent:NoSchedule"}
        await rig.patch_node({"metadata": {"annotations": kept}, "spec": {"taints": [LENT]}})
        await rig.edit(nodeTaints=[{**LENT, "value": "days"}])
        await rig.patch_node({"spec": {"taints": []}})
        await asyncio.sleep(1)
        await rig.patch_node({"spec": {"taints": [LENT]}})
        assert await taints(rig) == [LENT]
        assert await rig.condition("NodeTainted") == ("False", "TaintOwnershipConflict")


@pytest.mark.parametrize("record", ['[{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}]', "[1", ""])
async def test_a_forged_record_removes_no_taint_of_kubernetes(rig, record):
    cordon = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    await rig.add(killIfCommands=["trader"])
    async with rig.manager():
        await asyncio.sleep(60)
        metadata = {"annotations": {names.ANNOTATION_APPLIED_TAINTS: record}}
        await rig.patch_node({"metadata": metadata, "spec": {"taints": [cordon]}})
        assert await taints(rig) == [cordon]


async def test_a_refused_patch_is_reported_and_repeated(rig):
    patches = rig.requests(fault=Fail(403), verb="patch")
    await rig.add(nodeTaints=[LENT])
    async with rig.manager():
        await asyncio.sleep(60)
        assert await rig.condition("NodeTainted") == ("False", "PatchFailed")
        patches.fault = None
        await asyncio.sleep(30)
        assert (await taints(rig), await rig.condition("NodeTainted")) == ([LENT], APPLIED)


async def test_an_edit_waits_for_the_end_of_a_hold(rig):
    await rig.add(nodeTaints=[LENT])
    async with rig.manager():
        await asyncio.sleep(60)
        await rig.annotate({names.ANNOTATION_PAUSED: '{"until": "2026-01-05T00:10:00Z"}'})
        await rig.edit(nodeTaints=[GPU])
        assert await taints(rig) == [LENT]
        await asyncio.sleep(600)
        assert await taints(rig) == [GPU]
