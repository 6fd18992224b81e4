"""B5.5: objects of ours whose ScheduledMachine is gone are found and deleted, and nothing else is."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from fivespot.api import names
from fivespot.controllers.scheduledmachine import Restrictions
from fivespot.controllers.scheduledmachine.act.orphans import OrphanSearch
from fivespot.controllers.scheduledmachine.timings import Timings
from fivespot.lending.cluster_api import CLUSTER_KIND, MACHINE_KIND
from fivespot.runtime import Key, KindAbsent, NotFoundError, Resource
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Fail, Rule
from support.fleet import add_machine
from support.rig import Rig, one_machine
from unit.controllers.scheduledmachine.act.scripted import BROKEN, Scripted
from unit.controllers.scheduledmachine.build import INFRASTRUCTURE, NAME, NOW, at
from unit.controllers.scheduledmachine.inputs import Cached, Read, obj, of
from unit.controllers.scheduledmachine.limits.leases import lease

pytestmark = pytest.mark.contract("B5.5")

GONE = "00000000-aaaa-bbbb-cccc-000000000000"
LONG = 900.0


async def leave(
    rig: Rig, resource: Resource, name: str = "late", spec: dict[str, Any] | None = None, **metadata: Any
) -> Key:
    """Create a child as a stale leader does after its ScheduledMachine was removed."""
    given: dict[str, Any] = {
        "name": name,
        "namespace": "default",
        "labels": {names.LABEL_MACHINE: name, names.LABEL_CLUSTER: "prod"},
        "annotations": {names.ANNOTATION_UID: GONE},
    }
    body = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {**given, **metadata}}
    await rig.client.create(resource, {**body, "spec": spec or {}})
    return Key("default", name)


def children(rig: Rig) -> tuple[Resource, Resource]:
    return rig.system.family.bootstrap, rig.system.family.machine


async def test_what_was_created_too_late_is_deleted_and_frees_its_name(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster) as rig:
        # The shipped role does not allow this request.
        rig.fail(Fail(403), "get", "scheduledmachines")
        keys = [(kind, await leave(rig, kind)) for kind in children(rig)]
        await add_machine(rig.system, "late", "web", kind="ManualSchedule")
        await asyncio.sleep(LONG)
        for kind, key in keys:
            found = rig.of(kind, key.name, key.namespace).find()
            assert found is not None, "the new machine has its own"
            assert found["metadata"]["annotations"][names.ANNOTATION_UID] != GONE
        assert rig.of(MACHINES, "late").find() is not None


@pytest.mark.contract("B9.6")
@pytest.mark.parametrize("name_is_wanted", [False, True])
async def test_an_orphan_that_its_provider_keeps_is_released(fivespot_cluster, name_is_wanted) -> None:
    async with one_machine(fivespot_cluster, on=name_is_wanted) as rig:
        _, infrastructure = children(rig)
        await leave(rig, infrastructure, spec={"unforgiving": True})
        if name_is_wanted:
            await add_machine(rig.system, "late", "web", kind="ManualSchedule")
        await asyncio.sleep(3 * LONG)
        if name_is_wanted:
            assert rig.named("late").get()["status"]["ready"]
        else:
            assert not any(rig.of(kind, "late").find() for kind in (infrastructure, MACHINES))


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B9.6", "B15.2")
@pytest.mark.parametrize(("hours_in_use", "released"), [(1, True), (25, False)])
async def test_a_release_waits_up_to_a_day_for_the_server_to_be_free(fivespot_cluster, hours_in_use, released) -> None:
    async with one_machine(fivespot_cluster) as rig:
        _, infrastructure = children(rig)
        await add_machine(rig.system, "other", "web", kind="ManualSchedule", hostID="rack-4")
        await asyncio.sleep(60)
        marks = {names.ANNOTATION_UID: GONE, names.ANNOTATION_SERVER: '{"hostID":"rack-4"}'}
        await leave(rig, infrastructure, spec={"unforgiving": True}, annotations=marks)
        await asyncio.sleep(hours_in_use * 3600)
        assert rig.of(infrastructure, "late").find() is not None
        rig.named("other").delete()
        await asyncio.sleep(LONG)
        assert (rig.of(infrastructure, "late").find() is None) == released


async def test_kinds_that_no_machine_names_any_more_are_searched_too(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        rig.delete()
        await asyncio.sleep(30)
        keys = [(kind, await leave(rig, kind)) for kind in children(rig)]
        await asyncio.sleep(100)
        assert all(rig.of(kind, key.name, key.namespace).find() for kind, key in keys), "they are young"
        await asyncio.sleep(LONG)
        assert not any(rig.of(kind, key.name, key.namespace).find() for kind, key in keys)


async def test_nothing_is_deleted_during_the_administrators_stop(fivespot_cluster: EmbeddedCluster) -> None:
    restrictions = Restrictions()
    async with one_machine(fivespot_cluster, on=False) as rig:
        await rig.running.kill()
        bootstrap, _ = children(rig)
        key = await leave(rig, bootstrap)
        async with rig.manager(holds=restrictions):
            restrictions.lease_observed(lease("audit"))
            await asyncio.sleep(LONG)
            assert rig.of(bootstrap, key.name).find() is not None
            restrictions.lease_observed(lease(None))
            await asyncio.sleep(30)
            assert rig.of(bootstrap, key.name).find() is None


async def test_what_may_still_be_wanted_is_left_alone(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        bootstrap, infrastructure = children(rig)
        group, kind = infrastructure.group, infrastructure.kind
        spec = {
            "clusterName": "prod",
            "bootstrap": {"dataSecretName": "given"},
            "infrastructureRef": {"apiGroup": group, "kind": kind, "name": "owned"},
        }
        machine = await leave(rig, MACHINES, "owned", spec, annotations={}, labels={names.LABEL_CLUSTER: "prod"})
        owner = await rig.client.get(MACHINES, machine)
        reference = {"apiVersion": MACHINES.api_version, "kind": "Machine", "name": "owned", "uid": owner.head.uid}
        kept = [
            (bootstrap, await leave(rig, bootstrap, "owned", ownerReferences=[reference])),
            (infrastructure, await leave(rig, infrastructure, "owned")),
            (infrastructure, await leave(rig, infrastructure, "foreign", annotations={})),
            (infrastructure, await leave(rig, infrastructure, "copied", labels={names.LABEL_MACHINE: "other"})),
            (
                infrastructure,
                await leave(
                    rig, infrastructure, "p", annotations={names.ANNOTATION_UID: GONE, names.ANNOTATION_PAUSED: ""}
                ),
            ),
        ]
        await asyncio.sleep(2 * LONG)
        assert all(rig.of(kind, key.name, key.namespace).find() for kind, key in kept)


async def test_nothing_is_deleted_while_its_cluster_is_paused(fivespot_cluster: EmbeddedCluster) -> None:
    """It may be on the way to another management cluster."""
    async with one_machine(fivespot_cluster, on=False) as rig:
        _, infrastructure = children(rig)
        key = await leave(rig, infrastructure)
        rig.pause_cluster(on=True)
        await asyncio.sleep(2 * LONG)
        assert rig.of(infrastructure, key.name, key.namespace).find() is not None
        rig.pause_cluster(on=False)
        await asyncio.sleep(LONG)
        assert rig.of(infrastructure, key.name, key.namespace).find() is None


@pytest.mark.parametrize("fault", [Fail(403), Fail(500), Fail(404, "text")], ids=["403", "500", "404"])
async def test_nothing_is_deleted_while_the_server_does_not_confirm_it(
    fivespot_cluster: EmbeddedCluster, fault: Fail
) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        _, infrastructure = children(rig)
        key = await leave(rig, infrastructure)
        fivespot_cluster.faults.add(Rule(fault, verb="list", resource="scheduledmachines"))
        await asyncio.sleep(2 * LONG)
        assert rig.of(infrastructure, key.name, key.namespace).find() is not None


async def test_nothing_is_deleted_while_it_is_unknown_whether_its_cluster_is_paused(
    fivespot_cluster: EmbeddedCluster,
) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        await rig.running.kill()
        _, infrastructure = children(rig)
        key = await leave(rig, infrastructure)
        rig.pause_cluster(on=True)
        rig.fail(Fail(403), "", "clusters")
        async with rig.system.manager():
            await asyncio.sleep(LONG)
        assert rig.of(infrastructure, key.name, key.namespace).find() is not None


async def test_a_dry_run_deletes_nothing(fivespot_cluster: EmbeddedCluster) -> None:
    from fivespot.runtime.manager import ControllerSettings  # noqa: PLC0415

    async with one_machine(fivespot_cluster, on=False) as rig:
        await rig.running.kill()
        _, infrastructure = children(rig)
        key = await leave(rig, infrastructure)
        async with rig.system.manager(controllers=ControllerSettings(dry_run=True, instance="dry")):
            await asyncio.sleep(LONG)
        with pytest.raises(NotFoundError):
            await rig.client.get(infrastructure, Key("default", "other"))
        assert rig.of(infrastructure, key.name, key.namespace).find() is not None


async def test_a_machine_whose_scheduled_machine_is_gone_is_deleted(fivespot_cluster: EmbeddedCluster) -> None:
    async with one_machine(fivespot_cluster, on=False) as rig:
        kind = rig.system.family.machine
        reference = {"apiGroup": kind.group, "kind": kind.kind, "name": "late"}
        spec = {"clusterName": "other", "bootstrap": {"dataSecretName": "given"}, "infrastructureRef": reference}
        # The garbage collector leaves alone an object whose owner is of a kind that it does not know.
        owner = {"apiVersion": "example.com/v1", "kind": "ScheduledMachine", "name": "late", "uid": GONE}
        await leave(rig, MACHINES, spec=spec, ownerReferences=[owner])
        deletions = rig.watch("delete", "machines")
        await asyncio.sleep(LONG)
        assert deletions.sent


# One search ----------------------------------------------------------------------------------------------------------


def orphan(*owners, **metadata):
    usual = {
        "labels": {names.LABEL_MACHINE: NAME, names.LABEL_CLUSTER: "prod"},
        "annotations": {names.ANNOTATION_UID: GONE},
        "creationTimestamp": at(seconds=Timings().orphan_age),
        "ownerReferences": [{"apiVersion": "v1", "kind": "Owner", "name": NAME, "uid": uid} for uid in owners],
    }
    return obj(metadata=usual | metadata)


async def keep(*_):
    """Release nothing."""


async def search(found=None, answers=(), owners=None, kinds=(), namespaces=None, dry_run=False, **caches):
    """Search with one infrastructure object that no cache has; return the number of deletions, and the client."""
    client, inputs = Scripted({"list StandInMachine": [found or orphan()], **dict(answers)}), Cached(**caches)
    inputs.read[INFRASTRUCTURE.group_kind].synced = False
    inputs.kinds.update(kinds)
    clock = SimpleNamespace(now=lambda: NOW)
    orphans = OrphanSearch(
        client, clock, inputs, owners or Read(), Timings(), namespaces, dry_run=dry_run, release=keep
    )
    return await orphans.remove(), client


@pytest.mark.parametrize(
    ("given", "removed"),
    [
        ({}, 1),
        ({"dry_run": True}, 0),
        ({"found": orphan(creationTimestamp=at(seconds=Timings().orphan_age - 1))}, 0),
        ({"found": orphan(deletionTimestamp=at())}, 0),
        ({"found": orphan("m-1")}, 0),
        ({"owners": Read(synced=False)}, 0),
        ({"owners": Read(objects=(obj(uid=GONE),))}, 0),
        ({"owners": Read(objects=(obj(metadata={"annotations": {names.ANNOTATION_PAUSED: ""}}),))}, 0),
        ({"owners": Read(objects=(obj(),)), "answers": {"list ScheduledMachine": [obj()]}}, 1),
        ({"answers": {"list ScheduledMachine": [obj(uid=GONE)]}}, 0),
        ({"answers": {"get Machine": obj()}}, 0),
        ({"cluster_cache": None}, 0),
        ({"cluster_cache": Read(synced=False)}, 0),
        ({"cluster_cache": Read(error_since=1.0)}, 0),
        ({"cluster_cache": None, "kinds": {CLUSTER_KIND: KindAbsent(), MACHINE_KIND: KindAbsent()}}, 1),
        ({"kinds": {MACHINE_KIND: of(MACHINES, served=())}}, 0),
        ({"kinds": {INFRASTRUCTURE.group_kind: of(INFRASTRUCTURE, served=())}}, 0),
        ({"kinds": {INFRASTRUCTURE.group_kind: of(INFRASTRUCTURE, namespaced=False)}}, 0),
        ({"kinds": {INFRASTRUCTURE.group_kind: of(INFRASTRUCTURE, established=False)}}, 0),
        ({"machine_cache": Read(objects=(orphan(GONE),))}, 2),
        ({"machine_cache": Read(objects=(orphan(), orphan(GONE, "other")))}, 1),
        ({"machine_cache": Read(objects=(orphan(GONE),)), "answers": {"list StandInMachine": BROKEN}}, 1),
    ],
)
async def test_an_object_is_deleted_only_if_every_condition_is_known_to_hold(given, removed):
    count, client = await search(**given)
    assert count == sum(request.startswith("delete") for request in client.sent) == removed


@pytest.mark.parametrize("namespace", [None, "team-a"])
async def test_a_search_lists_only_uncached_kinds_in_its_namespaces_and_reads_no_specs(namespace):
    _, client = await search(namespaces=namespace and (namespace,))
    lists = [request for request in client.sent if request.startswith("list")]
    assert lists == ["list StandInMachine", "list ScheduledMachine"]
    listed = client.last["list StandInMachine"]
    assert (listed.namespace, listed.metadata_only, client.last["get Machine"].metadata_only) == (namespace, True, True)
