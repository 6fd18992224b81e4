"""A step that hangs, is refused or fails holds back no other step, and is retried without a status write each time."""

from __future__ import annotations

import asyncio
import json
from dataclasses import replace
from typing import Any

import pytest

from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.runtime import merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.faults import Fail, Reset, Rule
from support.fleet import SCHEDULED_MACHINES
from support.rig import KEY, Rig, one_machine

FORCED: Any = {"settings": {"force_finalizer_on_timeout": True}, "nodeDrainTimeout": "1s"}
OVERDUE_AFTER = 600 + 2 * 1


class Hang:
    """A request that is never answered."""

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        await asyncio.sleep(36_000)
        return await handler(request)


def end(rig: Rig, cause: str) -> None:
    if cause == "schedule":
        rig.active(False)
    elif cause == "disabled":
        rig.edit(enabled=False)
    elif cause == "killed":
        rig.edit(killSwitch=True)
    else:
        rig.delete()


@pytest.mark.contract("B3.3")
@pytest.mark.parametrize("verbs", [("delete",), ("patch", "delete")], ids="+".join)
async def test_requests_that_hang_do_not_hold_back_a_forced_finalizer(
    fivespot_cluster: EmbeddedCluster, verbs: tuple[str, ...]
) -> None:
    async with one_machine(fivespot_cluster, **FORCED) as rig:
        for verb in verbs:
            rig.fail(Hang(), verb, "machines")
        rig.edit(killSwitch="patch" in verbs)
        rig.delete()
        await asyncio.sleep(OVERDUE_AFTER + 200)
        assert rig.find() is None


@pytest.mark.contract("B3.3")
@pytest.mark.parametrize("fault", [Fail(403), Fail(500), Hang()], ids=["403", "500", "hang"])
async def test_leftovers_that_cannot_be_deleted_do_not_hold_back_a_forced_finalizer(
    fivespot_cluster: EmbeddedCluster, fault: Fail | Hang
) -> None:
    async with one_machine(fivespot_cluster, on=False, **FORCED) as rig:
        rig.fail(Fail(403), "create", "machines")
        rig.fail(fault, "delete", rig.system.family.bootstrap.plural)
        rig.active(True)
        await asyncio.sleep(5)
        rig.delete()
        await asyncio.sleep(OVERDUE_AFTER - 30)
        assert rig.find() is not None
        await asyncio.sleep(230)
        assert rig.find() is None


@pytest.mark.contract("B1.14")
async def test_a_preparation_that_hangs_delays_the_kill_switch_by_seconds(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster) as rig:
        rig.fail(Hang(), "patch", "machines")
        rig.edit(killSwitch=True)
        await asyncio.sleep(11)
        assert not rig.is_up


@pytest.mark.contract("B1.14", "B3.1")
@pytest.mark.parametrize(("cause", "code"), [("killed", 403), ("schedule", 500), ("disabled", 422)])
async def test_a_finalizer_that_cannot_be_added_holds_back_creations_only(
    fivespot_cluster: EmbeddedCluster, cause: str, code: int
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="1m") as rig:
        rig.fail(Fail(code), "patch", "scheduledmachines")
        await rig.client.patch(SCHEDULED_MACHINES, KEY, merge_patch({"metadata": {"finalizers": None}}))
        end(rig, cause)
        await asyncio.sleep(180)
        assert rig.find_machine() is None
        assert "patch scheduledmachines" in rig.status["message"]
        rig.active(True)
        rig.edit(killSwitch=False, enabled=True)
        await asyncio.sleep(60)
        assert rig.child(rig.system.family.bootstrap) is None


@pytest.mark.contract("B1.16", "B4.6")
@pytest.mark.parametrize("fault", [Fail(403), Fail(409), Fail(500), Hang()], ids=["403", "409", "500", "hang"])
async def test_retries_of_a_deletion_by_schedule_write_no_status(
    fivespot_cluster: EmbeddedCluster, fault: Fail | Hang
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        tries = rig.fail(fault, "delete", "machines")
        rig.active(False)
        await asyncio.sleep(70)
        before, version = tries.count, rig.get()["metadata"]["resourceVersion"]
        await asyncio.sleep(220)
        assert tries.count > before
        assert rig.get()["metadata"]["resourceVersion"] == version
        fivespot_cluster.faults.clear()
        await asyncio.sleep(400)
        assert rig.status["phase"] == "Inactive"


@pytest.mark.contract("B4.6")
async def test_retries_of_a_creation_that_hangs_write_no_status(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        tries = rig.fail(Hang(), "create", "machines")
        rig.active(True)
        await asyncio.sleep(70)
        before, version = tries.count, rig.get()["metadata"]["resourceVersion"]
        await asyncio.sleep(240)
        assert tries.count > before
        assert rig.get()["metadata"]["resourceVersion"] == version


@pytest.mark.contract("B1.16")
async def test_a_refused_preparation_does_not_change_the_pace_of_a_refused_deletion(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster) as rig:
        rig.fail(Fail(403), "patch", "machines")
        tries = rig.fail(Fail(403), "delete", "machines")
        rig.edit(killSwitch=True)
        await asyncio.sleep(600)
        # A deletion is tried every 24 to 30 seconds.
        assert 600 // 30 <= tries.count <= 1 + 600 // 24


@pytest.mark.long
@pytest.mark.contract("B1.16")
@pytest.mark.parametrize("cause", ["killed", "disabled", "deleted"])
async def test_a_schedule_that_does_not_decide_causes_no_tries_by_flapping(
    fivespot_cluster: EmbeddedCluster, cause: str
) -> None:
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as rig:
        tries = rig.fail(Fail(403), "delete", "machines")
        end(rig, cause)
        for flip in range(14):
            rig.active(bool(flip % 2))
            await asyncio.sleep(11)
        assert tries.count <= 1 + 14 * 11 // 24


@pytest.mark.contract("B2.7")
@pytest.mark.parametrize("step", ["create", "delete"])
async def test_a_machine_that_lost_its_taints_is_deleted_though_the_first_try_fails(
    fivespot_cluster: EmbeddedCluster, step: str
) -> None:
    class DropTaints:
        """Passes the dry run, and drops the taints of the first Machine."""

        done = False

        async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
            if self.done or request.parameter("dryRun"):
                return await handler(request)
            self.done, body = True, json.loads(request.body)
            del body["spec"]["taints"]
            request = replace(request, body=json.dumps(body).encode())
            return await (Reset(after=True).apply(request, handler) if step == "create" else handler(request))

    taints = [{"key": "example.com/spot", "effect": "NoSchedule"}]
    async with one_machine(fivespot_cluster, on=False, nodeTaints=taints) as rig:
        rig.fail(DropTaints(), "create", "machines")
        if step == "delete":
            fivespot_cluster.faults.add(Rule(Fail(500), verb="delete", resource="machines", times=1))
        rig.active(True)
        await asyncio.sleep(120)
        machine = rig.find_machine()
        assert machine is not None
        assert machine["spec"].get("taints")
        assert rig.status["replacements"]["count"] == 1
