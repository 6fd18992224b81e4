"""Messages about pools."""

import asyncio

import pytest

from support.capacities import POOLS
from support.messages import post_office
from support.pools import running
from support.rare_timers import slow_down_messages

pytestmark = [pytest.mark.virtual_time, pytest.mark.costly, pytest.mark.contract("G16")]


async def test_a_late_pool_is_told_after_an_hour_and_again_only_after_a_night_on_time(monkeypatch, tmp_path):
    slow_down_messages(monkeypatch)
    async with running() as rig, post_office(rig.cluster, tmp_path) as post:
        await post.start()

        async def night(minutes_to_drain):
            for active, replicas, minutes in ((True, 5, 2), (False, 5, minutes_to_drain), (False, 0, 3)):
                rig.of(POOLS).patch(status={"replicas": replicas, "readyReplicas": replicas})
                rig.active(active)
                await asyncio.sleep(60 * minutes)
            return len(post.titles("chat"))

        assert [await night(minutes) for minutes in (65, 75, 75, 1, 75)] == [0, 1, 1, 1, 2]
        assert "default/scap/pool" in post.titles("chat")[0]
        assert post.counts() == {"chat": 2}
