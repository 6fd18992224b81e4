"""What arrives about guarded servers that go off after their join, in a window of many days."""

from __future__ import annotations

from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from fivespot.api import names
from support.health_check import health_check
from support.messages import lent_with_messages
from support.nights import SCHEDULES, SSH
from support.rare_timers import RARE_CLOCK_CHECKS, slow_down_timers

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("G11.2")]

HOUR = 60
DAY = 24 * HOUR


@pytest.fixture(autouse=True)
def rare_timers(monkeypatch):
    slow_down_timers(monkeypatch)


@asynccontextmanager
async def off_since(minute, secret, *, until, replaced=False):
    """Lend the server from the start of Monday, and again on Sunday."""
    async with lent_with_messages(secret, timings=RARE_CLOCK_CHECKS) as (night, post), AsyncExitStack() as stack:
        if replaced:
            await stack.enter_async_context(night.rig.cluster.manager(health_check))
        windows = [{"from": "mon 00:01", "until": until}, {"from": "sun 00:00", "until": "sun 04:00"}]
        night.rig.of(SCHEDULES).edit(windows=windows)
        await night.until(minute)
        night.host.fail("off")
        yield night, post


@pytest.mark.long
@pytest.mark.parametrize(("minute", "replaced"), [(30, False), (20 * HOUR, True)])
async def test_it_is_told_after_three_days_and_neither_the_close_nor_a_confirmation_ends_that(
    tmp_path, minute, replaced
):
    async with off_since(minute, tmp_path, until="fri 07:00", replaced=replaced) as (night, post):
        await night.until(minute + 3 * DAY - HOUR)
        assert post.counts() == {}
        await night.until(minute + 3 * DAY + HOUR)
        assert post.counts() == {"chat": 1}
        assert "check that" in post.inboxes["chat"][0].body
        await night.until(5 * DAY)
        [handback] = night.status.unconfirmed_handbacks
        night.rig.annotate({names.ANNOTATION_CONFIRMED: handback.machine_uid})
        night.host.recover()
        await night.until(6 * DAY - 1)
        assert (night.status.unconfirmed_handbacks, post.counts()) == ((), {"chat": 1})
        await night.until(6 * DAY + 5 * HOUR)
        assert post.counts() == {"chat": 2}


@pytest.mark.long
async def test_desks_that_go_off_during_one_day_share_a_message_which_a_new_address_does_not_repeat(tmp_path):
    async with off_since(30, tmp_path, until="sat 07:00") as (night, post):
        schedule = night.rig.get()["spec"]["schedule"]
        for number in (1, 2, 3):
            night.lend(f"desk-{number}", (0, 1), script={"address": f"198.51.100.{number}", **SSH})
            night.rig.named(f"desk-{number}").edit(schedule=schedule)
        for number, minute in ((1, 40), (2, 9 * HOUR), (3, 2 * DAY)):
            await night.until(minute)
            night.hosts[f"198.51.100.{number}"].fail("off")
        await night.until(3 * DAY + HOUR)
        [message] = post.inboxes["chat"]
        assert [f"desk-{number} " in message.body for number in (1, 2, 3)] == [True, True, False]
        night.hosts["198.51.100.9"].fail("off")
        night.rig.named("desk-1").edit(infrastructureSpec={"spec": {"address": "198.51.100.9", **SSH}})
        await night.until(4 * DAY)
        assert [title for title in post.titles("chat") if "days" in title] == [message.title]


@pytest.mark.long
@pytest.mark.parametrize("switched_on", [True, False])
async def test_windows_that_it_misses_afterwards_are_told_only_if_they_have_another_cause(tmp_path, switched_on):
    async with off_since(30, tmp_path, until="thu 07:00") as (night, post):
        await night.until(3 * DAY + 8 * HOUR)
        assert post.counts() == {"chat": 1}
        if switched_on:
            night.host.recover()
            night.host.join = lambda *_: "failed to upload file: build command: sudo error: sudo required"
        windows = [{"from": f"thu {hour}:00", "until": f"thu {hour + 1}:00"} for hour in range(10, 20, 2)]
        night.rig.of(SCHEDULES).edit(windows=windows)
        await night.until(3 * DAY + 20 * HOUR)
        assert night.status.missed_windows >= 5
        assert ["sudoers" in each.body for each in post.inboxes["chat"]] == ([False, True] if switched_on else [False])


async def test_it_ends_when_the_server_is_ready_again_in_the_same_window(tmp_path):
    async with off_since(30, tmp_path, until="sat 07:00", replaced=True) as (night, post):
        await night.until(4 * DAY)
        night.host.recover()
        await night.until(4 * DAY + HOUR)
        assert (night.status.ready, post.counts()) == (True, {"chat": 2})
        await night.until(6 * DAY - 1)
        assert post.counts() == {"chat": 2}


@pytest.mark.long
@pytest.mark.parametrize("replaced", [False, True])
async def test_a_desk_that_is_off_for_as_long_as_a_weekend_is_told_to_nobody(tmp_path, replaced):
    # As from 16:00 on Friday to 09:00 on Monday.
    async with off_since(30, tmp_path, until="wed 17:00", replaced=replaced) as (night, post):
        await night.until(3 * DAY)
        night.host.recover()
        await night.until(6 * DAY + 5 * HOUR)
        assert post.counts() == {}
