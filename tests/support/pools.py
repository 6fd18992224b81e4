"""A cluster in memory with a schedule, a pool and a ScheduledCapacity."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from functools import partial

from fivespot.api import scheduledcapacity
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.controllers.scheduledcapacity import build
from fivespot.providers.registry import shipped_resource
from fivespot.testing.cluster import EmbeddedCluster
from harness.providers import ProviderKind, provider_crd
from support.capacities import POOLS, VM_POOLS, pool, pool_crd, scaling
from support.rig import in_memory

TIDES = shipped_resource("Tide")


def capacity_rig(cluster):
    """A rig for the ScheduledCapacity ``pool``. The test plays the controllers of its schedule and its pool."""

    def manager(holds=None, **options):
        return cluster.manager(partial(build, restrictions=holds), **options)

    rig = in_memory(cluster, "pool", kind=SCHEDULED_CAPACITIES, schedule="tide", manager=manager)
    rig.provider = ProviderKind(rig.api, TIDES.kind)
    return rig


def replicas_of(rig):
    return rig.of(POOLS).get()["spec"]["replicas"]


def shown(rig, condition="Ready"):
    """The phase, and the reason of a condition."""
    return rig.status["phase"], rig.condition(condition).get("reason")


@asynccontextmanager
async def world(capacity=None, target=None, *, active=True, seed=0):
    async with EmbeddedCluster(stride=3600, seed=seed) as cluster:
        kinds = pool_crd(POOLS), pool_crd(VM_POOLS, scale=False), provider_crd("Tide")
        await cluster.install(scheduledcapacity.definition(), *kinds)
        rig = capacity_rig(cluster)
        rig.of(TIDES, "tide").add({})
        rig.active(active)
        rig.api.create(target or pool())
        rig.api.create(capacity or scaling())
        await asyncio.sleep(4)
        yield rig


@asynccontextmanager
async def running(*given, holds=None, **options):
    async with world(*given, **options) as rig, rig.manager(holds):
        await asyncio.sleep(5)
        yield rig
