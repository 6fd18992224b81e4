"""Pools on real schedules in virtual time, with a stand-in for Cluster API that records what happens to them."""

from __future__ import annotations

import asyncio
from bisect import bisect_right
from collections import defaultdict
from contextlib import asynccontextmanager
from datetime import datetime
from functools import partial

from fivespot.api import scheduledcapacity, scheduledmachine, scheduledmachineset
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.controllers.scheduledcapacity import build
from fivespot.providers.grants import grant_definition
from fivespot.providers.registry import shipped_provider, shipped_resource
from fivespot.providers.sdk import build_controller
from fivespot.runtime import DONE, Result
from fivespot.testing.cluster import EmbeddedCluster
from support.capacities import MAX_SIZE, MIN_SIZE, POOLS, pool, pool_crd, scaling
from support.rig import in_memory

HOURS = shipped_resource("TimeBasedSpotSchedule")
JOIN_SECONDS = 15


def hours(name):
    return {"apiVersion": HOURS.api_version, "kind": HOURS.kind, "name": name}


def window(days, start, end):
    return {"timezone": "Europe/Berlin", "windows": [{"days": [days], "start": start, "end": end}]}


class Steps:
    """A value that changes at instants."""

    def __init__(self):
        self.instants, self.values = [], []

    def note(self, instant, value):
        if self.values[-1:] != [value]:
            self.instants.append(instant)
            self.values.append(value)

    def at(self, instant):
        return self.values[bisect_right(self.instants, instant) - 1]


class Site:
    """``asked`` has the replicas and the range of each pool, and ``running`` the replicas that exist."""

    def __init__(self, cluster, runner=None):
        self.cluster = cluster
        self.rig = in_memory(cluster, "pool", kind=SCHEDULED_CAPACITIES, runner=runner)
        self.asked, self.running = defaultdict(Steps), defaultdict(Steps)

    @property
    def now(self):
        return self.cluster.clock.now()

    async def until(self, instant):
        instant = datetime.fromisoformat(instant) if isinstance(instant, str) else instant
        await asyncio.sleep((instant - self.now).total_seconds())

    def add_schedule(self, name, spec):
        self.rig.of(HOURS, name).add(spec)

    def add_pool(self, name, capacity, schedule="office", **spec):
        self.rig.api.create(pool(name))
        self.rig.api.create(scaling(name, schedule=hours(schedule), capacity=capacity, **spec))
        return self.rig.named(name)

    def fleet(self):
        return self.cluster.manager(build, name="fleet")

    def providers(self):
        return self.cluster.manager(partial(build_controller, shipped_provider(HOURS.kind)), name="providers")

    def cluster_api(self):
        return self.cluster.manager(self._follower, name="cluster-api")

    def _follower(self, context):
        site, pools = self, context.cache.informer(POOLS)

        class Follower:
            async def reconcile(self, key):
                body, asked = pools.get(key).decode(), site.asked[key.name]
                size, annotations = body["spec"]["replicas"], body["metadata"].get("annotations", {})
                asked.note(site.now, (size, annotations.get(MIN_SIZE), annotations.get(MAX_SIZE)))
                if (wait := JOIN_SECONDS - (site.now - asked.instants[-1]).total_seconds()) > 0 and size:
                    return Result(requeue_after=wait)
                if body.get("status", {}).get("replicas") != size:
                    await context.client.patch_status(POOLS, pools.get(key), {"replicas": size, "readyReplicas": size})
                    site.running[key.name].note(site.now, size)
                return DONE

        controller = context.controller("pools", Follower(), slow_loops=False)
        controller.watches(pools)
        return controller


@asynccontextmanager
async def pool_site(start, runner=None):
    """Yield a site on which only Cluster API runs."""
    async with EmbeddedCluster(start=datetime.fromisoformat(start), stride=3600) as cluster:
        own = [each.definition() for each in (scheduledcapacity, scheduledmachine, scheduledmachineset)]
        await cluster.install(*own, grant_definition(), shipped_provider(HOURS.kind).definition(), pool_crd(POOLS))
        site = Site(cluster, runner)
        async with site.cluster_api():
            yield site
