"""Daemons, timers and streams of keys, in virtual time."""

from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest

from fivespot.runtime import ElectionSettings, Key, ManagerSettings, Resource, TerminalError, merge_patch
from fivespot.runtime.resources import CONFIG_MAPS

BUDGETS = Resource("policy", "v1", "poddisruptionbudgets", "PodDisruptionBudget")
A = Key("default", "a")


async def create(cluster, name="a", **metadata):
    body = {"metadata": {"name": name, **metadata}, "spec": {"minAvailable": 1}}
    return await cluster.client.create(BUDGETS, body, namespace="default")


def with_work(add, reconcile=lambda key: None):
    def build(context):
        controller = context.controller("work", reconcile)
        add(controller, context.cache.informer(BUDGETS))
        return controller

    return build


def daemon(work):
    return with_work(lambda controller, informer: controller.daemon(informer, work))


async def test_a_daemon_lives_as_long_as_one_generation_and_never_beside_its_successor(fivespot_cluster) -> None:
    cluster, seen = fivespot_cluster, []

    async def work(obj):
        seen.append(f"start {obj.head.generation}")
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(3)
            seen.append(f"end {obj.head.generation}")

    obj = await create(cluster, finalizers=["example.com/held"])
    async with cluster.manager(daemon(work), strict=True):
        for change in (
            {"metadata": {"labels": {"a": "b"}}},
            {"spec": {"minAvailable": 2}},
            {"spec": {"minAvailable": 3}},
        ):
            await asyncio.sleep(1)
            await cluster.client.patch(BUDGETS, A, merge_patch(change))
        await asyncio.sleep(10)
        await cluster.client.delete(BUDGETS, A, uid=obj.head.uid)
        await asyncio.sleep(10)
        assert seen == ["start 1", "end 1", "start 3", "end 3"]


@pytest.mark.parametrize("error", [OSError, asyncio.CancelledError])
async def test_a_daemon_that_fails_is_restarted_ever_later_and_harms_no_other(fivespot_cluster, error) -> None:
    cluster, starts = fivespot_cluster, {"a": [], "done": [], "hopeless": []}

    async def work(obj):
        starts[obj.head.name].append(cluster.elapsed)
        if obj.head.name != "done":
            raise error if obj.head.name == "a" else TerminalError("no use")

    for name in starts:
        await create(cluster, name)
    async with cluster.manager(daemon(work)):
        await asyncio.sleep(20)
    assert [len(times) for times in starts.values()] == [5, 1, 1]
    assert 12 <= starts["a"][-1] <= 15.1


async def test_a_bug_in_a_daemon_fails_a_strict_test(fivespot_cluster) -> None:
    await create(fivespot_cluster)
    with pytest.raises(TypeError):
        async with fivespot_cluster.manager(daemon(len), strict=True):
            await asyncio.sleep(1)


async def test_only_the_leader_runs_daemons(fivespot_cluster) -> None:
    cluster, running = fivespot_cluster, []

    def replica(name):
        async def work(obj):
            running.append(name)
            try:
                await asyncio.Event().wait()
            finally:
                running.remove(name)

        settings = ManagerSettings(
            election=ElectionSettings(name="work", namespace="default", identity=name, annotation="example.com/work")
        )
        return cluster.manager(daemon(work), name=name, settings=settings, strict=True)

    await create(cluster)
    async with replica("first") as first:
        await asyncio.sleep(5)
        async with replica("second"):
            await asyncio.sleep(60)
            assert running == ["first"]
            await first.stop()
            await cluster.until(lambda: running == ["second"])
    assert not running


async def test_a_timer_sees_the_current_object_until_it_is_deleted(fivespot_cluster) -> None:
    cluster, ticks = fivespot_cluster, []

    async def tick(obj):
        ticks.append((round(cluster.elapsed), dict(obj.head.labels)))

    obj = await create(cluster)
    async with cluster.manager(with_work(lambda controller, informer: controller.timer(informer, tick, interval=10))):
        await asyncio.sleep(15)
        await cluster.client.patch(BUDGETS, A, merge_patch({"metadata": {"labels": {"a": "b"}}}))
        await asyncio.sleep(10)
        await cluster.client.delete(BUDGETS, A, uid=obj.head.uid)
        await asyncio.sleep(100)
    assert ticks == [(0, {}), (10, {}), (20, {"a": "b"})]


async def test_a_stream_runs_its_keys_and_is_opened_again_and_closed(fivespot_cluster) -> None:
    runs, opened, closed = [], [], []

    async def keys():
        opened.append(len(opened))
        try:
            yield Key("outside", str(opened[-1]))
            if len(opened) == 1:
                raise ConnectionResetError
            if len(opened) == 3:
                await asyncio.Event().wait()
        finally:
            closed.append(opened[-1])

    async with fivespot_cluster.manager(with_work(lambda controller, _: controller.watches_stream(keys), runs.append)):
        await asyncio.sleep(60)
    assert [key.name for key in runs] == ["0", "1", "2"]
    assert closed == [0, 1, 2]


async def test_a_timer_that_swallows_its_cancellation_ends_with_its_object(fivespot_cluster) -> None:
    cluster, ticks = fivespot_cluster, []

    async def tick(obj):
        ticks.append(obj.head.generation)
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(5)

    obj = await create(cluster, finalizers=["example.com/held"])
    async with cluster.manager(with_work(lambda controller, informer: controller.timer(informer, tick, interval=10))):
        await asyncio.sleep(1)
        await cluster.client.delete(BUDGETS, A, uid=obj.head.uid)
        await asyncio.sleep(100)
    assert ticks == [1]


async def test_a_daemon_of_a_kind_without_generations_starts_again_when_the_content_changes(fivespot_cluster) -> None:
    cluster, seen = fivespot_cluster, []

    async def work(obj):
        seen.append(obj.decode()["data"]["feed"])

    def build(context):
        controller = context.controller("work", lambda key: None)
        controller.daemon(context.cache.informer(CONFIG_MAPS), work)
        return controller

    async with cluster.manager(build, strict=True):
        for feed, label in ("a1", "a2", "b2"):
            await cluster.client.apply(CONFIG_MAPS, A, {"metadata": {"labels": {"n": label}}, "data": {"feed": feed}})
            await asyncio.sleep(1)
    assert seen == ["a", "b"]


def timer(work, reconcile=lambda key: None, **options):
    return with_work(lambda controller, informer: controller.timer(informer, work, **options), reconcile)


@pytest.mark.parametrize(("by", "calls"), [("its call", 1), ("the reconciler", 1), ("another client", 2)])
async def test_a_timer_that_changes_its_object_keeps_its_interval(fivespot_cluster, by, calls) -> None:
    cluster, ticks = fivespot_cluster, []

    def build(context):
        async def raise_budget(key):
            client = cluster.client if by == "another client" else context.client
            await asyncio.sleep(2)
            await client.patch(BUDGETS, key, merge_patch({"spec": {"minAvailable": len(ticks) + 1}}))

        async def tick(obj):
            ticks.append(cluster.elapsed)
            await raise_budget(obj.key) if by == "its call" else controller.enqueue(obj.key)

        controller = context.controller("work", raise_budget)
        controller.timer(context.cache.informer(BUDGETS), tick, interval=600)
        return controller

    await create(cluster)
    async with cluster.manager(build, strict=True):
        await asyncio.sleep(500)
        assert len(ticks) == calls
        await cluster.client.patch(BUDGETS, A, merge_patch({"spec": {"minAvailable": 99}}))
        await asyncio.sleep(1)
        assert len(ticks) == calls + 1, "an edit by somebody else brings the next call forward"


@pytest.mark.parametrize(("options", "limit"), [({"interval": 30}, 120), ({"interval": 30, "timeout": 7}, 7)])
async def test_a_call_of_a_timer_that_hangs_is_cut_off(fivespot_cluster, options, limit) -> None:
    cluster, ticks = fivespot_cluster, []

    async def tick(obj):
        ticks.append(cluster.elapsed)
        if len(ticks) == 2:
            await asyncio.Event().wait()

    await create(cluster)
    async with cluster.manager(timer(tick, **options), strict=True):
        await asyncio.sleep(300)
    assert limit < ticks[2] - ticks[1] <= limit + 1
    assert ticks[3] - ticks[2] == pytest.approx(30)


async def test_no_more_calls_of_a_timer_run_at_once_than_the_controller_has_workers(fivespot_cluster) -> None:
    running, seen = set(), {}

    async def tick(obj):
        running.add(obj.key)
        seen[obj.key] = len(running)
        await asyncio.sleep(1)
        running.remove(obj.key)

    for number in range(30):
        await create(fivespot_cluster, f"b{number}")
    async with fivespot_cluster.manager(timer(tick, interval=100), strict=True):
        await asyncio.sleep(10)
    assert (len(seen), max(seen.values())) == (30, 8)


@pytest.mark.parametrize(("flush", "order"), [(20, ["flushed", "run"]), (200, ["run", "flushed"])])
async def test_the_run_for_a_deletion_waits_for_the_work_up_to_the_time_limit(fivespot_cluster, flush, order) -> None:
    cluster, happened = fivespot_cluster, []

    async def tick(obj):
        try:
            await asyncio.sleep(50)
        finally:
            await asyncio.sleep(flush)
            happened.append("flushed")

    def add(controller, informer):
        controller.watches(informer, predicate=lambda change: change.head.deleting)
        controller.timer(informer, tick, interval=600)

    obj = await create(cluster, finalizers=["example.com/held"])
    async with cluster.manager(with_work(add, lambda key: happened.append("run")), strict=True):
        await asyncio.sleep(1)
        await cluster.client.delete(BUDGETS, A, uid=obj.head.uid)
        await asyncio.sleep(500)
    assert happened == order
