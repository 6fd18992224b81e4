"""Something deletes what a manager creates, or the manager misjudges who did."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Fault, Reset
from support.rig import KEY, one_machine, uid


@pytest.mark.contract("B1.7")
@pytest.mark.parametrize("fault", [Fail(403), Fail(500), Reset()], ids=str)
async def test_children_that_are_deleted_at_once_do_not_cause_a_hot_loop_while_no_machine_can_be_created(
    fivespot_cluster: EmbeddedCluster, fault: Fault
) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        bootstrap = rig.system.family.bootstrap
        rig.fail(fault, "create", MACHINES.plural)
        creations = rig.watch("create", bootstrap.plural)
        rig.active(True)
        for _ in range(100):
            await asyncio.sleep(0.2)
            if (found := rig.child(bootstrap)) is not None:
                await rig.client.delete(bootstrap, KEY, uid=uid(found))
        assert len(creations.sent) <= 10
        assert "keeps changing or deleting" in rig.status["message"]
        fivespot_cluster.faults.clear()
        await asyncio.sleep(30)
        assert rig.status["phase"] == "Active"


async def test_ordinary_retries_of_a_creation_keep_its_error_in_status(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        tries = rig.fail(Fail(500), "create", MACHINES.plural)
        rig.active(True)
        for _ in range(30):
            await asyncio.sleep(10)
            assert "500" in rig.status["message"]
        assert tries.count > 10


@pytest.mark.contract("B7.1")
async def test_the_shutdown_of_an_earlier_machine_does_not_excuse_the_loss_of_the_next(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="30s") as rig:
        rig.active(False)
        await asyncio.sleep(5)
        # The Machine goes while status cannot be written, so the next one is created under the old status.
        rig.fail(Fail(403), "patch", "scheduledmachines/status")
        await asyncio.sleep(60)
        assert rig.find_machine() is None
        rig.active(True)
        await asyncio.sleep(1)
        fivespot_cluster.faults.clear()
        await asyncio.sleep(40)
        machine = rig.find_machine()
        assert machine is not None
        await rig.client.delete(MACHINES, KEY, uid=uid(machine))
        await asyncio.sleep(5)
        assert rig.find_machine() is None
        assert rig.status["replacements"]["count"] == 1
