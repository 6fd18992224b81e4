"""A3, A8: how soon a machine's status follows what its schedule shows, on the whole system in virtual time."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import msgspec
import pytest

from fivespot.runtime import Key, find_condition, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SCHEDULES, add_machine, add_schedule
from support.rig import Passing, Rig, in_memory

WEB = Key("default", "web")
LATE = {"timezone": "UTC", "windows": [{"days": ["mon-sun"], "start": "21:47", "end": "23:00"}]}
NOW = {"timezone": "UTC", "windows": [{"days": ["mon-sun"], "start": "00:00", "end": "23:00"}]}


@asynccontextmanager
async def scheduled(cluster: EmbeddedCluster, **schedule: Any) -> AsyncIterator[tuple[Rig, Passing]]:
    """A machine on a TimeBasedSpotSchedule for some minutes, and the writes of its status."""
    async with EmbeddedSystem(cluster) as system:
        await system.add_cluster("default")
        await add_schedule(system, "web", **schedule)
        await add_machine(system, "web", "web")
        async with system.manager():
            await asyncio.sleep(120)
            rig = in_memory(system)
            yield rig, rig.watch("patch", "scheduledmachines/status")


async def edit(rig: Rig, start: str) -> None:
    windows = [{"days": ["mon-sun"], "start": start, "end": "23:00"}]
    await rig.client.patch(SCHEDULES, WEB, merge_patch({"spec": {"windows": windows}}))


def message(rig: Rig) -> str:
    return str(rig.status["spotSchedule"]["message"])


@pytest.mark.contract("A3.2")
async def test_an_edited_schedule_is_shown_within_seconds_and_with_one_write(fivespot_cluster: EmbeddedCluster) -> None:
    async with scheduled(fivespot_cluster, **LATE) as (rig, written):
        assert "21:47" in message(rig)
        await edit(rig, "20:30")
        await asyncio.sleep(2)
        assert "20:30" in message(rig)
        assert len(written.sent) == 1
        await edit(rig, "19:15")
        await asyncio.sleep(11)
        assert "19:15" in message(rig)
        assert len(written.sent) == 2


@pytest.mark.long
@pytest.mark.contract("A3.2")
async def test_edits_in_quick_succession_cause_a_write_every_ten_seconds(fivespot_cluster: EmbeddedCluster) -> None:
    async with scheduled(fivespot_cluster, **LATE) as (rig, written):
        for number in range(120):
            await edit(rig, f"20:{number % 60:02}")
            await asyncio.sleep(0.5)
        await asyncio.sleep(11)
        assert "20:59" in message(rig)
        assert len(written.sent) <= 8


@pytest.mark.contract("A8")
@pytest.mark.parametrize("gap", [0.0, 0.5])
async def test_a_schedule_that_is_recreated_leaves_its_machine_ready(
    fivespot_cluster: EmbeddedCluster, gap: float
) -> None:
    async with scheduled(fivespot_cluster, **NOW) as (rig, written):
        ready = rig.condition("Ready")
        assert ready["status"] == "True"
        client = rig.client
        found = await client.get(SCHEDULES, WEB)
        await client.delete(SCHEDULES, WEB, uid=found.head.uid)
        await asyncio.sleep(gap)
        await add_schedule(rig.system, "web", **NOW)
        await asyncio.sleep(30)
        assert rig.condition("Ready") == ready
        shown = [find_condition(body["status"].get("conditions"), "Ready") for body in map(_body, written.sent)]
        assert not [condition for condition in shown if condition and condition["status"] != "True"]
        assert not rig.events("ProviderNotFound")


def _body(request: Any) -> dict[str, Any]:
    body: dict[str, Any] = msgspec.json.decode(request.body)
    return body
