"""Machines, sets and capacities in every state that a view has to tell apart, each in a namespace named after it.

The controllers bring them about in a quarter of an hour of virtual time. Then the managers stop, and the few statuses
that would need a workload cluster or a broken API server are written by hand.
"""

from __future__ import annotations

import asyncio
from datetime import timedelta

from fivespot.api import names, scheduledcapacity, scheduledmachineset
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.cli.setup.demo.pool import POOLS, build_pools, pool_definition
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.controllers import scheduledcapacity as capacities
from fivespot.controllers import scheduledmachineset as sets
from fivespot.runtime import Key, merge_patch
from fivespot.runtime.objects import rfc3339
from fivespot.testing.clusterapi import SIMULATED
from fivespot.testing.clusterapi.core import CLUSTERS
from harness.providers import provider_crd
from support.capacities import scaling
from support.fleet import SCHEDULED_MACHINES
from support.lab import hosts, template
from support.pools import TIDES

NAME = "it"
"""The name of the object in each namespace, and of its schedule."""
SCHEDULE = {"apiVersion": TIDES.api_version, "kind": TIDES.kind, "name": NAME}


class Situation:
    """An object with its schedule, and what happens to it once it has settled.

    :param active: the first verdict of the schedule; None if there is no schedule.
    :param then: changes, each a resource, a name and a patch; without a patch the object is deleted.
    :param finally_: changes to the object after its controller has stopped.
    """

    def __init__(self, resource, spec, active, then, finally_=()):
        self.resource, self.spec, self.active, self.then, self.finally_ = resource, spec, active, then, finally_


def machine_spec(script=None, **spec):
    found = template(**{"schedule": SCHEDULE, "gracefulShutdownTimeout": "0s", **spec})["spec"]
    found["infrastructureSpec"]["spec"] = script or {}
    return found


def machine(*then, active=True, finally_=(), **spec):
    return Situation(SCHEDULED_MACHINES, machine_spec(**spec), active, then, finally_)


def machine_set(*then, active=True, listed=None, **spec):
    whole = {"template": {"spec": machine_spec(**spec)}, "hosts": listed or hosts("ab")}
    return Situation(sets.SETS, whole, active, then)


def capacity(*then, active=True, target=NAME, **spec):
    whole = scaling(target=target, of=POOLS, schedule=SCHEDULE, **spec)["spec"]
    return Situation(SCHEDULED_CAPACITIES, whole, active, then)


def edit(name=NAME, **change):
    return SCHEDULED_MACHINES, name, change


def annotate(key, value, name=NAME):
    return edit(name, metadata={"annotations": {key: value}})


def condition(type_, status, reason):
    return {"type": type_, "status": status, "reason": reason, "message": f"{reason}, as the test says"}


OPEN, CLOSE = ((TIDES, NAME, {"status": {"active": active}}) for active in (True, False))
FAIL = TIDES, NAME, {"status": {"conditions": [condition("Ready", "False", "GaugeOffline")]}}
HOLD = annotate(names.ANNOTATION_PAUSED, '{"by":"ann"}')
RECLAIM = annotate(ANNOTATION_RECLAIM, '{"by":"ann","until":"2099-01-01T00:00:00Z"}')
SLOW_START, SLOW_END = {"createAfterSeconds": 9000}, {"deleteAfterSeconds": 9000}
NO_SUCH_KIND = {"apiVersion": SIMULATED.bootstrap.api_version, "kind": "NotInstalled", "spec": {}}
REACHABLE = condition("ChildClusterReachable", "True", "Reachable")

SITUATIONS = {
    "up": machine(),
    "down": machine(active=False),
    "returned": machine(CLOSE),
    "starting": machine(script=SLOW_START),
    "grace": machine(CLOSE, gracefulShutdownTimeout="1h"),
    "draining": machine(CLOSE, script={"deleteAfterSeconds": 500}, gracefulShutdownTimeout="10m"),
    "disabled": machine(edit(spec={"enabled": False})),
    "killed": machine(edit(spec={"killSwitch": True})),
    "reclaimed": machine(RECLAIM),
    "reclaimed-in-grace": machine(RECLAIM, gracefulShutdownTimeout="1h"),
    "being-deleted": machine(edit(), script=SLOW_END, nodeDrainTimeout="1h"),
    "held-up": machine(HOLD),
    "held-down": machine(HOLD, OPEN, active=False),
    "held-past-close": machine(HOLD, CLOSE),
    "cluster-paused": machine((CLUSTERS, "prod", {"spec": {"paused": True}})),
    "late-start": machine(script=SLOW_START, readyTimeout="5m"),
    "node-lost": machine((SIMULATED.machine, NAME, {"spec": {"node": {"ready": False}}})),
    "not-back": machine(CLOSE, script=SLOW_END, nodeDrainTimeout="1m"),
    "teardown-fails": machine(CLOSE, script={"delete": "Fail"}, nodeDrainTimeout="1m"),
    "provisioning-fails": machine(script={"create": "Fail"}),
    "kind-missing": machine(bootstrapSpec=NO_SUCH_KIND),
    "kind-missing-by-day": machine(active=False, bootstrapSpec=NO_SUCH_KIND),
    "cluster-missing": machine(clusterName="typo"),
    "unknown-field": machine(finally_=[condition("Launchable", "False", "UnknownFields")]),
    "schedule-missing": machine(active=None),
    "schedule-fails": machine(FAIL),
    "schedule-fails-held": machine(HOLD, FAIL),
    "schedule-unreadable": machine(
        finally_=[condition(type_, "Unknown", "ProviderUnreadable") for type_ in ("Ready", "SpotScheduleResolved")]
    ),
    "machines-unreadable": machine(
        finally_=[{"status": {"ready": None, "state": "unknown"}}]
        + [condition(type_, "Unknown", "MachineUnreadable") for type_ in ("Ready", "MachineReady")]
    ),
    "at-risk": machine(finally_=[condition("Late", "False", "HandbackAtRisk")]),
    "not-armed": machine(finally_=[REACHABLE, condition("ReclaimArmed", "False", "AgentStopped")]),
    "workload-unreachable": machine(finally_=[condition("ChildClusterReachable", "False", "Unreachable")]),
    "node-returned": machine(
        CLOSE,
        finally_=[
            {"status": {"lastNode": NAME, "state": "draining"}},
            REACHABLE,
            condition("NodeReturned", "True", "KubeletRunning"),
            condition("Late", "True", "HandbackOverdue"),
        ],
    ),
    "edit-unseen": machine(finally_=[{"spec": {"priority": 7}}]),
    "set-up": machine_set(),
    "set-down": machine_set(active=False),
    "set-grace": machine_set(CLOSE, gracefulShutdownTimeout="1h"),
    "set-held": machine_set(annotate(names.ANNOTATION_PAUSED, "", "a")),
    "set-not-back": machine_set(CLOSE, script=SLOW_END, nodeDrainTimeout="1m"),
    "set-host-fails": machine_set(listed=[{"name": "a"}, {"name": "b", "infrastructure": {"create": "Fail"}}]),
    "set-cluster-missing": machine_set(active=False, clusterName="typo"),
    "set-schedule-missing": machine_set(active=None),
    "set-schedule-fails": machine_set(FAIL),
    "capacity-up": capacity(),
    "capacity-down": capacity(CLOSE),
    "capacity-target-missing": capacity(target="typo"),
    "capacity-schedule-missing": capacity(active=None),
}


async def bring_about(system):
    """Play all situations on a system that runs no manager."""
    cluster, client = system.cluster, system.cluster.client

    async def create(resource, namespace, spec):
        metadata = {"name": NAME, "namespace": namespace}
        body = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, "spec": spec}
        await client.create(resource, body)

    async def change(namespace, resource, name, patch):
        key = Key(namespace, name)
        if patch:
            await client.patch(resource, key, merge_patch(patch), subresource="status" if "status" in patch else "")
        else:
            await client.delete(resource, key, uid=(await client.get(resource, key)).head.uid)

    async def with_condition(namespace, new):
        status = (await client.get(SCHEDULED_MACHINES, Key(namespace, NAME))).decode()["status"]
        since = rfc3339(cluster.clock.now() - timedelta(minutes=1))
        others = [each for each in status["conditions"] if each["type"] != new["type"]]
        return {"status": {"conditions": [*others, {**new, "lastTransitionTime": since}]}}

    kinds = scheduledmachineset.definition(), scheduledcapacity.definition(), pool_definition()
    await cluster.install(*kinds, provider_crd(TIDES.kind))
    for namespace, situation in SITUATIONS.items():
        await cluster.namespace(namespace)
        if situation.resource == SCHEDULED_CAPACITIES:
            await create(POOLS, namespace, {"replicas": 0})
        if situation.active is not None:
            await create(TIDES, namespace, {})
            await change(namespace, *(OPEN if situation.active else CLOSE))
    await asyncio.gather(*map(system.add_cluster, SITUATIONS))
    async with system.manager(), cluster.manager(sets.build, capacities.build, build_pools, name="fleet"):
        for namespace, situation in SITUATIONS.items():
            await create(situation.resource, namespace, situation.spec)
        await asyncio.sleep(120)
        for step in range(2):
            for namespace, situation in SITUATIONS.items():
                if situation.then[step:]:
                    await change(namespace, *situation.then[step])
            await asyncio.sleep(5)
        await asyncio.sleep(780)
    for namespace, situation in SITUATIONS.items():
        for last in situation.finally_:
            patch = await with_condition(namespace, last) if "type" in last else last
            await change(namespace, SCHEDULED_MACHINES, NAME, patch)
    await asyncio.sleep(70)
