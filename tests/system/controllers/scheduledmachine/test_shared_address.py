"""Hosts at one address cost no more than their number."""

from __future__ import annotations

import asyncio
import cProfile
from contextlib import asynccontextmanager

import pytest

from fivespot.api import names
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.lending.status import read_status
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual
from support.ui_fleet import HOURS, body, edit, machine, weekdays

pytestmark = pytest.mark.contract("B15.8")

CROWDS = pytest.mark.parametrize(
    ("with_ids", "labels"),
    [(True, {}), (True, {names.LABEL_SHARED_ADDRESS: "true"}), (False, {})],
    ids=["other ids", "shared on purpose", "one server"],
)


@asynccontextmanager
async def gateway():
    """Run the system, with a schedule that is active for the first two minutes."""
    async with EmbeddedCluster(stride=600) as cluster, EmbeddedSystem(cluster) as system, system.manager():
        await system.add_cluster("default")
        await cluster.client.create(HOURS, body(HOURS, "default/night", weekdays("UTC", "00:00", "00:02")))
        yield system


async def add_hosts(system, count, *, with_ids=True, labels=None):
    for number in range(count):
        script = {"address": "gateway.invalid", "createAfterSeconds": 1, "deleteAfterSeconds": 1}
        more = {"gracefulShutdownTimeout": "0s"} | ({"hostID": f"SN-{number}"} if with_ids else {})
        host = machine(f"default/lab-{number:03}", HOURS, "night", script, **more)
        host["metadata"]["labels"] = labels or {}
        await system.cluster.client.create(SCHEDULED_MACHINES, host)
        await asyncio.sleep(0.5)


async def delete(client, host):
    await client.delete(SCHEDULED_MACHINES, host.key, uid=host.head.uid)


async def move(client, host):
    address = {"address": f"{host.key.name}.invalid"}
    await edit(client, SCHEDULED_MACHINES, str(host.key), {"spec": {"infrastructureSpec": {"spec": address}}})


async def calls_of_a_lending(count, *, with_ids, labels):
    """Create the hosts under a running manager, and count the function calls until their schedule has closed."""
    async with gateway() as system:
        with cProfile.Profile() as profile:
            await add_hosts(system, count, with_ids=with_ids, labels=labels)
            await system.sleep_until(180)
    return sum(entry.callcount for entry in profile.getstats())


async def calls_of_a_removal(count, remove, *, with_ids, labels):
    async with gateway() as system:
        await system.sleep_until(180)
        await add_hosts(system, count, with_ids=with_ids, labels=labels)
        client = system.cluster.client
        with cProfile.Profile() as profile:
            for host in await client.list(SCHEDULED_MACHINES):
                await remove(client, host)
                await asyncio.sleep(0.5)
    return sum(entry.callcount for entry in profile.getstats())


@pytest.mark.long
@CROWDS
def test_four_times_the_hosts_take_about_four_times_the_work(with_ids, labels):
    _, few, many = (run_virtual(calls_of_a_lending(count, with_ids=with_ids, labels=labels)) for count in (2, 10, 40))
    assert many / few < 4.3


@pytest.mark.long
@CROWDS
@pytest.mark.parametrize("remove", [delete, move])
def test_so_does_taking_them_from_the_address_one_by_one(remove, with_ids, labels):
    few, many = (run_virtual(calls_of_a_removal(count, remove, with_ids=with_ids, labels=labels)) for count in (10, 40))
    assert many / few < 4.3


@pytest.mark.virtual_time
@pytest.mark.parametrize("remove", [delete, move])
async def test_a_host_learns_at_once_that_the_crowd_at_its_address_has_become_one_rival_and_then_none(remove):
    async def launchable():
        await asyncio.sleep(1)
        return read_status((await client.get(SCHEDULED_MACHINES, last.key)).decode()["status"]).condition("Launchable")

    async with gateway() as system:
        await system.sleep_until(180)
        await add_hosts(system, 11)
        client = system.cluster.client
        *others, rival, last = await client.list(SCHEDULED_MACHINES)
        assert (await launchable()).reason == "AddressShared"
        await asyncio.gather(*(remove(client, host) for host in others))
        assert rival.key.name in (await launchable()).message
        await remove(client, rival)
        assert (await launchable()).is_true
