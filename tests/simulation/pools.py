"""A cluster in memory with a schedule, a pool and a ScheduledCapacity."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from functools import partial

from fivespot.api import scheduledcapacity
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.controllers.scheduledcapacity import build
from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Key, find_condition, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from harness.providers import provider_crd
from support.capacities import POOLS, VM_POOLS, pool, pool_crd, scaling
from support.schedule_kinds import body

TIDES = shipped_resource("Tide")


class World:
    """A cluster with a schedule and a pool whose controllers the test plays."""

    def __init__(self, cluster):
        self.cluster, self.client = cluster, cluster.client

    def manager(self, holds=None, **options):
        return self.cluster.manager(partial(build, restrictions=holds), **options)

    async def create(self, resource, given):
        await self.client.create(resource, given)
        await asyncio.sleep(1)

    async def change(self, resource, name="pool", **fields):
        subresource = "status" if "status" in fields else ""
        await self.client.patch(resource, Key("default", name), merge_patch(fields), subresource=subresource)
        await asyncio.sleep(1)

    async def says(self, **status):
        await self.change(TIDES, "tide", status=status)

    async def get(self, resource, name="pool"):
        return (await self.client.get(resource, Key("default", name))).decode()

    async def delete(self, resource, name="pool"):
        uid = (await self.get(resource, name))["metadata"]["uid"]
        await self.client.delete(resource, Key("default", name), uid=uid)
        await asyncio.sleep(1)

    async def replicas(self, name="pool"):
        return (await self.get(POOLS, name))["spec"]["replicas"]

    async def status(self, name="pool"):
        return (await self.get(SCHEDULED_CAPACITIES, name))["status"]

    async def state(self, name="pool", condition="Ready"):
        status = await self.status(name)
        return status["phase"], (find_condition(status["conditions"], condition) or {}).get("reason")


@asynccontextmanager
async def world(capacity=None, target=None, *, active=True, seed=0):
    async with EmbeddedCluster(stride=3600, seed=seed) as cluster:
        kinds = pool_crd(POOLS), pool_crd(VM_POOLS, scale=False), provider_crd("Tide")
        await cluster.install(scheduledcapacity.definition(), *kinds)
        w = World(cluster)
        await w.create(TIDES, body("Tide", "tide", {}))
        await w.says(active=active)
        await w.create(POOLS, target or pool())
        await w.create(SCHEDULED_CAPACITIES, capacity or scaling())
        yield w


@asynccontextmanager
async def running(*given, holds=None, **options):
    async with world(*given, **options) as w, w.manager(holds):
        await asyncio.sleep(5)
        yield w
