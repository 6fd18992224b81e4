"""The page's own preview of a machine with a deadline, against what the controller then does."""

from __future__ import annotations

import asyncio
import json
import subprocess
from importlib.resources import files

import msgspec
import pytest

from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.runtime import Key, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from fivespot.views.rows import lending_row
from simulation.fleet import SCHEDULED_MACHINES, SCHEDULES, add_machine, add_schedule

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("C15")]

NODE = files("playwright") / "driver" / "node"
SCRIPT = """
const [folder, given] = process.argv.slice(1);
const { assess } = await import(`${folder}/model.js`);
const { segments } = await import(`${folder}/segments.js`);
const { row, now, close } = JSON.parse(given);
row.parent = { state: "active", next: close, outlook: { windows: [[now, close]], end: now + 86400 }, machines: [row] };
assess([row.parent], now);
const planned = segments(row, now, []).filter((each) => each.planned && each.look !== "unknown");
console.log(JSON.stringify([row.change, planned]));
"""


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

    async def preview(self, minute, close):
        """Return the next change and the planned segments."""
        given = {"row": await self.row(minute), "now": self.midnight + 60 * minute, "close": self.midnight + 60 * close}
        arguments = [str(files("fivespot.ui") / "static"), msgspec.json.encode(given).decode()]
        command = [str(NODE), "--input-type=module", "-e", SCRIPT, *arguments]
        change, found = json.loads(subprocess.check_output(command))  # noqa: ASYNC221
        return (
            change and (self.minute(change["at"]), change["up"]),
            [(each["look"], self.minute(each["start"]), self.minute(each["end"])) for each in found],
        )

    def minute(self, instant):
        return (instant - self.midnight) / 60


@pytest.fixture
async def night():
    async with EmbeddedCluster(stride=3600) as cluster, EmbeddedSystem(cluster) as system, system.manager():
        await system.add_cluster("default")
        yield Night(system)


async def test_after_a_late_extension_the_machine_returns_at_the_old_close(night):
    await night.lend("00:00", "01:00")
    assert await night.preview(45, close=60) == (None, [])
    later = {"spec": {"windows": [{"days": ["mon"], "start": "00:00", "end": "02:00"}]}}
    await night.client.patch(SCHEDULES, Key("default", "night"), merge_patch(later))
    assert await night.preview(50, close=120) == ((60, True), [("up", 60, 100), ("draining", 100, 120)])
    assert [(await night.row(minute)).state for minute in (59, 62, 99, 102)] == ["down", "up", "up", "down"]


async def test_a_window_that_is_too_short_is_called_so_from_within(night):
    await night.lend("00:30", "00:45")
    assert await night.preview(35, close=45) == (None, [("down", 35, 45)])
    assert (await night.row(44)).state == "down"


async def test_nothing_is_foreseen_for_a_server_that_another_name_has_taken_back(night):
    await night.lend("00:00", "01:00")
    await add_machine(night.system, "old", "night", hostID="sn", enabled=False)
    stop = {"metadata": {"annotations": {ANNOTATION_RECLAIM: '{"now":true}'}}}
    await night.client.patch(SCHEDULED_MACHINES, Key("default", "old"), merge_patch(stop))
    assert await night.preview(10, close=60) == (None, [])
