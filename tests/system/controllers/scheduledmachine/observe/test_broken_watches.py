"""B8.5: a watch of Machines or Clusters that stays broken is reported, and what was last seen is not trusted."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace

import pytest

from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.runtime import merge_patch
from fivespot.runtime.manager import ControllerSettings
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Rule
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SWITCHES, add_machine, add_switch
from support.rig import KEY, OfManager, Rig, in_memory, one_machine

pytestmark = pytest.mark.contract("B8.5")


@dataclass
class Outage:
    """Lists and watches that fail while ``code`` is set. Watches last five seconds, so that open ones end too."""

    code: int = 0

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        if self.code:
            return await Fail(self.code).apply(request, handler)
        query = tuple((name, "5" if name == "timeoutSeconds" else value) for name, value in request.query)
        return await handler(replace(request, query=query))


@asynccontextmanager
async def with_outage(cluster: EmbeddedCluster, plural: str) -> AsyncIterator[tuple[Rig, Outage]]:
    outage = Outage()
    cluster.faults.add(*(Rule(OfManager(outage), verb=verb, resource=plural) for verb in ("list", "watch")))
    async with one_machine(cluster, gracefulShutdownTimeout="0s") as rig:
        yield rig, outage


def assert_unknown(rig: Rig, before: dict[str, object]) -> None:
    status, condition = rig.status, rig.condition("MachineReady")
    assert (condition["status"], condition["reason"]) == ("Unknown", "MachineUnreadable")
    assert "machines.cluster.x-k8s.io" in condition["message"]
    assert rig.condition("Ready")["status"] == "Unknown"
    assert "ready" not in status
    for field in ("phase", "machineRef", "nodeRef", "providerID"):
        assert status[field] == before[field]


@pytest.mark.parametrize("code", [403, 500])
async def test_readiness_is_unknown_while_machines_cannot_be_watched(
    fivespot_cluster: EmbeddedCluster, code: int
) -> None:
    async with with_outage(fivespot_cluster, "machines") as (rig, outage):
        before, writes = rig.status, rig.watch("patch", "scheduledmachines/status")
        outage.code = code
        await asyncio.sleep(61)
        assert_unknown(rig, before)
        await asyncio.sleep(600)
        outage.code = 0
        await asyncio.sleep(60)
        assert rig.status["ready"] is True
        assert rig.condition("Ready")["status"] == "True"
        assert len(writes.sent) == 2


async def test_a_short_outage_of_the_watch_writes_nothing(fivespot_cluster: EmbeddedCluster) -> None:
    async with with_outage(fivespot_cluster, "machines") as (rig, outage):
        writes = rig.watch("patch", "scheduledmachines/status")
        outage.code = 500
        await asyncio.sleep(20)
        outage.code = 0
        await asyncio.sleep(100)
        assert not writes.sent


async def test_a_manager_that_cannot_list_machines_does_not_say_that_there_is_none(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster) as rig:
        before = rig.status
        await rig.running.kill()
        for verb in ("list", "watch"):
            rig.fail(Fail(500), verb, "machines")
        async with rig.manager():
            await asyncio.sleep(60)
            assert_unknown(rig, before)


@pytest.mark.contract("B1.14", "B2.2", "B6.2")
@pytest.mark.parametrize(
    ("spec", "unseen", "stays"),
    [
        ({"killSwitch": True}, {"labels": {"a": "b"}}, False),
        ({"enabled": False}, {"labels": {"a": "b"}}, False),
        ({"killSwitch": True}, {"annotations": {"cluster.x-k8s.io/paused": ""}}, False),
        ({"enabled": False}, {"annotations": {"cluster.x-k8s.io/paused": ""}}, True),
        ({"killSwitch": True}, {"ownerReferences": None}, True),
    ],
    ids=["killed", "disabled", "killed while paused", "paused", "disowned"],
)
async def test_a_machine_that_changed_unseen_is_taken_back_unless_it_is_paused_or_foreign(
    fivespot_cluster: EmbeddedCluster, spec: dict[str, bool], unseen: dict[str, object], stays: bool
) -> None:
    async with with_outage(fivespot_cluster, "machines") as (rig, outage):
        outage.code = 500
        await asyncio.sleep(10)
        await rig.client.patch(MACHINES, KEY, merge_patch({"metadata": unseen}))
        rig.edit(**spec)
        await asyncio.sleep(60)
        assert rig.is_up is stays


@pytest.mark.contract("B6.2")
async def test_nothing_is_deleted_while_a_pause_of_the_cluster_could_not_be_seen(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with with_outage(fivespot_cluster, "clusters") as (rig, outage):
        outage.code = 500
        await asyncio.sleep(61)
        rig.pause_cluster(on=True)
        rig.active(False)
        await asyncio.sleep(60)
        assert rig.is_up
        assert "Clusters cannot be read" in rig.status["message"]
        rig.pause_cluster(on=False)
        outage.code = 0
        await asyncio.sleep(60)
        assert not rig.is_up


@pytest.mark.parametrize("plural", ["", "manualschedules", "clusters", "machines"])
async def test_a_namespace_that_cannot_be_read_any_more_holds_up_no_other(
    fivespot_cluster: EmbeddedCluster, plural: str
) -> None:
    """With ``--namespaces``, a tenant may delete its RoleBinding, or the whole namespace."""
    outage = Outage()
    for verb in ("list", "watch"):
        fivespot_cluster.faults.add(Rule(OfManager(outage), verb=verb, resource=plural, namespace="other"))
    async with EmbeddedSystem(fivespot_cluster) as system:
        await fivespot_cluster.namespace("other")
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=True)
        await add_machine(system, "web", "derived", kind=SWITCHES.kind, gracefulShutdownTimeout="0s")
        derived = {"metadata": {"name": "derived"}, "spec": {"base": {"kind": SWITCHES.kind, "name": "web"}}}
        body = {"apiVersion": SWITCHES.api_version, "kind": SWITCHES.kind, **derived}
        await fivespot_cluster.client.create(SWITCHES, body, namespace="default")
        rig = in_memory(system)
        async with system.manager(controllers=ControllerSettings(namespaces=("default", "other"))):
            await asyncio.sleep(60)
            outage.code = 403
            await asyncio.sleep(120)
            assert rig.condition("Ready")["status"] == "True"
            for on in (False, True):
                rig.active(on)
                await asyncio.sleep(60)
                assert rig.is_up is on
