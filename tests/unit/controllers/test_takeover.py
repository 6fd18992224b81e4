"""B5.6: a new leader does not act on verdicts that its own providers are about to replace."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Latency
from unit.controllers.one_machine import one_machine

pytestmark = pytest.mark.contract("B5.6")


async def test_a_machine_whose_schedule_reopened_while_nobody_led_is_kept(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="20s") as (one, running):
        await one.turn(on=False)
        await asyncio.sleep(5)
        await running.kill()
        await one.turn(on=True)
        await asyncio.sleep(30)
        one.fail(Latency(2.0), "patch", "manualschedules/status")
        deletions = one.watch("delete", "machines")
        async with one.manager():
            await asyncio.sleep(30)
            assert (await one.status())["phase"] == "Active"
        assert not deletions.sent


async def test_no_machine_is_created_for_a_schedule_that_closed_while_nobody_led(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, enabled=False) as (one, running):
        await running.kill()
        await one.turn(on=False)
        await one.edit(enabled=True)
        one.fail(Latency(2.0), "patch", "manualschedules/status")
        async with one.manager():
            await asyncio.sleep(30)
            assert (await one.status())["phase"] == "Inactive"
