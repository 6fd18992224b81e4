"""What the page draws for a machine with a deadline, against what the controller then does."""

from __future__ import annotations

import asyncio
from datetime import timedelta

import pytest

from fivespot.api.names import ANNOTATION_PAUSED
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.runtime import Key, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import CLUSTERS
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SCHEDULED_MACHINES, SCHEDULES, add_machine, add_schedule
from support.page import shown
from support.rows import lending_row

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("C15")]


class Night:
    """The machine ``web``, whose hand-back takes 20 minutes. Times are minutes after midnight."""

    def __init__(self, system):
        self.system, self.client, self.clock = system, system.cluster.client, system.cluster.clock
        self.midnight = self.clock.now().timestamp() // 86400 * 86400

    async def lend(self, start, end):
        await add_schedule(self.system, "night", windows=[{"days": ["mon"], "start": start, "end": end}])
        await add_machine(self.system, "web", "night", hostID="sn", nodeDrainTimeout="18m", handback={"deadline": "0s"})

    async def row(self, minute):
        await asyncio.sleep(self.midnight + 60 * minute - self.clock.now().timestamp())
        return lending_row(await self.client.get(SCHEDULED_MACHINES, Key("default", "web")))

    async def preview(self, minute):
        """Return the next change and the planned segments of the first day."""
        await self.row(minute)
        page = await shown(self.client, "default", "web")
        change = page["change"]
        today = [each for each in page["planned"] if self.minute(each["start"]) < 1440]
        return (
            (self.minute(change["at"]), change["up"]) if change and self.minute(change["at"]) < 1440 else None,
            [(each["look"], self.minute(each["start"]), self.minute(each["end"])) for each in today],
        )

    def minute(self, instant):
        return round((instant - self.midnight) / 60, 1)


@pytest.fixture
async def night():
    async with EmbeddedCluster(stride=3600) as cluster, EmbeddedSystem(cluster) as system, system.manager():
        await system.add_cluster("default")
        yield Night(system)


async def test_after_a_late_extension_the_machine_returns_at_the_old_close(night):
    await night.lend("00:00", "01:00")
    assert await night.preview(45) == (None, [])
    later = {"spec": {"windows": [{"days": ["mon"], "start": "00:00", "end": "02:00"}]}}
    await night.client.patch(SCHEDULES, Key("default", "night"), merge_patch(later))
    assert await night.preview(50) == ((60, True), [("up", 60, 100), ("draining", 100, 120)])
    assert [(await night.row(minute)).state for minute in (59, 62, 99, 102)] == ["down", "up", "up", "down"]


async def test_a_window_that_is_too_short_is_called_so_from_within(night):
    await night.lend("00:30", "00:45")
    assert await night.preview(35) == (None, [("down", 35, 45)])
    assert (await night.row(44)).state == "down"


async def test_nothing_is_forecast_for_a_server_that_a_sibling_has_taken_back(night):
    await night.lend("00:00", "01:00")
    await add_machine(night.system, "old", "night", hostID="sn", enabled=False)
    stop = {"metadata": {"annotations": {ANNOTATION_RECLAIM: '{"now":true}'}}}
    await night.client.patch(SCHEDULED_MACHINES, Key("default", "old"), merge_patch(stop))
    assert await night.preview(10) == (None, [])


@pytest.mark.long
async def test_a_hold_with_an_end_postpones_the_drain_and_a_pause_beside_it_has_no_end(night):
    await night.lend("00:00", "01:00")
    await night.row(5)
    hold = {"metadata": {"annotations": {ANNOTATION_PAUSED: '{"until":"2026-01-05T00:50:00Z"}'}}}
    await night.client.patch(SCHEDULED_MACHINES, Key("default", "web"), merge_patch(hold))
    assert await night.preview(10) == ((50, False), [("up", 10, 40), ("grace", 40, 50), ("draining", 50, 60)])
    await night.client.patch(CLUSTERS, Key("default", "prod"), merge_patch({"spec": {"paused": True}}))
    assert await night.preview(15) == (None, [])


@pytest.mark.long
async def test_a_server_that_is_overdue_through_the_next_window_names_its_first_deadline_with_the_day(night):
    await asyncio.sleep(23 * 3600)
    windows = [{"days": ["mon"], "start": "23:00", "end": "23:45"}, {"days": ["tue"], "start": "00:10", "end": "00:40"}]
    await add_schedule(night.system, "night", windows=windows)
    await add_machine(night.system, "web", "night", handback={"deadline": "0s"})
    await night.row(23 * 60 + 20)
    stuck = merge_patch({"spec": {"delete": "Never"}})
    await night.client.patch(night.system.family.machine, Key("default", "web"), stuck)
    for minute in (20, 50):
        await night.row(24 * 60 + minute)
        standing = (await shown(night.client, "default", "web"))["standing"]
        assert standing["tone"] == "late"
        assert "23:45 yesterday" in standing["title"]


@pytest.mark.contract("B15.5")
async def test_a_server_is_not_back_while_a_machine_of_its_former_name_is_on_it(night):
    await add_schedule(night.system, "night", windows=[{"days": ["mon"], "start": "00:00", "end": "00:40"}])
    await add_machine(night.system, "old", "night", hostID="sn")
    await asyncio.sleep(300)
    host = night.system.family.machine, Key("default", "old")
    await night.client.patch(*host, merge_patch({"spec": {"delete": "Never"}}))
    await add_machine(night.system, "web", "night", hostID="sn")
    row = await night.row(55)
    assert not row.back
    assert "old" in row.message
    await night.client.patch(*host, merge_patch({"metadata": {"finalizers": None}}))
    assert (await night.row(60)).back


async def test_a_row_is_late_by_the_clock_when_no_controller_reports(night):
    await night.lend("00:00", "01:00")
    await night.row(10)
    obj = await night.client.get(SCHEDULED_MACHINES, Key("default", "web"))
    assert not lending_row(obj, now=night.clock.now() + timedelta(minutes=49)).late
    assert lending_row(obj, now=night.clock.now() + timedelta(minutes=55)).problems[0].code == "Late"
