"""A deletion that the API server refuses is tried often enough for a deadline."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Rule
from support.messages import CLOSE, lend, night

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("B1.7")]


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("code", [403, 500])
async def test_machines_are_deleted_within_half_a_minute_after_a_long_refusal(fivespot_cluster, tmp_path, code):
    await asyncio.sleep((CLOSE - 15) * 60)
    async with night(fivespot_cluster, tmp_path) as (rig, post):
        for number in range(5):
            lend(rig, number)
        fivespot_cluster.faults.add(Rule(Fail(code), verb="delete", resource="machines"))
        await post.until(CLOSE + 10)
        assert [each.head.deleting for each in await fivespot_cluster.client.list(MACHINES)] == [False] * 5
        fivespot_cluster.faults.clear()
        await asyncio.sleep(31)
        assert all(each.head.deleting for each in await fivespot_cluster.client.list(MACHINES))
