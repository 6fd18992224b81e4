"""Hosts at one address cost no more than their number."""

from __future__ import annotations

import asyncio
import cProfile

import pytest

from fivespot.api import names
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual
from support.ui_fleet import HOURS, body, machine, weekdays

pytestmark = [pytest.mark.costly, pytest.mark.contract("B15.8")]


async def calls_of_a_lending(count, *, with_ids, labels):
    """Create the hosts under a running manager, and count the function calls until their schedule has closed."""
    async with EmbeddedCluster(stride=600) as cluster, EmbeddedSystem(cluster) as system, system.manager():
        await system.add_cluster("default")
        await cluster.client.create(HOURS, body(HOURS, "default/night", weekdays("UTC", "00:00", "00:02")))
        with cProfile.Profile() as profile:
            for number in range(count):
                script = {"address": "gateway.invalid", "createAfterSeconds": 1, "deleteAfterSeconds": 1}
                more = {"gracefulShutdownTimeout": "0s"} | ({"hostID": f"SN-{number}"} if with_ids else {})
                host = machine(f"default/lab-{number:03}", HOURS, "night", script, **more)
                host["metadata"]["labels"] = labels
                await cluster.client.create(SCHEDULED_MACHINES, host)
                await asyncio.sleep(0.5)
            await system.sleep_until(180)
    return sum(entry.callcount for entry in profile.getstats())


@pytest.mark.parametrize(
    ("with_ids", "labels"),
    [(True, {}), (True, {names.LABEL_SHARED_ADDRESS: "true"}), (False, {})],
    ids=["other ids", "shared on purpose", "one server"],
)
def test_four_times_the_hosts_take_about_four_times_the_work(with_ids, labels):
    _, few, many = (run_virtual(calls_of_a_lending(count, with_ids=with_ids, labels=labels)) for count in (2, 10, 40))
    assert many / few < 4.3
