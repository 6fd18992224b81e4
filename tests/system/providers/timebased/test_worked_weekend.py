"""The warning of a worked weekend day reaches the status, and ends by itself."""

import asyncio

import pytest

from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Key
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from support.rare_timers import RARE_CLOCK_CHECKS

SCHEDULES = shipped_resource("TimeBasedSpotSchedule")
DAY = 86400


@pytest.mark.contract("C18.1")
@pytest.mark.virtual_time
async def test_the_condition_names_a_worked_saturday_until_it_is_over():
    async with (
        EmbeddedCluster(stride=DAY) as cluster,
        EmbeddedSystem(cluster) as system,
        system.manager(timings=RARE_CLOCK_CHECKS),
    ):

        async def warnings():
            stored = (await cluster.client.get(SCHEDULES, Key("default", "weekends"))).decode()
            return [each for each in stored["status"]["conditions"] if each["type"] == "SpecWarnings"]

        schedule = {
            "apiVersion": SCHEDULES.api_version,
            "kind": SCHEDULES.kind,
            "metadata": {"name": "weekends", "namespace": "default"},
            "spec": {"holidays": {"country": "HU"}, "windows": [{"from": "sat 00:00", "until": "sun 24:00"}]},
        }
        await cluster.client.create(SCHEDULES, schedule)
        await asyncio.sleep(60)
        [warning] = await warnings()
        assert "2026-01-10" in warning["message"]
        await asyncio.sleep(2 * DAY)
        assert await warnings() == [warning]
        await asyncio.sleep(5 * DAY)
        assert await warnings() == []
