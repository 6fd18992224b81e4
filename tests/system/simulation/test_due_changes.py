"""Machines at the instant at which their schedule has announced a change."""

from __future__ import annotations

import asyncio
import json
from contextlib import asynccontextmanager
from datetime import timedelta

import pytest

from fivespot.api import names
from fivespot.controllers.scheduledmachine import MachineSettings
from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Key, merge_patch
from fivespot.runtime.objects import rfc3339
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual
from fivespot.views.explanation.explain import explain
from fivespot.views.explanation.judge import judge
from harness.providers import provider_crd
from support.fleet import SCHEDULED_MACHINES, add_machine, counts
from support.rows import lending_row
from support.schedule_kinds import body

TIDES = shipped_resource("Tide")
WEB = Key("default", "web")
ONE = "2026-01-05T01:00:00Z"


@asynccontextmanager
async def lent(grace="0s", **status):
    """Yield a system with one machine on a schedule whose status the test writes."""
    async with EmbeddedCluster(stride=3600) as cluster, EmbeddedSystem(cluster) as system:
        await system.add_cluster("default")
        await cluster.install(provider_crd("Tide"))
        await cluster.client.create(TIDES, body("Tide", "tide", {}))
        await says(system, **status)
        await add_machine(system, "web", "tide", kind="Tide", gracefulShutdownTimeout=grace)
        yield system


async def says(system, **status):
    patch = merge_patch({"status": status})
    await system.cluster.client.patch(TIDES, Key("default", "tide"), patch, subresource="status")


async def machines_at(system, seconds):
    await asyncio.sleep(seconds - system.cluster.elapsed)
    return await counts(system)


@pytest.mark.contract("A3.1")
@pytest.mark.parametrize("kept", [True, False])
def test_grace_that_ends_at_an_opening_waits_for_it_but_not_for_a_stopped_provider(kept):
    async def run():
        async with lent("30m", active=True) as system, system.manager():
            assert await machines_at(system, 1800) == 1
            await says(system, active=False, nextTransitionTime=ONE)
            assert await machines_at(system, 3625) == 1
            if kept:
                await says(system, active=True, nextTransitionTime=None)
            assert await machines_at(system, 3631) == kept

    run_virtual(run())


@pytest.mark.contract("A3.1")
def test_a_hold_that_ends_at_a_closing_creates_nothing():
    async def run():
        async with lent(active=True, nextTransitionTime=ONE) as system:
            annotations = {names.ANNOTATION_PAUSED: json.dumps({"until": ONE})}
            await system.cluster.client.patch(
                SCHEDULED_MACHINES, WEB, merge_patch({"metadata": {"annotations": annotations}})
            )
            async with system.manager():
                assert await machines_at(system, 3620) == 0
                await says(system, active=False, nextTransitionTime=None)
                assert await machines_at(system, 3700) == 0

    run_virtual(run())


@pytest.mark.contract("A3.1")
def test_the_kill_switch_does_not_wait():
    async def run():
        async with lent(active=True, nextTransitionTime=ONE) as system, system.manager():
            assert await machines_at(system, 3601) == 1
            await system.cluster.client.patch(SCHEDULED_MACHINES, WEB, merge_patch({"spec": {"killSwitch": True}}))
            assert await machines_at(system, 3602) == 0

    run_virtual(run())


@pytest.mark.contract("A3.1")
def test_a_provider_that_keeps_announcing_the_present_blocks_nothing():
    async def run():
        async with lent(active=False) as system, system.manager():
            for second in range(100, 135, 5):
                await machines_at(system, second)
                await says(system, active=True, nextTransitionTime=rfc3339(system.cluster.clock.now()))
            assert await machines_at(system, 132) == 1

    run_virtual(run())


@pytest.mark.contract("C15")
def test_previews_know_the_shortest_grace_before_it_begins_and_after_it_is_lifted():
    async def predicted(system):
        await asyncio.sleep(300)
        client = system.cluster.client
        answer = explain(await judge(client, system.cluster.clock, WEB))
        return lending_row(await client.get(SCHEDULED_MACHINES, WEB)).grace, answer.next[-1].what

    async def run():
        async with lent("1m", active=True, nextTransitionTime=ONE) as system:
            async with system.manager(machine_settings=MachineSettings(shortest_grace=timedelta(minutes=10))):
                longer = await predicted(system)
            async with system.manager():
                own = await predicted(system)
        assert (longer[0], own[0]) == (600, 60)
        assert "10 min" in longer[1]
        assert "1 min" in own[1]

    run_virtual(run())
