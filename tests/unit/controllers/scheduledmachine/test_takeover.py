"""Changes of leader: verdicts that the own providers are about to replace, and a second writer of status."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Latency
from support.fleet import SCHEDULED_MACHINES
from support.rig import KEY, one_machine


@pytest.mark.contract("B5.6")
async def test_a_machine_whose_schedule_reopened_while_nobody_led_is_kept(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="20s") as rig:
        rig.active(False)
        await asyncio.sleep(5)
        await rig.running.kill()
        rig.active(True)
        await asyncio.sleep(30)
        rig.fail(Latency(2.0), "patch", "manualschedules/status")
        deletions = rig.watch("delete", "machines")
        async with rig.manager():
            await asyncio.sleep(30)
            assert rig.status["phase"] == "Active"
        assert not deletions.sent


@pytest.mark.contract("B5.6")
async def test_no_machine_is_created_for_a_schedule_that_closed_while_nobody_led(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, enabled=False) as rig:
        await rig.running.kill()
        rig.active(False)
        rig.edit(enabled=True)
        rig.fail(Latency(2.0), "patch", "manualschedules/status")
        async with rig.manager():
            await asyncio.sleep(30)
            assert rig.status["phase"] == "Inactive"


@pytest.mark.costly
@pytest.mark.contract("B4.6")
async def test_another_writer_that_undoes_the_status_gets_one_answer_a_second(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    """Such as a second manager with an outdated cache, after the Lease was restored or deleted."""
    async with one_machine(fivespot_cluster) as rig:
        writes = rig.watch("patch", "scheduledmachines/status")
        for _try in range(50):
            found = await rig.client.get(SCHEDULED_MACHINES, KEY)
            await rig.client.patch_status(SCHEDULED_MACHINES, found.head, {"phase": "Inactive"})
            await asyncio.sleep(0.07)
        await asyncio.sleep(2)
        assert len(writes.sent) <= 5
        assert rig.status["phase"] == "Active"
