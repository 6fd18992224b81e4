"""B14: a machine's history and counters on the whole system."""

from __future__ import annotations

import asyncio
import re

import pytest

from fivespot.contract.history import Totals, read_history
from fivespot.controllers.scheduledmachine import SCHEDULED_MACHINES
from fivespot.testing.faults import Fail, Reset, Rule
from simulation.fleet import add_machine
from unit.controllers.one_machine import KEY, OfManager, one_machine

STATUS = "scheduledmachines/status"


async def recorded(one) -> Totals:
    history = read_history((await one.status())["history"])
    [totals] = history.totals(history.updated).values()
    return totals


def counted(running) -> Totals:
    text = running.manager.context.metrics.render().decode()
    names = ("ready_seconds", "activations", "late_starts", "handbacks", "late_handbacks")
    series = (
        re.search(rf'^fivespot_machine_{name}_total{{namespace="default"}} (\S+)', text, re.MULTILINE) for name in names
    )
    return Totals(*(float(found[1]) for found in series))


async def cycle(one) -> None:
    for on in (True, False):
        await one.turn(on=on)
        await asyncio.sleep(600)


async def replace_history(one, history) -> None:
    head = (await one.cluster.client.get(SCHEDULED_MACHINES, KEY)).head
    await one.cluster.client.patch_status(SCHEDULED_MACHINES, head, {"history": history})


@pytest.mark.contract("B14.3", "B14.4")
@pytest.mark.parametrize("fault", [None, Fail(409), Fail(500), Reset(after=True)], ids=str)
async def test_status_and_counters_count_each_period_once(fivespot_cluster, fault) -> None:
    async with one_machine(fivespot_cluster, on=False, gracefulShutdownTimeout="1m") as (one, running):
        assert counted(running) == Totals()
        if fault is not None:
            one.cluster.faults.add(Rule(OfManager(fault), verb="patch", resource=STATUS, probability=0.5))
        for _ in range(3):
            await cycle(one)
        totals = await recorded(one)
        assert totals[1:5] == (3, 0, 3, 0)
        assert totals.ready_seconds == pytest.approx(3 * (660 - totals.longest_start), abs=30)
        assert counted(running)[:5] == totals[:5]


@pytest.mark.contract("B14.3", "B14.4")
async def test_the_next_manager_carries_on_with_a_period(fivespot_cluster) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as (one, first):
        await asyncio.sleep(600)
        assert counted(first) == Totals(activations=1)
        await first.stop()
        async with one.manager() as second:
            await one.turn(on=False)
            await asyncio.sleep(600)
            totals = await recorded(one)
            assert totals[1:5] == (1, 0, 1, 0)
            assert counted(second) == Totals(totals.ready_seconds, handbacks=1)


@pytest.mark.contract("B14.2", "B14.3")
@pytest.mark.parametrize("history", [None, {"months": "foreign"}])
async def test_a_lost_history_causes_no_write_and_begins_with_the_next_change(fivespot_cluster, history) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as (one, running):
        await asyncio.sleep(600)
        since, writes = (await one.status())["history"]["since"], one.watch("patch", STATUS)
        await replace_history(one, history)
        await asyncio.sleep(3600)
        assert not writes.sent
        await one.turn(on=False)
        await asyncio.sleep(600)
        assert (await one.status())["history"]["since"] > since
        assert (await recorded(one))[1:5] == (0, 0, 1, 0)
        assert counted(running)[1:5] == (1, 0, 1, 0)


@pytest.mark.contract("B14.1", "B14.4")
async def test_a_slow_provider_makes_a_late_start_and_a_late_hand_back(fivespot_cluster) -> None:
    async with one_machine(fivespot_cluster, on=False, readyTimeout="1m", handback={"deadline": "4m"}) as (
        one,
        running,
    ):
        await one.edit(infrastructureSpec={"spec": {"createAfterSeconds": 200, "deleteAfterSeconds": 400}})
        await cycle(one)
        totals = await recorded(one)
        assert totals[1:5] == counted(running)[1:5] == (1, 1, 1, 1)
        assert totals[5:] == pytest.approx((0, 400), abs=45), "a late start is no basis for advice"


@pytest.mark.contract("B14.4")
async def test_the_last_hours_of_a_deleted_machine_are_counted(fivespot_cluster) -> None:
    async with one_machine(fivespot_cluster) as (one, running):
        # The series of a namespace go with its last machine.
        await add_machine(one.system, "other", "missing")
        await asyncio.sleep(3540)
        await one.delete()
        await asyncio.sleep(600)
        assert counted(running)[:5] == (pytest.approx(3600, abs=60), 1, 0, 1, 0)
