"""A further cluster in a manager."""

import asyncio
import runpy

import pytest

from fivespot.runtime import ElectionSettings, ForbiddenError, Key, ManagerSettings, Resource
from fivespot.runtime.errors import NotLeaderError
from fivespot.runtime.manager import ControllerSettings
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import HalfOpen, Refuse, Rule
from harness.manager import REPOSITORY
from support.doc_pages import read_page

pytestmark = pytest.mark.virtual_time

MAPS = Resource("", "v1", "configmaps", "ConfigMap")
MAP = {"metadata": {"name": "a", "namespace": "default"}, "data": {"size": "1"}}


@pytest.fixture
async def other():
    async with EmbeddedCluster() as cluster:
        yield cluster


def elected(identity):
    return ManagerSettings(election=ElectionSettings("default", "leader", identity, "example.com/reconcilers"))


async def test_only_the_leader_writes_there_and_every_replica_reads(fivespot_cluster, other):
    async with fivespot_cluster.manager(name="ours", settings=elected("a")) as first:
        await asyncio.sleep(1)
        async with fivespot_cluster.manager(settings=elected("b")) as second:
            await asyncio.sleep(1)
            leader, standby = (each.manager.add_cluster("edge", other.connect()) for each in (first, second))
            own, seen = leader.cache.informer(MAPS), standby.cache.informer(MAPS)
            await own.wait_synced()
            with pytest.raises(NotLeaderError):
                await standby.client.create(MAPS, MAP)
            created = await leader.client.create(MAPS, MAP)
            assert own.get(created.key) is not None
            assert created.decode()["metadata"]["managedFields"][0]["manager"] == "ours"
            await other.until(lambda: seen.get(created.key))
            assert await fivespot_cluster.client.list(MAPS, "default") == []

            await first.stop()
            await fivespot_cluster.until(lambda: second.manager.leading)
            await standby.client.delete(MAPS, created.key, uid=created.head.uid)


async def test_a_dry_run_writes_nothing_there(fivespot_cluster, other):
    async with fivespot_cluster.manager(controllers=ControllerSettings(dry_run=True)) as running:
        with pytest.raises(ForbiddenError, match="dry run"):
            await running.manager.add_cluster("edge", other.connect()).client.create(MAPS, MAP)


async def test_one_that_is_away_is_a_note_until_it_is_back(fivespot_cluster, other):
    other.faults.add(Rule(Refuse()))
    await other.client.create(MAPS, MAP)
    added = []
    async with fivespot_cluster.manager(setup=lambda m: added.append(m.add_cluster("edge", other.connect()))) as run:
        [edge], health = added, run.manager.health
        maps = edge.cache.informer(MAPS)
        run.manager.context.cache.informer(MAPS)
        await asyncio.sleep(120)
        assert edge.error is not None
        assert (health.ready().ok, health.ready().notes["clusters"]) == (True, "cannot be read: edge")

        other.faults.clear()
        await other.until(lambda: maps.get(Key("default", "a")), within=11)
        assert (edge.error, health.ready().notes["clusters"]) == (None, "")


async def test_one_that_accepts_requests_and_never_answers_has_an_error(fivespot_cluster, other):
    other.faults.add(Rule(HalfOpen()))
    async with fivespot_cluster.manager() as running:
        edge = running.manager.add_cluster("edge", other.connect())
        maps = edge.cache.informer(MAPS)
        for _ in range(20):
            await asyncio.sleep(16)
            assert edge.error is not None
        other.faults.clear()
        await maps.wait_synced()
        await asyncio.sleep(60)
        assert edge.error is None


async def test_closing_frees_its_name_and_leaves_no_task(fivespot_cluster, other):
    async with fivespot_cluster.manager() as running:
        await asyncio.sleep(1)
        before = asyncio.all_tasks()
        edge = running.manager.add_cluster("edge", other.connect())
        await edge.cache.informer(MAPS).wait_synced()
        with pytest.raises(ValueError, match="edge"):
            running.manager.add_cluster("edge", other.connect())
        assert edge.error is None
        edge.close()
        assert "closed" in str(edge.error)
        running.manager.add_cluster("edge", other.connect()).close()
        edge.close()
        await asyncio.sleep(1)
        assert asyncio.all_tasks() == before


async def test_the_example_of_the_guide_passes(fivespot_cluster, tmp_path):
    [(name, text)] = read_page(REPOSITORY / "docs" / "develop" / "operators.md", "Further clusters").files.items()
    (tmp_path / name).write_text(text)
    await runpy.run_path(str(tmp_path / name))["test_a_config_map_reaches_the_edge"](fivespot_cluster)
