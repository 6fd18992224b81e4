"""While status cannot be written, machines still follow their schedules, grace periods and replacement delays."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail
from support.fleet import SWITCHES
from support.rig import KEY, one_machine

STATUS = "scheduledmachines/status"


@pytest.mark.contract("B1.21")
@pytest.mark.parametrize("code", [403, 413, 500])
async def test_grace_ends_though_its_start_cannot_be_written(fivespot_cluster: EmbeddedCluster, code: int) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="2m") as rig:
        rig.fail(Fail(code), "patch", STATUS)
        rig.active(False)
        await asyncio.sleep(115)
        assert rig.is_up
        await asyncio.sleep(45)
        assert not rig.is_up


@pytest.mark.contract("B5.5")
async def test_an_edit_at_the_last_moment_stops_a_deletion_that_cannot_be_announced(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="2m") as rig:
        rig.fail(Fail(500), "patch", STATUS)
        edit = rig.before("list", "scheduledmachines", lambda: rig.edit(enabled=True))
        deletions = rig.watch("delete", "machines")
        rig.edit(enabled=False)
        await asyncio.sleep(200)
        assert edit.done
        assert not deletions.sent


@pytest.mark.contract("B1.21")
async def test_a_cancelled_shutdown_that_status_still_shows_does_not_shorten_the_next_grace(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="2m") as rig:
        rig.edit(enabled=False)
        await asyncio.sleep(10)
        rig.fail(Fail(403), "patch", STATUS)
        rig.edit(enabled=True)
        await asyncio.sleep(150)
        rig.edit(enabled=False)
        await asyncio.sleep(115)
        assert rig.is_up


@pytest.mark.contract("A8")
@pytest.mark.parametrize("code", [409, 500])
async def test_the_last_verdict_is_held_though_status_shows_the_one_before(
    fivespot_cluster: EmbeddedCluster, code: int
) -> None:
    async with one_machine(fivespot_cluster, on=False, gracefulShutdownTimeout="0s") as rig:
        rig.fail(Fail(code), "patch", STATUS)
        rig.active(True)
        await asyncio.sleep(20)
        switch = await rig.client.get(SWITCHES, KEY)
        await rig.client.delete(SWITCHES, KEY, uid=switch.head.uid)
        await asyncio.sleep(5)
        fivespot_cluster.faults.clear()
        await asyncio.sleep(60)
        assert rig.is_up
        assert rig.status["inSchedule"]


@pytest.mark.contract("B7.1")
async def test_a_lost_machine_is_replaced_and_counted_once_though_the_loss_cannot_be_written(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster) as rig:
        rig.fail(Fail(500), "patch", STATUS)
        lost = await rig.client.get(MACHINES, KEY)
        await rig.client.delete(MACHINES, KEY, uid=lost.head.uid)
        await asyncio.sleep(120)
        assert rig.is_up
        fivespot_cluster.faults.clear()
        await asyncio.sleep(40)
        assert rig.status["replacements"]["count"] == 1
        text = rig.running.manager.context.metrics.render().decode()
        assert [line[-3:] for line in text.splitlines() if line.startswith("fivespot_machine_replacements")] == ["1.0"]


@pytest.mark.contract("B1.21")
async def test_a_new_leader_does_not_count_grace_from_the_shutdown_of_an_earlier_machine(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="1m") as rig:
        rig.edit(enabled=False)
        await asyncio.sleep(10)
        rig.fail(Fail(403), "patch", STATUS)
        await asyncio.sleep(120)
        assert rig.find_machine() is None
        rig.edit(enabled=True)
        await asyncio.sleep(20)
        await rig.running.kill()
        fivespot_cluster.faults.clear()
        rig.edit(enabled=False)
        async with rig.manager():
            await asyncio.sleep(50)
            assert rig.is_up


@pytest.mark.contract("B4.6")
async def test_a_status_that_another_writer_undoes_is_corrected_once_a_second_and_reported(fivespot_cluster):
    async with one_machine(fivespot_cluster) as rig:
        undone = 0
        for _ in range(100):
            if rig.status["phase"] == "Active":
                patch = merge_patch({"status": {"phase": "Pending"}})
                await rig.client.patch(SCHEDULED_MACHINES, KEY, patch, subresource="status")
                undone += 1
            await asyncio.sleep(0.1)
        assert 8 <= undone <= 11
        await asyncio.sleep(2)
        assert rig.status["phase"] == "Active"
        assert len(rig.events("AnotherWriter")) == 1
