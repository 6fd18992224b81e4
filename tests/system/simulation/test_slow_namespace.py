"""A slow admission webhook in one namespace, and the machines of another."""

import asyncio

import pytest

from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Latency, Rule
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SWITCHES, add_machine, add_switch, turn


@pytest.mark.contract("B5.4")
@pytest.mark.virtual_time
async def test_slow_creations_in_one_namespace_hold_up_no_other():
    async with EmbeddedSystem() as system, system.manager():
        cluster = system.cluster
        cluster.faults.replace([Rule(Latency(10), verb="create", resource="machines", namespace="slow")])
        for namespace, count in (("default", 1), (await cluster.namespace("slow"), 40)):
            await system.add_cluster(namespace)
            await add_switch(system, "switch", enabled=namespace == "slow", namespace=namespace)
            for number in range(count):
                await add_machine(system, f"web-{number}", "switch", kind=SWITCHES.kind, namespace=namespace)
        await asyncio.sleep(2)
        await turn(system, "switch", on=True)
        await asyncio.sleep(1)
        assert [machine.key.namespace for machine in await cluster.client.list(MACHINES)] == ["default"]
