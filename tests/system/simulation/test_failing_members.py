"""Machines with a deadline on a composite whose members fail or flicker."""

from __future__ import annotations

import pytest

from fivespot.providers.registry import shipped_provider
from fivespot.runtime import Key, find_condition
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SCHEDULED_MACHINES, add_machine
from support.schedule_kinds import COMPOSITE, HOUR, Schedules, composite, daily, switch

pytestmark = pytest.mark.virtual_time

NIGHT, ON = daily("night", "00:00", "01:00"), switch("on", True)


@pytest.fixture
async def schedules():
    """The whole system with a machine on the composite ``it``, whose drain takes 25 minutes before the reserve."""
    async with (
        EmbeddedCluster(stride=HOUR) as cluster,
        EmbeddedSystem(cluster, providers=[shipped_provider(COMPOSITE)]) as system,
        system.manager(),
    ):
        await system.add_cluster("default")
        await add_machine(system, "web", "it", kind=COMPOSITE, nodeDrainTimeout="25m", handback={"deadline": "0s"})
        yield Schedules(cluster)


async def machine(schedules, minute):
    await schedules.sleep_until(minute / 60)
    return (await schedules.cluster.client.get(SCHEDULED_MACHINES, Key("default", "web"))).decode()["status"]


@pytest.mark.contract("C16", "B11.2")
async def test_a_machine_goes_on_time_for_a_close_that_is_certain_without_a_member(schedules):
    await schedules.create(NIGHT, ON, composite("it", all=[NIGHT, ON]))
    await schedules.sleep_until(0.2)
    await schedules.delete(ON)
    assert (await machine(schedules, 32))["ready"]
    status = await machine(schedules, 36)
    assert ("machineRef" in status, status["handbackStart"]) == (False, "2026-01-05T00:33:00Z")
    status = await machine(schedules, 65)
    assert ("machineRef" in status, find_condition(status["conditions"], "Late")) == (False, None)


@pytest.mark.contract("C16", "B11.2")
async def test_a_machine_that_is_lent_after_the_loss_of_a_member_goes_on_time(schedules):
    dawn = daily("dawn", "00:20", "01:30")
    await schedules.create(dawn, composite("it", any=[dawn, ON]))
    status = await machine(schedules, 30)
    assert (status["ready"], status["handbackDeadline"]) == (True, "2026-01-05T01:30:00Z")
    assert "machineRef" not in await machine(schedules, 89)
    assert "machineRef" not in await machine(schedules, 100)


@pytest.mark.contract("C17")
async def test_a_lag_bridges_a_blip_and_the_deadline_is_kept_when_it_is_none(schedules):
    await schedules.create(ON, composite("it", all=[ON], lagTime="15m"))
    before = (await machine(schedules, 10))["machineRef"]
    await schedules.edit(ON, enabled=False)
    await schedules.sleep_until(12 / 60)
    await schedules.edit(ON, enabled=True)
    status = await machine(schedules, 20)
    assert (status["ready"], status["machineRef"]) == (True, before)
    await schedules.edit(ON, enabled=False)
    status = await machine(schedules, 34)
    assert ("machineRef" in status, status["handbackDeadline"]) == (False, "2026-01-05T00:35:00Z")
