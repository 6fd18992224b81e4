"""Who hears of a server whose Machine the manual's health check has replaced. It is lent from minute 1 to 120."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest

from fivespot.lending.health import health_of
from support.health_check import health_check
from support.messages import OWNER, lent_with_messages
from support.nights import ADDRESS, SCHEDULES, SSH, hours

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("B18.17")]

RECLAIM = {"5spot.finos.org/reclaim": ""}


@asynccontextmanager
async def cut_off_at_20(secret, **spec):
    """Yield at minute 30."""
    async with lent_with_messages(secret, **spec) as (night, post), night.rig.cluster.manager(health_check):
        night.rig.of(SCHEDULES).edit(**hours((1, 120), (150, 200)))
        await night.until(20)
        night.host.fail("cut off")
        await night.until(30)
        yield night, post


def replacements(night):
    return night.rig.status.get("replacements", {}).get("count", 0)


def is_back(night):
    return health_of(night.status, night.rig.get()["metadata"]["generation"]).back


async def test_a_server_that_stays_cut_off_is_replaced_once_and_alarms_nobody(tmp_path):
    async with cut_off_at_20(tmp_path) as (night, post):
        await night.until(110)
        assert replacements(night) == 1
        assert night.host.running
        await night.until(120)
        assert not night.host.running
        await night.until(140)
        assert (night.vacated, is_back(night)) == (("Unknown", "HostSilent"), False)
        assert night.returns == {"not confirmed": 1}
        night.host.recover()
        await night.until(205)
        assert is_back(night)
        assert post.counts() == {}


@pytest.mark.long
async def test_a_server_that_returns_is_lent_again_and_back_on_time(tmp_path):
    async with cut_off_at_20(tmp_path) as (night, post):
        assert replacements(night) == 1
        night.host.recover()
        await night.until(50)
        assert night.status.ready
        await night.until(125)
        assert is_back(night)
        assert night.returns == {"on time": 1}
        assert post.counts() == {}


async def test_a_server_without_the_guard_is_not_selected(tmp_path):
    async with cut_off_at_20(tmp_path, guard=False) as (night, _):
        assert replacements(night) == 0


def reclaim_on_sibling(night, _):
    night.lend("twin", (300, 330))
    night.rig.named("twin").annotate(RECLAIM)


def book_on_sibling(night, post):
    night.lend("twin", (300, 330))
    post.book(night.rig.named("twin"), OWNER, 40, 100)


WANTED_BACK = {
    "reclaim": lambda night, _: night.rig.annotate(RECLAIM),
    "booking": lambda night, post: post.book(night.rig, OWNER, 40, 100),
    "kill switch": lambda night, _: night.rig.edit(killSwitch=True),
    "disabled": lambda night, _: night.rig.edit(enabled=False),
    "deletion": lambda night, _: night.rig.delete(),
    "earlier close": lambda night, _: night.rig.of(SCHEDULES).edit(**hours((1, 40))),
    "close at once": lambda night, _: night.rig.of(SCHEDULES).edit(enabled=False),
    "reclaim on a sibling": reclaim_on_sibling,
    "booking on a sibling": book_on_sibling,
}


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("how", WANTED_BACK)
async def test_everybody_is_told_if_it_is_wanted_back_before_its_guard_stops(tmp_path, how):
    async with cut_off_at_20(tmp_path) as (night, post):
        assert replacements(night) == 1
        WANTED_BACK[how](night, post)
        await night.until(42)
        assert night.host.running
        assert post.counts() == {"chat": 1, OWNER: 1}
        assert all(ADDRESS in message.body for [message] in post.inboxes.values())


@pytest.mark.long
async def test_a_reclaim_is_told_although_the_scheduledmachine_has_moved_to_another_server(tmp_path):
    async with cut_off_at_20(tmp_path) as (night, post):
        night.rig.edit(infrastructureSpec={"spec": {"address": "192.0.2.99", **SSH}})
        await night.until(35)
        reclaim_on_sibling(night, post)
        await night.until(42)
        assert night.host.running
        assert post.counts() == {"chat": 1, OWNER: 1}
