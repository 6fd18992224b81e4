"""Requests in lanes: one for each machine, with namespaces taking turns."""

from __future__ import annotations

from fivespot.controllers.scheduledmachine.act.lanes import Lanes
from fivespot.runtime import Key

LANE, A1, A2, B1 = Key("", "lane"), Key("a", "1"), Key("a", "2"), Key("b", "1")


def filled(**options):
    done, enqueued = [], []

    async def work(key, request):
        assert key in lanes.running
        done.append(request)

    lanes = Lanes((LANE,), work, lambda *entry: enqueued.append(entry), **options)
    for key, request in ((A1, "outdated"), (A2, "a2"), (B1, "b1"), (A1, "a1")):
        lanes.put(key, request)
    return lanes, done, enqueued


async def test_namespaces_take_turns_and_each_machine_runs_again_at_once():
    lanes, done, enqueued = filled()
    assert set(enqueued) == {(LANE, 0)}
    enqueued.clear()
    for _ in range(4):
        await lanes.run(LANE)
    assert (done, lanes.running) == (["a1", "b1", "a2"], set())
    assert enqueued == [(key, 0) for key in (A1, LANE, B1, LANE, A2)]


async def test_a_namespace_that_occupies_its_share_waits():
    lanes, done, _ = filled(per_namespace=1)
    lanes.running.add(Key("a", "slow"))
    await lanes.run(LANE)
    await lanes.run(LANE)
    assert done == ["b1"]


async def test_withdrawn_requests_are_not_carried_out():
    lanes, done, _ = filled()
    lanes.withdraw(A1)
    await lanes.run(LANE)
    lanes.clear()
    await lanes.run(LANE)
    assert done == ["a2"]
