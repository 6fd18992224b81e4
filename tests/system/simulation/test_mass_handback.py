"""A large guarded set is back by its deadline, while the controller's other background work goes on.

Fifty hosts whose requests take four seconds stand for 2,000 whose requests take a tenth of a second.
"""

import asyncio
from collections import defaultdict
from datetime import timedelta

import pytest

from benchmarks.night import _OPENING, _SCHEDULES, Pace, _installation, _Meter, _sleep_until, _tutorial_objects
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.clusterapi.workload import NODES, PODS
from fivespot.testing.faults import RequestInfo

pytestmark = pytest.mark.long

HOSTS = 50
CLOSE = _OPENING + timedelta(minutes=24)
"""The search for orphans is due two minutes before it, when the drains end."""


class SlowServer(_Meter):
    """Notes when the manager sends which kind of request."""

    def __init__(self):
        super().__init__()
        self.latency, self.times = 0.02, defaultdict(list)

    async def count(self, request, handler):
        asked = RequestInfo.of(request)
        if request.header("user-agent") == "machines" and asked.verb != "watch":
            kind = "dry run" if "dryRun" in dict(request.query) else f"{asked.verb} {asked.resource}"
            self.times[kind].append(asyncio.get_running_loop().time())
            await asyncio.sleep(self.latency)
        return await handler(request)


async def start_jobs_that_outlast_the_drain(cluster):
    for node in await cluster.client.list(NODES):
        metadata = {"name": node.key.name, "labels": {"cluster.x-k8s.io/drain": "wait-completed"}}
        spec = {"nodeName": node.key.name, "containers": [{"name": "job", "image": "job"}]}
        await cluster.client.create(PODS, {"metadata": metadata, "spec": spec}, namespace="default")


@pytest.mark.virtual_time
@pytest.mark.contract("B17.5")
async def test_no_machine_outlasts_the_deadline_and_a_launch_check_and_the_search_for_orphans_run_meanwhile():
    server = SlowServer()
    schedule, machine_set = _tutorial_objects(HOSTS, Pace(join=10, job=0))
    schedule["spec"]["windows"][0]["end"] = "19:24"
    template = machine_set["spec"]["template"]["spec"]
    async with _installation(server) as cluster:
        await cluster.client.create(_SCHEDULES, schedule, namespace="default")
        await cluster.client.create(SETS, machine_set, namespace="default")
        await _sleep_until(cluster, CLOSE - timedelta(minutes=8))
        await start_jobs_that_outlast_the_drain(cluster)
        server.latency = 4
        await _sleep_until(cluster, CLOSE - timedelta(seconds=120))
        assert len(await cluster.client.list(MACHINES)) == HOSTS
        server.times.clear()
        await asyncio.sleep(5)
        remote = template["infrastructureSpec"] | {
            "spec": template["infrastructureSpec"]["spec"] | {"address": "late.invalid"}
        }
        newcomer = {"metadata": {"name": "newcomer"}, "spec": template | {"infrastructureSpec": remote}}
        await cluster.client.create(SCHEDULED_MACHINES, newcomer, namespace="default")
        await _sleep_until(cluster, CLOSE)
        assert len(await cluster.client.list(MACHINES)) == 0

    searches = [times for kind, times in server.times.items() if kind.startswith("list ")]
    last_label_write = server.times["patch machines"][-1]
    assert max(server.times["dry run"][0], min(map(min, searches))) < last_label_write - 20
    assert server.messages == 0
