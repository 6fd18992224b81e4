"""A leader whose runs block the event loop keeps its Lease, and writes."""

from __future__ import annotations

import asyncio

import pytest
from structlog.testing import capture_logs

from fivespot.operator import CONFIG_MAPS, Key, controller_for
from fivespot.runtime import ManagerSettings
from fivespot.runtime.manager import ElectionSettings
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Latency, Rule
from fivespot.testing.virtual_time import VirtualTimeLoop, run_virtual
from support.notes import DEFINITION, NOTES, Note

ELECTED = ManagerSettings(election=ElectionSettings("default", "slow", "one", "example.com/members"))
COUNT = 12


class StallingLoop(VirtualTimeLoop):
    _stalled = 0.0

    def stall(self, seconds):
        self._stalled += seconds

    def time(self):
        return super().time() + self._stalled


@pytest.mark.long(in_ci=[0, -1])
@pytest.mark.contract("B5.5")
@pytest.mark.parametrize("after", ["nothing", "a request", "a timer"])
@pytest.mark.parametrize(("seconds", "controllers"), [(1.25, 1), (4, 1), (2.5, 5)])
def test_every_object_gets_its_child_in_one_term(seconds, controllers, after) -> None:
    def declare(name):
        async def reconcile(note, context):
            if after == "a timer":
                await asyncio.sleep(0.05)
            elif after == "a request":
                await context.client.get(NOTES, context.key)
            asyncio.get_running_loop().stall(seconds)
            await context.apply(CONFIG_MAPS, {"metadata": {"name": f"{name}-{context.key.name}"}})
            context.requeue_after = 1

        return controller_for(NOTES, Note, reconcile, owns=[CONFIG_MAPS], name=name, timeout=600)

    async def play():
        async with EmbeddedCluster() as cluster:
            await cluster.install(DEFINITION)
            for number in range(COUNT):
                await cluster.client.apply(NOTES, Key("default", f"n{number}"), {"spec": {}})
            cluster.faults.add(Rule(Latency(0.08)))
            async with cluster.manager(*(declare(f"c{n}") for n in range(controllers)), settings=ELECTED):
                await asyncio.sleep(4 * COUNT * controllers * seconds)
                return await cluster.client.list(CONFIG_MAPS, "default")

    with capture_logs() as logs:
        children = run_virtual(play(), loop_factory=StallingLoop)
    assert len(children) == COUNT * controllers
    assert not [line for line in logs if line["log_level"] in {"warning", "error"}]
