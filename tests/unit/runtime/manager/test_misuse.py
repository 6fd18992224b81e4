"""Unusual calls of a manager either work or raise an error; none is ignored. On the embedded server."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

import pytest

from fivespot.runtime import (
    DONE,
    Cache,
    Controller,
    Key,
    Manager,
    ManagerContext,
    ManagerSettings,
    Resource,
    Result,
    open_manager,
)
from fivespot.runtime.manager import ElectionSettings
from fivespot.testing.cluster import EmbeddedCluster

MAPS = Resource("", "v1", "configmaps", "ConfigMap")
A = Key("default", "a")
BODY = {"metadata": {"name": "a", "namespace": "default"}}
ELECTED = ManagerSettings(election=ElectionSettings("default", "lease", "pod-1", "example.com/members"))
BOTH = pytest.mark.parametrize("settings", [ManagerSettings(), ELECTED], ids=["alone", "elected"])


class Counter:
    def __init__(self, name: str = "maps") -> None:
        self.name = name
        self.runs = 0

    def build(self, context: ManagerContext) -> Controller:
        controller = context.controller(self.name, self)
        controller.watches(context.cache.informer(MAPS))
        return controller

    async def reconcile(self, key: Key) -> Result:
        self.runs += 1
        return DONE


@BOTH
async def test_what_a_factory_adds_is_started_once(
    fivespot_cluster: EmbeddedCluster, settings: ManagerSettings
) -> None:
    outer, inner, started = Counter("outer"), Counter("inner"), list[None]()

    async def work() -> None:
        started.append(None)
        await asyncio.Event().wait()

    def setup(manager: Manager) -> None:
        def build(context: ManagerContext) -> Controller:
            manager.add_runnable("work", work, leader_only=True)
            manager.add(inner.build)
            return outer.build(context)

        manager.add(build)

    await fivespot_cluster.client.create(MAPS, BODY)
    async with fivespot_cluster.manager(settings=settings, setup=setup):
        await asyncio.sleep(5)
    assert (len(started), outer.runs, inner.runs) == (1, 1, 1)


async def test_a_second_run_is_refused_and_leaves_the_first_alone(fivespot_cluster: EmbeddedCluster) -> None:
    counter = Counter()
    async with fivespot_cluster.manager(counter.build) as running:
        await asyncio.sleep(1)
        with pytest.raises(RuntimeError, match="only once"):
            await running.manager.run(asyncio.Event())
        await fivespot_cluster.client.create(MAPS, BODY)
        await asyncio.sleep(1)
    assert counter.runs == 1


@BOTH
async def test_a_controller_may_remove_itself_and_its_name_is_free_again(
    fivespot_cluster: EmbeddedCluster, settings: ManagerSettings
) -> None:
    class Last(Counter):
        async def reconcile(self, key: Key) -> Result:
            await running.manager.remove(self.name)
            return DONE

    successor = Counter()
    async with fivespot_cluster.manager(Last().build, settings=settings) as running:
        await fivespot_cluster.client.create(MAPS, BODY)
        await asyncio.sleep(5)
        running.manager.add(successor.build)
        await asyncio.sleep(5)
    assert successor.runs == 1


async def test_a_controller_may_be_removed_by_two_callers_at_once(fivespot_cluster: EmbeddedCluster) -> None:
    async with fivespot_cluster.manager(Counter().build) as running:
        await asyncio.sleep(1)
        await asyncio.gather(running.manager.remove("maps"), running.manager.remove("maps"))
        assert not running.manager.controllers


@pytest.mark.parametrize("add", ["add_readiness", "add_liveness", "add_note"])
async def test_a_check_does_not_replace_another_of_its_name(fivespot_cluster: EmbeddedCluster, add: str) -> None:
    async with fivespot_cluster.manager() as running:
        getattr(running.manager.health, add)("database", lambda: "it is down")
        with pytest.raises(ValueError, match="database exists already"):
            getattr(running.manager.health, add)("database", lambda: "")


@pytest.mark.parametrize(("namespaces", "words"), [("prod", r"write \['prod'\]"), ((), "namespaces is empty")])
async def test_namespaces_that_are_no_list_of_names_are_refused(
    fivespot_cluster: EmbeddedCluster, namespaces: Sequence[str], words: str
) -> None:
    cluster = fivespot_cluster
    with pytest.raises(ValueError, match=words):
        Cache(cluster.client, clock=cluster.clock, rng=cluster.rng, namespaces=namespaces)
    with pytest.raises(ValueError, match=words):
        await open_manager("program", namespaces=namespaces).__aenter__()


async def test_writes_of_the_ungated_client_are_in_the_cache_at_once(fivespot_cluster: EmbeddedCluster) -> None:
    async with fivespot_cluster.manager(settings=ELECTED) as running:
        context = running.manager.context
        informer = context.cache.informer(MAPS)
        await informer.wait_synced()
        await context.ungated_client.create(MAPS, BODY)
        assert informer.get(A) is not None
