"""The stand-in for k0smotron's RemoteMachine, under the manager."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

from fivespot.runtime import Key, Resource, find_condition, merge_patch
from fivespot.testing.clusterapi import SIMULATED_REMOTE
from fivespot.testing.system import EmbeddedSystem
from support.fleet import add_machine, add_switch, turn

SECRETS = Resource("", "v1", "secrets", "Secret")
REMOTE, POOLED = SIMULATED_REMOTE.machine, SIMULATED_REMOTE.pooled
KEY_REF = {"sshKeyRef": {"name": "ssh"}}


@asynccontextmanager
async def lending(cluster, *names, **spec):
    async with EmbeddedSystem(cluster, family=SIMULATED_REMOTE) as system:
        await system.add_cluster("default")
        infrastructure = {
            "apiVersion": REMOTE.api_version,
            "kind": REMOTE.kind,
            "spec": {"customCleanUpCommands": [], **spec},
        }
        for name in names:
            await add_switch(system, name, enabled=True)
            given = {"infrastructureSpec": infrastructure, "gracefulShutdownTimeout": "0s"}
            await add_machine(system, name, name, kind="ManualSchedule", **given)
        async with system.manager():
            yield system


async def create(cluster, resource, name, **body):
    type_ = {"apiVersion": resource.api_version, "kind": resource.kind}
    await cluster.client.create(resource, {**type_, "metadata": {"name": name, "namespace": "default"}, **body})


async def states(cluster):
    """The address of each provisioned machine, and the complaint about each other one."""
    found = {}
    for obj in await cluster.client.list(REMOTE):
        body = obj.decode()
        ready = find_condition(body["status"]["conditions"], "Ready")
        found[obj.head.name] = body["spec"]["address"] if ready["status"] == "True" else ready["message"]
    return found


async def test_a_host_of_the_pool_serves_one_machine_at_a_time(fivespot_cluster):
    cluster = fivespot_cluster
    async with lending(cluster, "a", "b", pool="desks") as system:
        await create(cluster, SECRETS, "ssh")
        for pool, address in (("desks", "192.0.2.1"), ("attic", "192.0.2.2")):
            machine = {"address": address, "customCleanUpCommands": [], **KEY_REF}
            await create(cluster, POOLED, pool, spec={"pool": pool, "machine": machine})
        await asyncio.sleep(60)
        by_state = {state: name for name, state in (await states(cluster)).items()}
        assert by_state.keys() == {"192.0.2.1", "free pooled machine not found"}
        await turn(system, by_state["192.0.2.1"], on=False)
        await asyncio.sleep(120)
        assert await states(cluster) == {by_state["free pooled machine not found"]: "192.0.2.1"}


async def test_a_provider_that_has_backed_off_finds_a_new_secret_only_when_its_object_changes(fivespot_cluster):
    cluster = fivespot_cluster
    async with lending(cluster, "a", address="192.0.2.1", **KEY_REF):
        await asyncio.sleep(3000)
        await create(cluster, SECRETS, "ssh")
        await asyncio.sleep(60)
        assert await states(cluster) == {"a": 'Secret "ssh" not found'}
        await cluster.client.patch(REMOTE, Key("default", "a"), merge_patch({"metadata": {"labels": {"x": "y"}}}))
        await asyncio.sleep(5)
        assert await states(cluster) == {"a": "192.0.2.1"}
