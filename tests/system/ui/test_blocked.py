"""What the page says while somebody does not act, which no change of an object announces."""

from __future__ import annotations

import asyncio
import json
from contextlib import AsyncExitStack, asynccontextmanager
from datetime import timedelta
from functools import partial

import pytest
from aiohttp.test_utils import make_mocked_request

from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.lending.servers import Server
from fivespot.runtime import merge_patch
from fivespot.runtime.objects import rfc3339
from fivespot.runtime.resources import LEASES
from fivespot.testing.system import EmbeddedSystem
from fivespot.ui import TokenViewers, lending_rows
from fivespot.views.blockers import Blocker
from fivespot.views.leaders import CLUSTER_API_LEASE, MANAGER_LEASE
from support.page import told
from support.ui_fleet import HOURS, body, edit, machine, served, weekdays

pytestmark = pytest.mark.virtual_time

RECLAIM = {"metadata": {"annotations": {ANNOTATION_RECLAIM: '{"now":true}'}}}


class Watch:
    """An open page with the panel of ``desk``, which is lent until 08:00."""

    def __init__(self, cluster, stop_manager):
        self.cluster, self.stop_manager = cluster, stop_manager
        self.rows, self.detail = {}, {}

    @property
    def desk(self):
        return self.rows["default/desk"]

    def page(self):
        return told(self.rows, "default/desk", self.cluster.clock.now())

    async def receive(self, line):
        frame = json.loads(line)
        self.rows |= {row["id"]: row for row in frame.get("rows", ())}
        self.detail = frame.get("detail") or self.detail

    async def let_lapse(self, key):
        await self.cluster.namespace(key.namespace)
        renewed = rfc3339(self.cluster.clock.now()).replace("Z", ".000000Z")
        await self.cluster.client.create(
            LEASES, body(LEASES, str(key), {"renewTime": renewed, "leaseDurationSeconds": 15})
        )
        await asyncio.sleep(90)


def desk(name):
    return machine(f"default/{name}", HOURS, "night", hostID="sn", handback={"deadline": "0s"})


@asynccontextmanager
async def watching(cluster, **settings):
    viewers = TokenViewers("test")
    async with EmbeddedSystem(cluster) as system, AsyncExitStack() as manager:
        await manager.enter_async_context(system.manager())
        await system.add_cluster("default")
        await cluster.client.create(HOURS, body(HOURS, "default/night", weekdays("UTC", "00:00", "08:00")))
        await cluster.client.create(SCHEDULED_MACHINES, desk("desk"))
        await asyncio.sleep(900)
        async with served(cluster, viewers, tick=partial(asyncio.sleep, 5), **settings) as (page, _):
            await asyncio.sleep(1)
            headers = {"authorization": f"Bearer {viewers.token}"}
            stream = await page.open_stream(make_mocked_request("GET", "/stream?machine=default/desk", headers))
            watch = Watch(cluster, manager.aclose)
            task = asyncio.ensure_future(stream(watch.receive))
            try:
                await asyncio.sleep(10)
                yield watch
            finally:
                task.cancel()
                await asyncio.wait([task])


async def test_a_healthy_machine_keeps_its_times_and_is_not_read_again(fivespot_cluster, monkeypatch):
    async with watching(fivespot_cluster, as_user=True) as watch:
        readings, read = [], lending_rows.read_lending
        monkeypatch.setattr(lending_rows, "read_lending", lambda *given: readings.append(given) or read(*given))
        await asyncio.sleep(300)
        assert (watch.desk["word"], watch.desk.get("blocker"), readings) == ("lent", None, [])
        assert "08:00" in watch.page()["standing"]["title"]

        await edit(watch.cluster.client, SCHEDULED_MACHINES, "default/desk", RECLAIM)
        longest = watch.cluster.clock.now() + timedelta(minutes=20)
        await asyncio.sleep(120)
        assert (watch.desk["word"], watch.desk.get("back_promised")) == ("on its way back", None)
        assert watch.desk["back_by"] == pytest.approx(longest.timestamp(), abs=2)


async def test_an_order_that_stays_unreported_shows_that_no_manager_acts(fivespot_cluster):
    async with watching(fivespot_cluster) as watch:
        await watch.stop_manager()
        await edit(watch.cluster.client, SCHEDULED_MACHINES, "default/desk", RECLAIM)
        await asyncio.sleep(50)
        assert "blocker" not in watch.desk
        await asyncio.sleep(40)
        assert (watch.desk["word"], watch.desk["blocker"]) == ("without a manager", Blocker.MANAGER)
        assert Blocker.MANAGER in [each["reason"] for each in watch.detail["why"]["health"]["problems"]]
        assert (watch.page()["change"], watch.page()["planned"]) == (None, [])


@pytest.mark.parametrize("as_user", [False, True])
@pytest.mark.parametrize(
    ("lease", "blocker"), [(MANAGER_LEASE, Blocker.MANAGER), (CLUSTER_API_LEASE, Blocker.CLUSTER_API)]
)
async def test_a_lapsed_lease_ends_all_promises_where_it_may_be_read(fivespot_cluster, lease, blocker, as_user):
    async with watching(fivespot_cluster, as_user=as_user) as watch:
        await watch.let_lapse(lease)
        assert watch.desk.get("blocker") == (blocker if as_user else None)
        assert (blocker in [each["reason"] for each in watch.detail["why"]["health"]["problems"]]) is as_user
        assert ("forecast" in watch.desk) is not as_user
        assert ("08:00" in json.dumps(watch.page()["standing"])) is not as_user


async def test_the_panel_doubts_a_server_whose_hand_back_a_sibling_has_not_confirmed(fivespot_cluster):
    async with watching(fivespot_cluster) as watch:
        client = watch.cluster.client
        off = {"enabled": False, "gracefulShutdownTimeout": "0s"}
        await edit(client, SCHEDULED_MACHINES, "default/desk", {"spec": off})
        await asyncio.sleep(700)
        await watch.stop_manager()
        assert (watch.desk["word"], watch.detail["why"]["health"]["problems"]) == ("back", [])

        twin = await client.create(SCHEDULED_MACHINES, desk("twin"))
        server, now = Server("sn").encode(), rfc3339(watch.cluster.clock.now())
        handback = {"machineUID": "1", "server": server, "reason": "NodeNotReady", "since": now}
        reported = merge_patch({"status": {"unconfirmedHandbacks": [handback]}})
        await client.patch(SCHEDULED_MACHINES, twin.key, reported, subresource="status")
        await asyncio.sleep(20)
        assert (watch.desk["word"], watch.desk.get("forecast")) == ("not confirmed", None)
        assert watch.detail["brief"]["command"] == "fivespot why default/twin"
        assert watch.desk["blocker"] == Blocker.SERVER
        assert "not confirmed" in watch.page()["standing"]["title"]

        confirmed = merge_patch({"status": {"unconfirmedHandbacks": None}})
        await client.patch(SCHEDULED_MACHINES, twin.key, confirmed, subresource="status")
        await asyncio.sleep(6)
        assert (watch.desk["word"], watch.desk.get("blocker")) == ("back", None)


async def test_a_duplicate_is_blocked_until_the_other_is_disabled(fivespot_cluster):
    async with watching(fivespot_cluster) as watch:
        await watch.cluster.client.create(SCHEDULED_MACHINES, desk("copy"))
        await asyncio.sleep(30)
        copy = watch.rows["default/copy"]
        assert (copy["blocker"], copy.get("forecast"), watch.desk.get("blocker")) == (Blocker.DUPLICATE, None, None)
        await edit(watch.cluster.client, SCHEDULED_MACHINES, "default/desk", {"spec": {"enabled": False}})
        await asyncio.sleep(30)
        assert "blocker" not in watch.rows["default/copy"]


async def test_an_edit_that_a_schedule_ignores_blocks_its_machines(fivespot_cluster):
    async with watching(fivespot_cluster) as watch:
        await watch.stop_manager()
        await edit(watch.cluster.client, HOURS, "default/night", {"spec": {"enabled": False}})
        await asyncio.sleep(90)
        assert (watch.desk["blocker"], watch.desk.get("forecast")) == (Blocker.SCHEDULE, None)
