"""When the workload controller leaves a Node alone, and how soon it reports a failure. In virtual time."""

import asyncio

import pytest

from fivespot.api import names
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Latency
from support.workload import workload_rig

pytestmark = pytest.mark.virtual_time

LENT = {"key": "example.com/lent", "effect": "NoSchedule"}
GPU = {"key": "example.com/gpu", "effect": "NoSchedule"}
REACHABLE = "ChildClusterReachable"
RESTRAINTS = {
    "hold": lambda rig: rig.annotate({names.ANNOTATION_PAUSED: ""}),
    "paused Cluster": lambda rig: rig.pause_cluster(on=True),
    "deletion": lambda rig: rig.delete(),
    "shutdown": lambda rig: rig.active(False),
}


@pytest.fixture
async def rig(fivespot_cluster):
    async with workload_rig(fivespot_cluster) as made:
        made.create(nodeTaints=[LENT], gracefulShutdownTimeout="0s")
        yield made


@pytest.mark.parametrize("restraint", RESTRAINTS)
async def test_no_node_is_changed_during_a_pause_or_on_its_way_out(rig, restraint):
    async with rig.manager():
        await asyncio.sleep(60)
        rig.of(MACHINES).annotate({"pre-drain.delete.hook.machine.cluster.x-k8s.io/backup": ""})
        RESTRAINTS[restraint](rig)
        await asyncio.sleep(5)
        rig.edit(nodeTaints=[GPU])
        await asyncio.sleep(60)
        assert rig.node()["spec"]["taints"] == [LENT]


@pytest.mark.parametrize(("fault", "at_once"), [(Fail(403), True), (Latency(1e6), False)], ids=["refused", "slow"])
async def test_a_first_list_is_reported_at_once_if_it_fails_and_later_if_it_is_slow(rig, fault, at_once):
    rig.probe.requests(fault=fault)
    async with rig.manager():
        await asyncio.sleep(3)
        assert (rig.state(REACHABLE) is not None) is at_once
        await asyncio.sleep(120)
        assert rig.condition(REACHABLE)["status"] == "False"
        assert rig.condition("NodeTainted")["status"] == "Unknown"


@pytest.mark.parametrize(("code", "tainted"), [(409, "True"), (500, "False")])
async def test_a_failed_patch_is_retried_and_a_conflict_is_not_reported(rig, code, tainted):
    async with rig.manager():
        await asyncio.sleep(60)
        patches = rig.probe.requests(fault=Fail(code), verb="patch")
        rig.edit(nodeTaints=[GPU])
        await asyncio.sleep(20)
        assert rig.condition("NodeTainted")["status"] == tainted
        patches.fault = None
        await asyncio.sleep(60)
        assert rig.node()["spec"]["taints"] == [GPU]


async def test_access_outlasts_the_fields_that_need_it_until_the_machine_is_gone(rig):
    async with rig.manager():
        await asyncio.sleep(60)
        rig.edit(nodeTaints=None)
        await asyncio.sleep(60)
        assert rig.condition(REACHABLE)["status"] == "True"
        rig.active(False)
        await asyncio.sleep(120)
        assert rig.state(REACHABLE) is None
        assert "kubeconfig" not in rig.status
