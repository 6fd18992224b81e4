"""Edits of nodeTaints on a running Node."""

import asyncio
import json
from unittest.mock import patch

import pytest

from fivespot.api import names
from fivespot.controllers.workload.nodes import TAINTS_FROM_MACHINE
from fivespot.controllers.workload.taints import plan_taints
from fivespot.runtime.client.dry_run import DryRunTransport
from fivespot.runtime.manager import ControllerSettings
from fivespot.testing.faults import Fail
from support.rig import KEY
from support.workload import put_secret, workload_rig
from unit.controllers.scheduledmachine.build import head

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
    return rig.node()["spec"].get("taints", [])


async def test_taints_are_added_changed_restored_and_removed_beside_foreign_ones(rig):
    rig.create(nodeTaints=[LENT])
    async with rig.manager():
        await asyncio.sleep(60)
        rig.patch_node(spec={"taints": [FOREIGN]})
        assert await taints(rig) == [FOREIGN, LENT]

        rig.edit(nodeTaints=[{**LENT, "value": "days"}, GPU])
        assert await taints(rig) == [FOREIGN, {**LENT, "value": "days"}, GPU]
        assert rig.state("NodeTainted") == APPLIED
        record = json.loads(rig.node()["metadata"]["annotations"][names.ANNOTATION_APPLIED_TAINTS])
        assert record == [GPU, {"key": LENT["key"], "effect": "NoSchedule"}]

        rig.edit(nodeTaints=None)
        assert await taints(rig) == [FOREIGN]
        assert rig.state("NodeTainted") is None


async def test_a_taint_that_the_node_registered_with_is_ours_though_the_spec_was_edited_unseen(rig):
    rig.create(nodeTaints=[LENT])
    async with rig.manager(namespaces=()):
        await asyncio.sleep(60)
    # As the kubelet would have, by the bootstrap object.
    rig.patch_node(spec={"taints": [LENT]})
    rig.edit(nodeTaints=[GPU])
    async with rig.manager():
        assert await taints(rig) == [GPU]


@pytest.mark.contract("B8.1")
async def test_a_dry_run_does_not_even_try_to_change_a_node(rig):
    rig.create(nodeTaints=[LENT])
    async with rig.manager():
        await asyncio.sleep(60)
    rig.edit(nodeTaints=[GPU])
    # The transport would refuse the write, which must not be needed.
    with patch.object(DryRunTransport, "request", autospec=True, side_effect=DryRunTransport.request) as tried:
        async with rig.manager(controllers=ControllerSettings(dry_run=True)):
            await asyncio.sleep(60)
            assert rig.probe.access.node_of(KEY) is not None
    assert {call.args[1].method for call in tried.call_args_list} == {"GET"}
    assert await taints(rig) == [LENT]


async def test_a_foreign_taint_of_the_same_key_and_effect_is_neither_changed_nor_removed(rig):
    theirs = {**LENT, "value": "theirs"}
    rig.create(killIfCommands=["trader"])
    async with rig.manager():
        await asyncio.sleep(60)
        rig.patch_node(spec={"taints": [theirs]})
        rig.edit(nodeTaints=[LENT, GPU])
        assert await taints(rig) == [theirs, GPU]
        assert rig.state("NodeTainted") == ("False", "TaintOwnershipConflict")

        rig.edit(nodeTaints=[theirs])
        assert (await taints(rig), rig.state("NodeTainted")) == ([theirs], APPLIED)
        rig.edit(nodeTaints=[])
        assert await taints(rig) == [theirs]


async def test_a_taint_that_cluster_api_keeps_is_never_taken_over(rig):
    """It would set its value again after each of our writes."""
    rig.create(killIfCommands=["trader"])
    async with rig.manager():
        await asyncio.sleep(60)
        kept = {"cluster.x-k8s.io/taints-from-machine": "example.com/a:NoExecute,example.com/lent:NoSchedule"}
        rig.patch_node(metadata={"annotations": kept}, spec={"taints": [LENT]})
        rig.edit(nodeTaints=[{**LENT, "value": "days"}])
        rig.patch_node(spec={"taints": []})
        await asyncio.sleep(1)
        rig.patch_node(spec={"taints": [LENT]})
        assert await taints(rig) == [LENT]
        assert rig.state("NodeTainted") == ("False", "TaintOwnershipConflict")


@pytest.mark.parametrize("record", ['[{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}]', "[1", ""])
async def test_a_forged_record_removes_no_taint_of_kubernetes(rig, record):
    cordon = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    rig.create(killIfCommands=["trader"])
    async with rig.manager():
        await asyncio.sleep(60)
        metadata = {"annotations": {names.ANNOTATION_APPLIED_TAINTS: record}}
        rig.patch_node(metadata=metadata, spec={"taints": [cordon]})
        assert await taints(rig) == [cordon]


async def test_a_refused_patch_is_reported_and_repeated(rig):
    patches = rig.probe.requests(fault=Fail(403), verb="patch")
    rig.create(nodeTaints=[LENT])
    async with rig.manager():
        await asyncio.sleep(60)
        assert rig.state("NodeTainted") == ("False", "PatchFailed")
        patches.fault = None
        await asyncio.sleep(30)
        assert (await taints(rig), rig.state("NodeTainted")) == ([LENT], APPLIED)


async def test_an_edit_waits_for_the_end_of_a_hold(rig):
    rig.create(nodeTaints=[LENT])
    async with rig.manager():
        await asyncio.sleep(60)
        rig.annotate({names.ANNOTATION_PAUSED: '{"until": "2026-01-05T00:10:00Z"}'})
        rig.edit(nodeTaints=[GPU])
        assert await taints(rig) == [LENT]
        await asyncio.sleep(600)
        assert await taints(rig) == [GPU]


async def test_a_condition_that_cannot_be_written_is_reported_by_an_event(rig):
    rig.create(nodeTaints=[LENT])
    async with rig.manager():
        await asyncio.sleep(120)
        rig.fail(Fail(403), "patch", "scheduledmachines/status")
        put_secret(rig, "prod-kubeconfig", "no kubeconfig")
        await asyncio.sleep(60)
        assert any("the status cannot be written" in event["note"] for event in rig.events("ReconcileFailed"))


@pytest.mark.parametrize(
    ("wanted", "present", "annotations", "patched"),
    [
        ([GPU | {"value": ""}], [], {}, [GPU]),
        ([GPU | {"value": ""}], [GPU | {"timeAdded": FOREIGN["timeAdded"]}], {}, None),
        ([], [GPU], {names.ANNOTATION_APPLIED_TAINTS: "[]"}, None),
        ([GPU], [], {TAINTS_FROM_MACHINE: "example.com/gpu:NoExecute"}, None),
        ([], [], {}, []),
    ],
)
async def test_a_node_is_patched_only_if_our_taints_or_their_record_change(wanted, present, annotations, patched):
    machine = head(annotations={names.ANNOTATION_TAINTS: json.dumps([GPU])})
    plan = plan_taints(wanted, present, head(annotations=annotations), machine)
    assert (plan.patch and plan.patch["spec"]["taints"], plan.conflicts) == (patched, [])
