"""A ScheduledMachine that is nested too deeply is invalid, and cannot keep its machine by that."""

from __future__ import annotations

import asyncio
import json
from typing import Any

import msgspec
import pytest

from fivespot.controllers.scheduledmachine.observe.spec import read_spec
from fivespot.runtime.objects import members
from fivespot.testing.cluster import EmbeddedCluster
from simulation.fleet import SCHEDULED_MACHINES
from unit.controllers.one_machine import KEY, One, one_machine

pytestmark = pytest.mark.contract("B1.17")

DEEP = {"spec": {"x": msgspec.Raw(b"[" * 1600 + b"]" * 1600)}}
PROBLEM = "spec.bootstrapSpec: must not be nested more than 100 levels deep"


async def status_of(one: One) -> Any:
    return json.loads(members((await one.cluster.client.get(SCHEDULED_MACHINES, KEY)).raw)["status"])


async def test_a_deep_spec_is_reported_and_works_once_it_is_corrected(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as (one, _):
        await one.edit(bootstrapSpec=DEEP)
        await one.turn(on=True)
        await asyncio.sleep(60)
        status = await status_of(one)
        assert (status["phase"], status["message"]) == ("Error", PROBLEM)
        assert await one.events("ReferencesInvalid")
        assert await one.machine() is None
        await one.edit(bootstrapSpec={"spec": {"x": None}})
        await asyncio.sleep(60)
        assert await one.machine() is not None


@pytest.mark.parametrize("cause", ["schedule", "kill switch", "deletion"])
async def test_the_machine_of_a_deep_spec_is_still_taken_back(fivespot_cluster: EmbeddedCluster, cause: str) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as (one, _):
        await one.edit(infrastructureSpec=DEEP)
        await asyncio.sleep(10)
        assert await one.machine() is not None
        if cause == "schedule":
            await one.turn(on=False)
        elif cause == "kill switch":
            await one.edit(killSwitch=True)
        else:
            await one.delete()
        await asyncio.sleep(120)
        assert await one.machine() is None
        assert (await one.find(SCHEDULED_MACHINES) is None) is (cause == "deletion")


@pytest.mark.parametrize(("levels", "refused"), [(100, False), (101, True), (5000, True)])
def test_the_limit_does_not_depend_on_what_python_can_decode(levels: int, refused: bool) -> None:
    value: object = 1
    for _ in range(levels):
        value = {"spec": value}
    assert (PROBLEM in read_spec({"metadata": {"name": "web"}, "spec": {"bootstrapSpec": value}}).problems) is refused
