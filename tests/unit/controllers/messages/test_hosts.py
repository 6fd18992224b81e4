"""What arrives about a simulated server, with and without its guard. It is lent from minute 1 to 20."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest

from support.messages import post_office
from support.nights import ADDRESS, lent

pytestmark = pytest.mark.virtual_time

OWNER = "user4@example.com"


@asynccontextmanager
async def lent_with_messages(secret, **spec):
    async with lent(owners={"users": [OWNER]}, **spec) as night, post_office(night.rig.cluster, secret) as post:
        await post.start()
        yield night, post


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
