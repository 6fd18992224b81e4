"""The operators are told of a late server while no replica can hold the Lease. Times are minutes after midnight."""

from __future__ import annotations

import asyncio
from collections import Counter

import pytest

from fivespot.runtime import ElectionSettings, ManagerSettings
from fivespot.testing.faults import Fail, Rule
from harness import SYSTEM_NAMESPACE
from support.messages import CLOSE, lend, night

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("G6.1")]

LATE, BACK = "Server default/lab-1 is late", "Server default/lab-1 is back"
ANA = "ana@example.com"


@pytest.fixture
async def lab(fivespot_cluster, tmp_path):
    await asyncio.sleep((CLOSE - 15) * 60)
    async with night(fivespot_cluster, tmp_path) as (rig, post):
        await post.running.kill()
        server = lend(rig, 1, ANA, delete="Never")
        await post.until(CLOSE - 4)
        yield server, post


async def start(post, pod):
    election = ElectionSettings(SYSTEM_NAMESPACE, "5spot-messages-leader", pod, "members", create_by_name=True)
    await post.start(settings=ManagerSettings(election=election))
    await asyncio.sleep(20)
    return post.running


def refuse_writes(post, fault=None):
    fault = fault or Fail(500, message="failed calling webhook")
    for resource in ("leases", "configmaps"):
        post.cluster.faults.add(*(Rule(fault, verb, resource) for verb in ("create", "update", "patch")))


def let_go(server):
    server.of(server.infrastructure).edit(delete="Succeed")


class SlowAnswer:
    """Stores the write, and answers when the client has given up."""

    async def apply(self, request, handler):
        response = await handler(request)
        await asyncio.sleep(6)
        return response


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("fault", [None, SlowAnswer()], ids=["refused", "slow"])
@pytest.mark.parametrize("pods", ["a", "ab"])
async def test_each_replica_tells_at_most_once_and_the_ending_follows(lab, pods, fault):
    server, post = lab
    for pod in pods:
        await start(post, pod)
    refuse_writes(post, fault)
    await post.until(CLOSE + 3)
    assert post.titles("chat") in ([LATE], [LATE] * len(pods))
    assert post.titles(ANA) == []
    told = post.titles("chat")
    post.cluster.faults.clear()
    await post.until(CLOSE + 6)
    let_go(server)
    await post.until(CLOSE + 11)
    assert post.titles("chat") == [*told, BACK]
    assert len(post.titles(ANA)) == 2


async def test_an_ending_that_was_sent_without_the_lease_is_not_sent_again(lab):
    server, post = lab
    await start(post, "a")
    await post.until(CLOSE + 2)
    refuse_writes(post)
    let_go(server)
    await post.until(CLOSE + 7)
    assert post.titles("chat") == [LATE, BACK]
    post.cluster.faults.clear()
    await post.until(CLOSE + 12)
    assert post.titles("chat") == [LATE, BACK]


async def test_a_stand_in_ends_its_problem_if_a_replica_that_knows_nothing_of_it_takes_the_lead(lab):
    server, post = lab
    refuse_writes(post)
    await start(post, "a")
    await post.until(CLOSE + 3)
    post.cluster.faults.clear()
    post.cluster.faults.add(Rule(OnlyFor(b'"holderIdentity":"b"'), "update", "leases"))
    let_go(server)
    await asyncio.sleep(10)
    assert (await start(post, "b")).manager.leading
    await post.until(CLOSE + 10)
    assert Counter(post.titles("chat")) == {LATE: 1, BACK: 1}


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("dies", [False, True], ids=["stopped", "killed"])
async def test_an_ordinary_change_of_leader_repeats_nothing(lab, dies):
    server, post = lab
    replicas = [await start(post, pod) for pod in "ab"]
    # The leader changes before the deadline, while the server is late, and after it is back.
    for minute, pod in ((CLOSE - 1, "c"), (CLOSE + 2, "d"), (CLOSE + 4, "e"), (CLOSE + 10, "f")):
        await post.until(minute)
        [leader] = (each for each in replicas if each.manager.leading)
        await (leader.kill() if dies else leader.stop())
        replicas = [*(each for each in replicas if each is not leader), await start(post, pod)]
        if pod == "e":
            let_go(server)
    await post.until(CLOSE + 14)
    assert post.titles("chat") == [LATE, BACK]
    assert post.counts() == {"chat": 2, ANA: 2}


async def test_two_replicas_say_nothing_of_a_punctual_server_although_the_leader_dies_at_the_close(lab):
    server, post = lab
    let_go(server)
    leader, _ = [await start(post, pod) for pod in "ab"]
    await post.until(CLOSE)
    await leader.kill()
    await post.until(CLOSE + 12)
    assert post.counts() == {}


class OnlyFor:
    """Refuses the writes that lack a text."""

    def __init__(self, text):
        self._text = text

    async def apply(self, request, handler):
        return await (handler(request) if self._text in request.body else Fail(500).apply(request, handler))
