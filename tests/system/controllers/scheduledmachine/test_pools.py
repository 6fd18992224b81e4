"""B2.13: no host of a pool is lent while nothing would reset one of them."""

from __future__ import annotations

import asyncio
import json
import re
from contextlib import asynccontextmanager

import pytest

from fivespot.lending.reset import clean_up_field, pool_command
from fivespot.runtime import Key
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi import KindFamily
from fivespot.testing.system import EmbeddedSystem
from fivespot.views.explanation.explain import explain
from fivespot.views.explanation.judge import judge
from support.nights import SCHEDULES, SSH, hours
from support.rig import in_memory

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("B2.13")]

NO_CLEAN_UP = ("False", "NoCleanUp")


@asynccontextmanager
async def pool(bootstrap_kind, **spec):
    """Yield the rig at minute 3 of a window. Of the pool's two entries, only ``desk-2`` has no list."""
    family = KindFamily("Remote", remote=True, bootstrap_kind=bootstrap_kind)
    async with EmbeddedCluster(stride=3600) as cluster, EmbeddedSystem(cluster, family=family) as system:
        await system.add_cluster("default")
        rig, field = in_memory(system), clean_up_field(family.pooled.api_version)
        rig.api.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ssh", "namespace": "default"}})
        entries = {"a-rack": ("racks", {}), "desk-1": ("desks", {field: ["reset"]}), "desk-2": ("desks", {})}
        for name, (its_pool, commands) in entries.items():
            rig.of(family.pooled, name).add({"pool": its_pool, "machine": {"address": name, **SSH, **commands}})
        rig.of(SCHEDULES, "web").add(hours((1, 50)))
        rig.create("web", SCHEDULES[1], script={"pool": "desks"}, machineTemplate={"version": "v1.34.4"}, **spec)
        async with rig.manager():
            await asyncio.sleep(180)
            yield rig, rig.of(family.pooled, "desk-2"), field


@pytest.mark.parametrize("guarded", [False, True])
async def test_the_line_that_launchable_names_lets_the_pool_be_lent(guarded):
    async with pool("KubeadmConfig", handback={"deadline": "0s", "enforceOnHost": guarded}) as (rig, entry, field):
        assert (rig.present(), rig.state("Launchable")) == ([], NO_CLEAN_UP)
        why = explain(await judge(rig.cluster.client, rig.cluster.clock, Key("default", "web")))
        assert (why.due, why.remedies[0].code) == ((), "CheckPool")
        for said in (rig.condition("Launchable")["message"], why.headline):
            commands = json.loads(re.search(rf"desk-2: .*?{field}: (\[.*?\"\])", said)[1])
            assert commands == [pool_command({}, guarded=guarded)]
        entry.edit(machine={field: commands})
        await asyncio.sleep(30)
        assert (rig.status["ready"], rig.state("Launchable")[0]) == (True, "True")


@pytest.mark.parametrize("kind", ["KubeadmConfig", "FixedConfig"])
async def test_an_empty_list_counts_and_a_lending_outlasts_its_removal(kind):
    async with pool(kind) as (rig, entry, field):
        assert rig.state("Launchable") == NO_CLEAN_UP
        entry.edit(machine={field: []})
        await asyncio.sleep(30)
        entry.edit(machine={field: None})
        await asyncio.sleep(30)
        assert (rig.status["ready"], rig.state("Launchable")) == (True, NO_CLEAN_UP)


async def test_a_pool_of_k0s_needs_no_lists():
    async with pool("K0sWorkerConfig") as (rig, _, _):
        assert rig.status["ready"]
