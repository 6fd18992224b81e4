"""The administrator's limits count what happened, whatever the API server answered."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

import pytest

from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.controllers.scheduledmachine import MachineSettings
from fivespot.controllers.scheduledmachine.settings import ActivationLimits
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Fail, Fault, Latency, Refuse, Reset, Rule
from support.fleet import MACHINES, add_machine, add_switch, counts, turn
from support.rig import OfManager, Rig, one_machine


@dataclass
class Afterwards:
    """A request that takes effect and is answered with an error."""

    code: int

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        await handler(request)
        return await Fail(self.code).apply(request, handler)


async def add_two(rig: Rig) -> None:
    for name in ("second", "third"):
        await add_machine(rig.system, name, "web", kind="ManualSchedule", gracefulShutdownTimeout="0s")
    await asyncio.sleep(5)


@pytest.mark.contract("B8.6")
@pytest.mark.parametrize("code", [500, 502, 503])
async def test_a_deletion_that_took_effect_despite_an_error_uses_its_slot(
    fivespot_cluster: EmbeddedCluster, code: int
) -> None:
    settings = {"max_deletions_per_minute": 1}
    async with one_machine(fivespot_cluster, settings=settings, gracefulShutdownTimeout="0s") as rig:
        await add_two(rig)
        rig.fail(Afterwards(code), "delete", "machines")
        rig.active(False)
        await asyncio.sleep(50)
        assert await counts(rig.system) == 2


@pytest.mark.contract("B8.6")
async def test_the_next_leader_counts_the_deletion_of_the_last_one(fivespot_cluster: EmbeddedCluster) -> None:
    settings = {"max_deletions_per_minute": 1}
    async with one_machine(fivespot_cluster, settings=settings, gracefulShutdownTimeout="0s") as rig:
        await add_two(rig)
        rig.active(False)
        await asyncio.sleep(5)
        await rig.running.kill()
        deletions = rig.watch("delete", "machines")
        async with rig.manager(machine_settings=MachineSettings(**settings)):
            await asyncio.sleep(45)
            assert not deletions.sent
            await asyncio.sleep(45)
            assert len(deletions.sent) == 1


@pytest.mark.contract("B8.6")
@pytest.mark.parametrize(("outage", "wait"), [(20, 40), (300, 0)])
async def test_the_next_leader_counts_a_machine_that_went_while_no_manager_ran(fivespot_cluster, outage, wait):
    settings = {"max_deletions_per_minute": 1}
    async with one_machine(fivespot_cluster, settings=settings, gracefulShutdownTimeout="0s") as rig:
        await add_two(rig)
        fivespot_cluster.faults.add(Rule(Latency(10), verb="delete", resource="simulatedmachines", times=1))
        rig.active(False)
        await asyncio.sleep(1)
        await rig.running.kill()
        assert len(await fivespot_cluster.client.list(MACHINES)) == 3
        await asyncio.sleep(outage - 1)
        assert len(await fivespot_cluster.client.list(MACHINES)) == 2
        deletions = rig.watch("delete", "machines")
        async with rig.manager(machine_settings=MachineSettings(**settings)):
            if wait:
                await asyncio.sleep(wait - 5)
                assert not deletions.sent
            await asyncio.sleep(10)
            assert len(deletions.sent) == 1


@pytest.mark.contract("B8.6")
async def test_the_next_leader_counts_a_removal_that_lasted_into_the_next_window(fivespot_cluster):
    settings = {"max_deletions_per_minute": 1}
    async with one_machine(
        fivespot_cluster, settings=settings, gracefulShutdownTimeout="0s", nodeDrainTimeout="0s"
    ) as rig:
        await add_switch(rig.system, "other", enabled=True)
        await add_machine(rig.system, "other", "other", kind="ManualSchedule", gracefulShutdownTimeout="0s")
        rig.of(MACHINES).patch(metadata={"finalizers": [*rig.machine()["metadata"]["finalizers"], "example.com/slow"]})
        rig.active(False)
        await asyncio.sleep(610)
        assert rig.condition("Late")["reason"] == "HandbackOverdue"
        rig.active(True)
        await asyncio.sleep(1)
        await rig.running.kill()
        rig.let_machine_go()
        await turn(rig.system, "other", on=False)
        deletions = rig.watch("delete", "machines")
        async with rig.manager(machine_settings=MachineSettings(**settings)):
            await asyncio.sleep(50)
            assert not deletions.sent
            await asyncio.sleep(20)
            assert len(deletions.sent) == 1


@pytest.mark.contract("B8.4")
async def test_a_creation_that_took_effect_despite_an_error_is_an_activation(fivespot_cluster: EmbeddedCluster) -> None:
    settings = {"activations": ActivationLimits(per_namespace=1)}
    async with one_machine(fivespot_cluster, on=False, settings=settings) as rig:
        rig.fail(Afterwards(502), "create", "machines")
        rig.active(True)
        await asyncio.sleep(5)
        await add_two(rig)
        assert await counts(rig.system) == 1


@pytest.mark.contract("B8.4")
@pytest.mark.parametrize("fault", [Refuse(), Reset(), Fail(504)], ids=["refused", "reset", "504"])
async def test_creations_without_effect_use_no_activation(fivespot_cluster: EmbeddedCluster, fault: Fault) -> None:
    settings = {"activations": ActivationLimits(per_machine=2)}
    async with one_machine(fivespot_cluster, on=False, settings=settings) as rig:
        rig.fail(fault, "create", "machines")
        rig.active(True)
        await asyncio.sleep(20)
        fivespot_cluster.faults.clear()
        await asyncio.sleep(40)
        assert rig.is_up


@pytest.mark.contract("B8.4")
async def test_the_activation_of_a_refused_machine_goes_to_one_that_waits(fivespot_cluster: EmbeddedCluster) -> None:
    class SlowRefusal:
        async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
            await asyncio.sleep(1)
            return await Fail(403).apply(request, handler)

    settings = {"activations": ActivationLimits(per_namespace=1)}
    async with one_machine(fivespot_cluster, on=False, settings=settings) as rig:
        await add_two(rig)
        fivespot_cluster.faults.add(Rule(SlowRefusal(), verb="create", resource="machines", times=2))
        rig.active(True)
        await asyncio.sleep(10)
        assert await counts(rig.system) == 1


@pytest.mark.contract("B8.6")
@pytest.mark.parametrize(("verb", "resource"), [("delete", "machines"), ("patch", "scheduledmachines/status")])
async def test_a_machine_whose_requests_hang_does_not_keep_the_only_slot(
    fivespot_cluster: EmbeddedCluster, verb: str, resource: str
) -> None:
    settings = {"max_deletions_per_minute": 1}
    async with one_machine(fivespot_cluster, settings=settings, gracefulShutdownTimeout="0s") as rig:
        await add_two(rig)
        fivespot_cluster.faults.add(Rule(OfManager(Latency(36_000)), verb=verb, resource=resource, name="web"))
        rig.edit(enabled=False)
        await asyncio.sleep(5)
        rig.active(False)
        await asyncio.sleep(400)
        assert await counts(rig.system) <= 1
