"""What the operators hear of servers that do not start. Owners hear nothing of it."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest

from fivespot.api import names
from support.messages import OWNER, lent_with_messages
from support.nights import SSH

pytestmark = pytest.mark.virtual_time

WINDOWS = [(opening, opening + 12) for opening in range(5, 80, 15)]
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
        assert "over SSH" in post.inboxes["chat"][0].body
        night.hosts["198.51.100.0"].recover()
        await night.until(79)
        assert (desk.state("StartMissed"), post.counts()) == (None, {"chat": 2})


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


@pytest.mark.contract("B12.8")
@pytest.mark.parametrize(("minute", "annotation"), [(4, names.ANNOTATION_PAUSED), (8, "5spot.finos.org/reclaim")])
async def test_a_window_that_a_person_has_taken_is_no_missed_start(tmp_path, minute, annotation):
    async with lab(tmp_path, failing=1) as (night, _, desk):
        await night.until(minute)
        desk.annotate({annotation: "true"})
        await night.until(19)
        assert desk.state("StartMissed") is None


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
