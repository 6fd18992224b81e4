"""What arrives about a simulated server, with and without its guard. It is lent from minute 1 to 20."""

from __future__ import annotations

import pytest

from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from support.messages import OWNER, lent_with_messages
from support.nights import ADDRESS

pytestmark = pytest.mark.virtual_time


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("G1")
@pytest.mark.parametrize("cause", ["close", "take-back", "deletion"])
async def test_a_server_that_its_guard_confirms_as_free_sends_nothing(tmp_path, cause):
    async with lent_with_messages(tmp_path) as (night, post):
        await night.until(5)
        if cause == "take-back":
            night.host.take_back()
        elif cause == "deletion":
            night.rig.delete()
        await night.until(25)
        assert not night.host.running
        assert post.counts() == {}


@pytest.mark.contract("G1")
async def test_the_move_of_a_guarded_machine_sends_nothing(tmp_path):
    async with lent_with_messages(tmp_path) as (night, post):
        await night.until(5)
        night.rig.pause_cluster(on=True)
        night.rig.annotate({"clusterctl.cluster.x-k8s.io/delete-for-move": ""})
        night.rig.delete()
        night.rig.patch(metadata={"finalizers": None})
        await night.until(10)
        assert post.counts() == {}


@pytest.mark.contract("G2", "G5", "G6")
@pytest.mark.parametrize("guard", [False, True])
async def test_jobs_that_outlast_their_deleted_object_are_told_once_to_everybody(tmp_path, guard):
    async with lent_with_messages(tmp_path, guard=guard) as (night, post):
        night.host.fail("cut off")
        post.refusing = {OWNER}
        await night.until(5)
        night.rig.delete()
        await night.until(12)
        assert night.host.running
        assert post.counts() == {"chat": 1}
        await post.running.kill()
        post.refusing = set()
        await night.until(13)
        await post.start()
        await night.until(25)
        assert post.counts() == {"chat": 1, OWNER: 1}
        assert all(ADDRESS in message.body for [message] in post.inboxes.values())


def confirm(machine):
    [handback] = machine.status["unconfirmedHandbacks"]
    machine.annotate({names.ANNOTATION_CONFIRMED: handback["machineUID"]})


@pytest.mark.long
@pytest.mark.contract("G2.1")
async def test_an_unconfirmed_handback_that_is_erased_with_its_status_ends_only_with_the_next_lending(tmp_path):
    async with lent_with_messages(tmp_path, guard=False) as (night, post):
        night.host.fail("cut off")
        await night.until(22)
        night.rig.patch(status=dict.fromkeys(night.rig.status))
        await night.until(29)
        assert night.host.running
        assert post.titles(OWNER) == ["Your server web is not confirmed as back"]
        night.host.recover()
        await night.until(35)
        assert post.titles(OWNER)[1:] == ["Your server web is lent again"]


@pytest.mark.long
@pytest.mark.contract("G2", "B18.11")
async def test_a_renamed_server_is_back_only_once_it_is_confirmed_under_its_new_name(tmp_path):
    async with lent_with_messages(tmp_path, guard=False) as (night, post):
        night.host.fail("cut off")
        await night.until(21)
        night.rig.delete()
        night.lend("desk", (40, 50), guard=False, owners={"users": [OWNER]})
        await night.until(25)
        confirm(night.rig.named("desk"))
        await night.until(29)
        assert post.titles(OWNER)[1:] == [
            "Your server desk is not confirmed as back",
            "Your server web is deleted from the schedule",
            "Your server desk is back",
        ]


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("G2.1")
@pytest.mark.parametrize("later_address", [ADDRESS, "spare.example"])
async def test_a_server_is_not_back_while_a_sibling_has_an_unconfirmed_handback(tmp_path, later_address):
    async with lent_with_messages(tmp_path, guard=False) as (night, post):
        night.host.fail("cut off")
        night.rig.edit(owners=None)
        night.lend("desk", (21, 40), guard=False, owners={"users": [OWNER]})
        await night.until(22)
        night.rig.edit(enabled=False)
        night.rig.pause_cluster(on=True)
        await night.until(24)
        night.rig.pause_cluster(on=False)
        night.rig.named("desk").edit(enabled=False, gracefulShutdownTimeout="0s")
        await night.until(27)
        night.rig.named("desk").edit(infrastructureSpec={"spec": {"address": later_address}})
        await night.until(30)
        assert post.titles(OWNER) == ["Your server desk is at risk of being late"]
        confirm(night.rig)
        await night.until(34)
        assert post.titles(OWNER)[1:] == ["Your server desk is back"]


@pytest.mark.long
@pytest.mark.contract("G2")
async def test_a_former_address_is_not_back_while_another_machine_is_on_it(tmp_path):
    async with lent_with_messages(tmp_path, guard=False) as (night, post):
        night.host.fail("cut off")
        await night.until(21)
        night.rig.edit(enabled=False, infrastructureSpec={"spec": {"address": "spare.example"}})
        night.host.recover()
        night.lend("desk", (22, 40), guard=False)
        await night.until(30)
        assert night.host.running
        assert not night.status.unconfirmed_handbacks
        assert post.titles(OWNER) == ["Your server web is not confirmed as back"]
        await night.until(43)
        assert not night.host.running
        assert post.titles(OWNER)[1:] == ["Your server web is back"]


@pytest.mark.contract("G2")
async def test_a_confirmation_does_not_make_a_former_address_back_that_is_lent_again(tmp_path):
    async with lent_with_messages(tmp_path, guard=False) as (night, post):
        night.host.fail("cut off")
        await night.until(21)
        [handback] = night.status.unconfirmed_handbacks
        night.rig.edit(enabled=False, infrastructureSpec={"spec": {"address": "spare.example"}})
        night.host.recover()
        night.lend("desk", (22, 40), guard=False)
        await night.until(22.1)
        night.rig.annotate({names.ANNOTATION_CONFIRMED: handback.machine_uid})
        await night.until(27)
        assert night.host.running
        assert post.counts()[OWNER] == 1, post.titles(OWNER)


@pytest.mark.contract("G1")
async def test_a_booking_of_the_next_address_does_not_make_the_present_server_late(tmp_path):
    spare = {"spec": {"address": "spare.example"}}
    async with lent_with_messages(tmp_path, guard=False) as (night, post):
        night.lend("desk", (40, 50), guard=False)
        night.rig.named("desk").edit(infrastructureSpec=spare)
        night.rig.edit(infrastructureSpec=spare)
        await night.until(4)
        booking = 'ben|{"from":"2026-01-05T00:06:00Z","until":"2026-01-05T01:00:00Z"}'
        night.rig.named("desk").annotate({f"{ANNOTATION_RECLAIM}.backup": booking})
        await night.until(12)
        assert night.host.running
        assert post.counts() == {}
