"""What the operators hear of servers that do not start. Owners hear nothing of it."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest

from fivespot.api import names
from fivespot.history.record import read_history
from fivespot.lending.join_errors import UNREACHABLE
from fivespot.testing.clusterapi.workload import set_node_ready
from support.messages import OWNER, lent_with_messages
from support.nights import SCHEDULES, SSH, hours

pytestmark = pytest.mark.virtual_time

WINDOWS = [(opening, opening + 12) for opening in range(5, 140, 15)]
"""Each leaves five minutes to join."""


@asynccontextmanager
async def lab(secret, *, failing, working=0, joins_after=0, **spec):
    async with lent_with_messages(secret) as (night, post):
        night.rig.delete()
        for number in range(failing + working):
            script = {"address": f"198.51.100.{number}", "createAfterSeconds": joins_after, **SSH}
            night.lend(f"desk-{number}", *WINDOWS, script=script, owners={"users": [OWNER]}, **spec)
            night.rig.named(f"desk-{number}").patch(metadata={"labels": {names.LABEL_SET: "desks"}})
            if number < failing:
                night.hosts[script["address"]].fail("sshd down")
        yield night, post, night.rig.named("desk-0")


def totals_of(desk):
    return read_history(desk.status["history"]).totals(desk.cluster.clock.now())["2026-01"]


@pytest.mark.contract("G11", "B12.8", "B12.9")
async def test_three_missed_windows_are_told_once_with_their_cause_and_once_when_over(tmp_path):
    async with lab(tmp_path, failing=1) as (night, post, desk):
        for minute, reason, messages in (
            (19, "Once", 0),
            (34, "Twice", 0),
            (49, "Repeatedly", 1),
            (64, "Repeatedly", 1),
        ):
            await night.until(minute)
            assert desk.state("StartMissed") == ("True", f"Missed{reason}")
            assert len(post.titles("chat")) == messages
            await night.stop_manager()
            await night.start_manager()
        assert UNREACHABLE in post.inboxes["chat"][0].body
        totals = totals_of(desk)
        assert (totals.missed_starts, totals.late_starts, totals.handbacks) == (4, 0, 0)
        night.hosts["198.51.100.0"].recover()
        await night.until(79)
        assert (desk.state("StartMissed"), post.counts()) == (None, {"chat": 2})


@pytest.mark.long
@pytest.mark.contract("G11")
@pytest.mark.parametrize(
    ("failing", "working", "booked", "told"), [(3, 0, 0, True), (3, 1, 1, True), (3, 1, 0, False), (2, 0, 0, False)]
)
async def test_one_window_is_enough_if_a_whole_set_misses_it(tmp_path, failing, working, booked, told):
    async with lab(tmp_path, failing=failing, working=working) as (night, post, _):
        if booked:
            post.book(night.rig.named("desk-3"), OWNER, 4, 30)
        await night.until(13)
        assert post.counts() == ({"chat": 1} if told else {})


@pytest.mark.contract("B12.8")
async def test_a_late_join_is_no_missed_start(tmp_path):
    async with lab(tmp_path, failing=0, working=3, joins_after=200, readyTimeout="1m") as (night, post, desk):
        await night.until(7)
        assert desk.state("Late") == ("True", "NotReadyInTime")
        await night.until(14)
        assert (desk.state("StartMissed"), post.counts()) == (None, {})


@pytest.mark.long
@pytest.mark.contract("B12.8")
@pytest.mark.parametrize(("minute", "annotation"), [(4, names.ANNOTATION_PAUSED), (8, "5spot.finos.org/reclaim")])
async def test_a_window_that_a_person_has_taken_is_no_missed_start(tmp_path, minute, annotation):
    async with lab(tmp_path, failing=1) as (night, _, desk):
        await night.until(minute)
        desk.annotate({annotation: "true"})
        await night.until(19)
        assert desk.state("StartMissed") is None


@pytest.mark.long
@pytest.mark.contract("G12", "B12.9")
@pytest.mark.parametrize(
    ("typo", "repair"),
    [
        ({"schedule": {"name": "nihgts"}}, {"schedule": {"name": "desk-0"}}),
        ({"machineTemplate": {"version": "v1.34"}}, {"enabled": False}),
    ],
)
async def test_a_server_that_cannot_start_is_told_after_an_hour_unless_it_is_disabled(tmp_path, typo, repair):
    async with lab(tmp_path, failing=0, working=2) as (night, post, desk):
        desk.edit(**typo)
        night.rig.named("desk-1").edit(enabled=False, **typo)
        await night.until(62)
        assert post.counts() == {}
        await night.until(78)
        [message] = post.inboxes["chat"]
        assert ("desk-0" in message.body, "desk-1" in message.body) == (True, False)
        desk.edit(**repair)
        await night.until(82)
        assert post.counts() == {"chat": 2}


@pytest.mark.contract("G12")
async def test_a_schedule_without_a_verdict_is_told_after_an_hour_and_ends_at_its_repair(tmp_path):
    async with lab(tmp_path, failing=0, working=1) as (night, post, desk):
        await night.until(18)
        desk.of(SCHEDULES, "desk-0").edit(timezone="Europe/Berln")
        await night.until(77)
        assert post.counts() == {}
        await night.until(95)
        [message] = post.inboxes["chat"]
        assert "Europe/Berln" in message.body
        desk.of(SCHEDULES, "desk-0").edit(timezone="UTC")
        await night.until(109)
        assert post.counts() == {"chat": 2}


async def spoil(night, window, how):
    """Let desk-0 go wrong in one window, and be as before once that is over."""
    opening, close = WINDOWS[window]
    host = night.hosts["198.51.100.0"]
    await night.until(opening - 0.5 if how == "off" else opening + 0.3)
    if how == "not ready":
        await set_node_ready(night.rig.client, host.node, ready=False, now=night.rig.cluster.clock.now())
    elif how == "taken back":
        host.take_back()
    elif how != "fine":
        host.fail("off")
    await night.until(close + 1)
    host.recover()


@pytest.mark.long
@pytest.mark.contract("G11", "B12.10")
@pytest.mark.parametrize(
    ("windows", "brief"),
    [
        (["not ready"] * 4, 4),
        (["off", "not ready", "off", "not ready", "off"], 2),
        (["not ready", "not ready", "taken back", "not ready"], 3),
    ],
)
async def test_windows_with_next_to_no_time_ready_are_told_once_and_end_when_it_stays_up(tmp_path, windows, brief):
    async with lab(tmp_path, failing=0, working=1, joins_after=5) as (night, post, desk):
        for window, how in enumerate(windows):
            await spoil(night, window, how)
            spoilt = sum(each != "taken back" for each in windows[: window + 1])
            assert (desk.status["missedWindows"], post.counts()) == (spoilt, {"chat": 1} if spoilt >= 3 else {})
        assert totals_of(desk).brief_stays == brief
        await spoil(night, len(windows), "fine")
        assert (desk.state("StartMissed"), post.counts()) == (None, {"chat": 2})


@pytest.mark.contract("B12.10")
async def test_a_good_window_begins_the_count_again(tmp_path):
    async with lab(tmp_path, failing=0, working=1, joins_after=5) as (night, post, desk):
        for window, how in enumerate(["not ready", "not ready", "fine", "not ready"]):
            await spoil(night, window, how)
        assert (desk.state("StartMissed"), post.counts()) == (("True", "MissedOnce"), {})


@pytest.mark.contract("G11.1")
async def test_a_fault_of_a_whole_set_has_one_ending_and_hides_no_server_that_keeps_failing(tmp_path):
    async with lab(tmp_path, failing=4) as (night, post, _):
        for minute, repaired in ((19, (0, 1)), (34, (2,))):
            await night.until(minute)
            for number in repaired:
                night.hosts[f"198.51.100.{number}"].recover()
        await night.until(49)
        assert post.counts() == {"chat": 2}
        await night.until(94)
        [last] = post.inboxes["chat"][2:]
        assert [f"desk-{number} " in last.body for number in range(4)] == [False, False, False, True]


@pytest.mark.long
@pytest.mark.contract("G12")
async def test_an_obstacle_ends_for_all_servers_at_its_repair_also_for_one_that_is_off(tmp_path):
    async with lab(tmp_path, failing=1, working=2, readyTimeout="1m", clusterName="batch") as (night, post, desk):
        await night.until(77)
        assert (desk.state("StartMissed"), post.counts()) == (("True", "NotLaunchable"), {"chat": 1})
        await night.rig.system.add_cluster("default", "batch")
        await night.until(109)
        [ending] = post.inboxes["chat"][1:]
        assert all(f"desk-{number} " in ending.body for number in range(3))


@pytest.mark.long
@pytest.mark.contract("G10", "B14.13")
async def test_a_manager_that_is_away_at_an_opening_is_told_once_to_the_operators(tmp_path):
    async with lab(tmp_path, failing=0, working=2) as (night, post, desk):
        await night.until(18)
        await night.stop_manager()
        await night.until(29)
        assert post.counts() == {}
        await night.until(63)
        assert post.counts() == {"chat": 1}
        assert totals_of(desk).unmanaged_seconds == 43 * 60
        await night.start_manager()
        await night.until(78)
        assert post.counts() == {"chat": 2}
        totals = totals_of(desk)
        assert (totals.offered_seconds, totals.unmanaged_seconds) == pytest.approx((2 * 12 * 60, 43 * 60), abs=5)


@pytest.mark.long
@pytest.mark.contract("G10", "B14.2")
async def test_an_opening_that_is_put_off_is_not_taken_for_an_outage(tmp_path):
    async with lab(tmp_path, failing=0, working=1) as (night, post, desk):
        await night.until(18)
        desk.of(SCHEDULES, "desk-0").edit(**hours(WINDOWS[0], (70, 90)))
        await night.until(75)
        assert (totals_of(desk).unmanaged_seconds, post.counts()) == (0, {})


@pytest.mark.long
@pytest.mark.contract("B14.12")
@pytest.mark.parametrize(
    ("annotation", "minutes"), [(None, 24), ("5spot.finos.org/reclaim", 21), (names.ANNOTATION_PAUSED, 21)]
)
async def test_the_windows_are_offered_less_what_is_withheld(tmp_path, annotation, minutes):
    async with lab(tmp_path, failing=1) as (night, _, desk):
        for minute, value in ((18, "true"), (23, None)):
            await night.until(minute)
            if annotation:
                desk.annotate({annotation: value})
        await night.until(34)
        assert totals_of(desk).offered_seconds == pytest.approx(minutes * 60, abs=5)
