"""B8.5: every outcome of a reconcile leads to an accurate status and a requeue."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from fivespot.controllers.scheduledmachine import MachineSettings
from fivespot.controllers.scheduledmachine.act import actor
from fivespot.runtime import merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi import SIMULATED_EARLIER
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Latency, Reset, Rule
from support.rig import KEY, one_machine, uid

pytestmark = pytest.mark.contract("B8.5")

OVERDUE = "FinalizerCleanupTimeout"
REFUSALS = [Fail(403), Fail(409), Fail(500), Fail(429), Fail(504), Fail(404, "text")]
IDS = ["403", "409", "500", "429", "504", "404"]


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("fault", REFUSALS, ids=IDS)
async def test_a_creation_that_fails_is_reported_within_a_minute_and_tried_until_it_works(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        rig.fail(fault, "create", "machines")
        rig.active(True)
        await asyncio.sleep(60)
        status = rig.status
        assert status["phase"] in ("Pending", "Error")
        assert "machines.cluster.x-k8s.io" in status["message"]
        assert rig.condition("Ready")["status"] == "False"
        await asyncio.sleep(1800)
        fivespot_cluster.faults.clear()
        await asyncio.sleep(400)
        assert rig.status["phase"] == "Active"


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("fault", REFUSALS, ids=IDS)
async def test_a_deletion_that_fails_is_reported_within_a_minute_and_tried_until_it_works(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        assert rig.status["phase"] == "Active"
        rig.fail(fault, "delete", "machines")
        rig.active(False)
        await asyncio.sleep(60)
        status = rig.status
        assert status["phase"] in ("ShuttingDown", "Error")
        assert rig.condition("Ready")["reason"] == "MachineDeletionFailed"
        await asyncio.sleep(1800)
        fivespot_cluster.faults.clear()
        await asyncio.sleep(400)
        assert rig.status["phase"] == "Inactive"


async def test_children_go_at_once_after_a_machine_whose_removal_overtook_the_response(fivespot_cluster) -> None:
    async with one_machine(fivespot_cluster, on=False, gracefulShutdownTimeout="0s") as rig:
        # Cluster API cannot add its finalizer, so the deletion removes the Machine at once.
        fivespot_cluster.faults.add(Rule(Fail(500), verb="patch", resource="machines"))
        rig.active(True)
        await asyncio.sleep(5)
        assert len(rig.present()) == 3
        fivespot_cluster.faults.add(Rule(Latency(2.0, answer=True), verb="delete"))
        rig.active(False)
        await asyncio.sleep(15)
        assert (rig.status["phase"], rig.present()) == ("Inactive", [])


@pytest.mark.long(in_ci=range(3))
@pytest.mark.parametrize("fault", REFUSALS, ids=IDS)
async def test_a_machine_that_vanished_is_not_shown_as_ready_while_nobody_can_confirm_it(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    async with one_machine(fivespot_cluster) as rig:
        machine = rig.find_machine()
        assert machine is not None
        await rig.running.kill()
        client = fivespot_cluster.client
        await client.delete(MACHINES, KEY, uid=uid(machine))
        await client.patch(MACHINES, KEY, merge_patch({"metadata": {"finalizers": None}}))
        rig.fail(fault, "get", "machines")
        async with rig.manager():
            await asyncio.sleep(60)
            assert rig.find_machine() is None
            assert rig.condition("Ready")["status"] != "True"
            assert rig.status["machineRef"]["uid"] == uid(machine), "or its loss is never told"
            fivespot_cluster.faults.clear()
            await asyncio.sleep(120)
            assert len(rig.events("MachineLost")) == 1
            assert rig.find_machine() is not None


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("fault", REFUSALS, ids=IDS)
async def test_a_search_that_fails_is_reported_and_holds_up_no_forced_deletion(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    typo = {"apiVersion": "infrastructure.cluster.x-k8s.io/v1beta2", "kind": "Typo", "spec": {}}
    settings = {"force_finalizer_on_timeout": True}
    async with one_machine(fivespot_cluster, infrastructureSpec=typo, settings=settings) as rig:
        assert rig.status["phase"] == "Error"
        await rig.running.kill()
        # Another kind of the same group, of which nothing is used.
        await fivespot_cluster.install(*SIMULATED_EARLIER.definitions())
        rig.fail(fault, "list", SIMULATED_EARLIER.machine.plural)
        kind = rig.system.family.machine
        rig.edit(infrastructureSpec={"apiVersion": kind.api_version, "kind": kind.kind, "spec": {}})
        async with rig.manager(machine_settings=MachineSettings(**settings)):
            await asyncio.sleep(60)
            status = rig.status
            assert status["observedGeneration"] == rig.get()["metadata"]["generation"]
            assert f"list {SIMULATED_EARLIER.machine.plural}" in status["message"]
            rig.delete()
            await asyncio.sleep(600 + 2 * 300 + 90)
            assert rig.find() is None


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("fault", [Fail(403), Fail(409), Fail(422), Fail(500), Fail(404, "text")])
async def test_a_finalizer_that_cannot_be_removed_is_reported_and_its_time_limit_too(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        rig.fail(fault, "patch", "scheduledmachines")
        rig.delete()
        await asyncio.sleep(60)
        assert "the finalizer cannot be removed" in rig.status["message"]
        await asyncio.sleep(600 + 2 * 300 + 60)
        assert len(rig.events(OVERDUE)) == 1
        fivespot_cluster.faults.clear()
        await asyncio.sleep(60)
        assert rig.find() is None


@pytest.mark.long
@pytest.mark.contract("B3.3")
@pytest.mark.parametrize("fault", REFUSALS, ids=IDS)
async def test_the_way_out_of_a_deletion_does_not_depend_on_what_it_is_the_way_out_of(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    settings = {"force_finalizer_on_timeout": True}
    async with one_machine(fivespot_cluster, settings=settings) as rig:
        rig.fail(fault, "delete", "machines")
        rig.delete()
        await asyncio.sleep(600 + 2 * 300 - 30)
        assert rig.find() is not None
        await asyncio.sleep(60)
        assert rig.find() is None
        assert len(rig.events(OVERDUE)) == 1


@pytest.mark.parametrize("fault", [Fail(403), Fail(409), Fail(500), Fail(404, "text")])
async def test_a_status_that_cannot_be_written_is_reported_by_an_event_and_written_when_it_can(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        rig.fail(fault, "patch", "scheduledmachines/status")
        rig.active(True)
        await asyncio.sleep(60)
        assert rig.find_machine() is not None
        [event] = rig.events("ReconcileFailed")
        assert "the status cannot be written" in event["note"]
        text = rig.running.manager.context.metrics.render().decode()
        assert 'fivespot_errors_total{error_type="status_not_written"}' in text
        fivespot_cluster.faults.clear()
        await asyncio.sleep(60)
        assert rig.status["phase"] == "Active"


async def test_a_request_that_hangs_is_reported_while_it_is_waited_for(fivespot_cluster: EmbeddedCluster) -> None:
    class Hanging:
        async def apply(self, request: Any, handler: Any) -> Any:
            await asyncio.sleep(3600)
            return await handler(request)

    async with one_machine(fivespot_cluster, on=False) as rig:
        rig.fail(Hanging(), "create", "machines")
        rig.active(True)
        await asyncio.sleep(60)
        assert rig.condition("Ready")["reason"] == "MachineCreationFailed"


async def test_caches_that_cannot_be_filled_are_reported_after_half_a_minute(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        await rig.running.kill()
        rig.active(True)
        kind = rig.system.family.machine
        rig.fail(Fail(500), "list", kind.plural)
        rig.fail(Fail(500), "watch", kind.plural)
        async with rig.manager():
            await asyncio.sleep(20)
            assert rig.status["phase"] == "Inactive", "a restart writes nothing"
            await asyncio.sleep(40)
            assert "objects cannot be read" in rig.status["message"]
            assert rig.condition("Ready")["status"] == "Unknown"
            fivespot_cluster.faults.clear()
            await asyncio.sleep(90)
            assert rig.status["phase"] == "Active"


@pytest.mark.contract("A15")
@pytest.mark.parametrize("fault", [Fail(403), Fail(410), Fail(500), Fail(404, "text"), Reset()], ids=str)
async def test_definitions_that_cannot_be_read_from_the_start_are_reported_in_time(
    fivespot_cluster: EmbeddedCluster, fault: Fail | Reset
) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        await rig.running.kill()
        rig.active(True)
        rig.fail(fault, "get", "customresourcedefinitions")
        async with rig.manager():
            await asyncio.sleep(14)
            assert rig.status["phase"] == "Inactive", "a restart writes nothing"
            await asyncio.sleep(46)
            assert rig.condition("Ready")["status"] == "Unknown"
            fivespot_cluster.faults.clear()
            await asyncio.sleep(90)
            assert rig.status["phase"] == "Active"


@pytest.mark.contract("B4.8")
async def test_an_unexpected_error_is_reported_by_its_type_since_its_text_may_quote_a_template(
    fivespot_cluster, monkeypatch
):
    def fail(*_):
        raise ValueError("cannot use the token hunter2")

    async with one_machine(fivespot_cluster, on=False) as rig:
        monkeypatch.setattr(actor, "template_resources", fail)
        rig.active(True)
        await asyncio.sleep(5)
        status = rig.status
        rig.fail(Fail(403), "patch", "scheduledmachines/status")
        rig.edit(priority=7)
        await asyncio.sleep(90)
        events = rig.events("ReconcileFailed")
    assert "ValueError" in status["message"]
    assert events
    assert "hunter2" not in f"{status} {events}"
