"""Who hears of a hand-back without a receipt. The server is lent from minute 1 to 20, and from 30 to 50."""

from __future__ import annotations

import pytest

from fivespot.api import names
from support.messages import OWNER, lent_with_messages
from support.nights import ADDRESS, SCHEDULES, SSH, hours

pytestmark = pytest.mark.virtual_time

SPARE = "192.0.2.93"
EVERYBODY_ONCE = {"chat": 1, OWNER: 1}


def slow_provider(seconds):
    return {"script": {"address": ADDRESS, "deleteAfterSeconds": seconds, **SSH}}


def move_to_spare(night):
    night.rig.edit(infrastructureSpec={"spec": {"address": SPARE}})


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B18.14", "B18.15", "B12.7")
@pytest.mark.parametrize(("fault", "teardown"), [("off", 0), ("cut off", 400)])
async def test_nobody_hears_of_a_silent_guard_that_knew_its_time(tmp_path, fault, teardown):
    async with lent_with_messages(tmp_path, **slow_provider(teardown)) as (night, post):
        night.host.fail(fault)
        for minute in (22, 56):
            await night.until(minute)
            assert not night.host.running
            assert night.vacated == ("Unknown", "HostSilent")
        assert post.counts() == {}
        assert night.returns == {"not confirmed": 1}


@pytest.mark.long
@pytest.mark.contract("B18.14")
@pytest.mark.parametrize("heard", [True, False])
async def test_an_earlier_time_is_relied_on_only_if_it_came_before_the_silence(tmp_path, heard):
    async with lent_with_messages(tmp_path) as (night, post):
        if not heard:
            night.host.fail("cut off")
        post.book(night.rig, OWNER, 15, 25)
        await night.until(6)
        night.host.fail("cut off")
        await night.until(17)
        assert night.host.running is not heard
        assert post.counts() == ({} if heard else EVERYBODY_ONCE)


@pytest.mark.contract("B18.14")
@pytest.mark.parametrize("replaced", [False, True])
async def test_the_reclaim_of_a_silent_server_is_told(tmp_path, replaced):
    async with lent_with_messages(tmp_path) as (night, post):
        night.host.fail("cut off")
        await night.until(5)
        if replaced:
            night.rig.of(night.rig.machines).delete()
        await night.until(8)
        assert post.counts() == {}
        night.rig.annotate({"5spot.finos.org/reclaim": '{"now": true}'})
        await night.until(12)
        assert night.host.running
        assert post.counts() == EVERYBODY_ONCE


@pytest.mark.contract("B18.14")
async def test_a_node_that_is_still_ready_without_a_receipt_is_told(tmp_path):
    async with lent_with_messages(tmp_path) as (night, post):
        # The kubelet goes on without its guard.
        node = night.host.node
        night.host.clean_up()
        night.host.join(node, guard=None)
        night.host.fail("sshd down")
        await night.until(22)
        assert night.host.running
        assert post.counts() == EVERYBODY_ONCE


@pytest.mark.contract("B18.6")
async def test_a_short_outage_at_the_start_of_the_drain_loses_no_receipt(tmp_path):
    async with lent_with_messages(tmp_path) as (night, post):
        await night.until(12.5)
        night.host.fail("cut off")
        await night.until(17)
        night.host.recover()
        await night.until(22)
        assert (night.returns, post.counts()) == ({"on time": 1}, {})


@pytest.mark.contract("G1.1")
async def test_each_unconfirmed_hand_back_is_told_and_ends_by_itself(tmp_path):
    async with lent_with_messages(tmp_path, guard=False) as (night, post):
        night.host.fail("off")
        await night.until(25)
        move_to_spare(night)
        await night.until(35)
        night.hosts[SPARE].fail("cut off")
        await night.until(52)
        night.rig.annotate({names.ANNOTATION_CONFIRMED: night.status.unconfirmed_handbacks[0].machine_uid})
        await night.until(56)
        for recipient in ("chat", OWNER):
            named = [
                [address for address in (ADDRESS, SPARE) if address in each.body] for each in post.inboxes[recipient]
            ]
            assert named == [[ADDRESS], [SPARE], [ADDRESS]]


@pytest.mark.long
@pytest.mark.contract("G1.1")
async def test_a_late_server_is_named_by_the_address_of_its_machine(tmp_path):
    async with lent_with_messages(tmp_path, guard=False, **slow_provider(900)) as (night, post):
        move_to_spare(night)
        await night.until(23)
        assert post.counts() == EVERYBODY_ONCE
        assert all(ADDRESS in message.body for [message] in post.inboxes.values())


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("G10")
@pytest.mark.parametrize("back", [28, 95])
async def test_only_the_operators_hear_of_an_absent_manager_and_only_once(tmp_path, back):
    async with lent_with_messages(tmp_path, **slow_provider(45)) as (night, post):
        night.lend("desk", (1, 24), script={"address": SPARE, **SSH}, owners={"users": [OWNER]})
        await night.until(6)
        await night.stop_manager()
        await night.until(back)
        assert post.counts() == {"chat": 1}
        await night.start_manager()
        await night.until(back + 14)
        assert post.counts() == {"chat": 2}


@pytest.mark.contract("G10")
async def test_the_owner_hears_of_a_booking_that_no_manager_has_passed_to_the_guard(tmp_path):
    async with lent_with_messages(tmp_path) as (night, post):
        await night.stop_manager()
        post.book(night.rig, OWNER, 9, 25)
        await night.until(12)
        assert night.host.running
        assert post.counts() == EVERYBODY_ONCE


@pytest.mark.long
@pytest.mark.contract("G10", "B12.7")
@pytest.mark.parametrize("silent", [False, True])
async def test_the_operators_hear_of_a_machine_that_stays_for_an_hour(tmp_path, silent):
    async with lent_with_messages(tmp_path, **slow_provider(72 * 60)) as (night, post):
        if silent:
            night.host.fail("off")
        await night.until(79)
        assert post.counts() == {}
        await night.until(83)
        assert night.rig.state("Late") == ("True", "TeardownOverdue")
        assert post.counts() == {"chat": 1}
        await night.until(95)
        assert post.counts() == {"chat": 2}
        assert "late" not in night.returns


@pytest.mark.contract("G13", "B18.16")
async def test_joins_that_break_off_are_told_once_and_hide_no_later_lending(tmp_path):
    failure = "failed to provision RemoteMachine: failed to run command: Process exited with status 7"
    async with lent_with_messages(tmp_path) as (night, post):
        night.rig.of(SCHEDULES).edit(**hours(*((opening, opening + 19) for opening in range(1, 140, 25))))
        await night.until(22)
        night.host.join = lambda *_: failure
        await night.until(122)
        assert post.counts() == EVERYBODY_ONCE
        assert "status 7" in post.inboxes["chat"][0].body
        assert [each.join_broke_off for each in night.status.unconfirmed_handbacks] == [True]
        assert night.returns == {"on time": 1, "not confirmed": 4}

        del night.host.join
        await night.until(131)
        assert post.counts() == {"chat": 2, OWNER: 2}
        night.host.fail("cut off")
        night.rig.annotate({"5spot.finos.org/reclaim": '{"now": true}'})
        await night.until(140)
        assert night.host.running
        assert post.counts() == {"chat": 3, OWNER: 3}
