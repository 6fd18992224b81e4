"""Changes of leader: verdicts that the own providers are about to replace, and a second writer of status."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Latency
from support.rig import one_machine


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
