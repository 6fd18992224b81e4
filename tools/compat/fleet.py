"""A set and a capacity as a release stores them in the middle of a lending, and what that release does with them next.

``record`` runs on the code of the release, so it uses only what every release since 0.3.0 has.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import yaml

from fivespot.cli.demo.pool import POOLS, build_pools, pool_definition
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, Emergency, Reclaim
from fivespot.controllers import scheduledcapacity, scheduledmachineset
from fivespot.runtime import Key, Resource, merge_patch
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi import SIMULATED
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual

from . import REPOSITORY, Json
from .stored import GROUP, NAMESPACE, SCHEDULED_MACHINES, machine_on, read_stored, resource_of, restored

_MIDNIGHT: Final = datetime(2026, 1, 5, tzinfo=UTC)
_WINDOWS: Final = (("00:10", "00:40"), ("01:00", "03:00"), ("03:30", "04:00"))
_STORED_AT: Final = "01:30"
_OBSERVED_AT: Final = ("01:35", "02:10", "02:40", "02:59", "03:40", "04:10")
_CHILDREN: Final = (MACHINES, SIMULATED.bootstrap, SIMULATED.machine)
_SETS: Final = Resource("5spot.finos.org", "v1alpha1", "scheduledmachinesets", "ScheduledMachineSet")
_CAPACITIES: Final = Resource("5spot.finos.org", "v1alpha1", "scheduledcapacities", "ScheduledCapacity")


def record(checkout: Path) -> Json:
    """Return the objects by name, and under ``later`` their states at several times of the day."""
    return run_virtual(_record(checkout))


async def take_over(objects: list[Json]) -> Json:
    """Give recorded objects to today's controllers, and return their states at the same times."""
    async with _system(REPOSITORY, _STORED_AT) as system:
        client, uids = system.cluster.client, dict[str, str]()
        for body in objects:
            new = restored(body, uids)
            # Their Cluster is another, and so are the Nodes that the simulated Cluster API now gives them.
            new["spec"].pop("providerID", None)
            owners = [each for each in new["metadata"].get("ownerReferences", ()) if each["uid"] in uids.values()]
            new["metadata"]["ownerReferences"] = owners
            uids[body["metadata"]["uid"]] = (await client.create(_resource(new), new)).head.uid
        for body in (each for each in objects if _resource(each) not in _CHILDREN):
            stored = await client.get(_resource(body), Key(NAMESPACE, body["metadata"]["name"]))
            await client.patch_status(_resource(body), stored, restored(body, uids)["status"])
        await asyncio.sleep(10)
        running = await _machines(system)
        async with system.manager(), _fleet_manager(system):
            return await _observe(system, running)


async def _record(checkout: Path) -> Json:
    stops = _stops()
    bodies = _bodies(["lent", *stops])
    async with _system(checkout, "00:00") as system, system.manager(), _fleet_manager(system):
        client = system.cluster.client
        for body in bodies:
            await client.create(_resource(body), body)
        await _sleep_until(system, "01:10")
        for host, change in stops.items():
            await client.patch(SCHEDULED_MACHINES, Key(NAMESPACE, host), merge_patch(change))
        await _sleep_until(system, _STORED_AT)
        objects = await read_stored(system, *map(_resource, bodies), SCHEDULED_MACHINES, *_CHILDREN)
        return objects | {"later": await _observe(system, await _machines(system))}


def _stops() -> Json:
    """Return a merge patch for each host that does not simply follow the schedule, as the release encodes it."""
    annotations = {
        "held": {"cluster.x-k8s.io/paused": ""},
        "reclaimed": {ANNOTATION_RECLAIM: Reclaim("owner", _at("02:00"), "an experiment").encode()},
        "reclaimed-forever": {ANNOTATION_RECLAIM: Reclaim("owner", now=True).encode()},
        "emergency": {ANNOTATION_EMERGENCY: Emergency(since=_at("01:10"), reason="a game").encode()},
    }
    if hasattr(Reclaim, "start"):
        booking = Reclaim("owner", _at("03:15"), start=_at("02:30"), name="r-1")
        annotations["booked"] = {booking.key: booking.encode()}
    annotated = {host: {"metadata": {"annotations": each}} for host, each in annotations.items()}
    return {**annotated, "killed": {"spec": {"killSwitch": True}}}


def _bodies(hosts: list[str]) -> list[Json]:
    def body(api_version: str, kind: str, **spec: object) -> Json:
        metadata = {"name": "lab", "namespace": NAMESPACE}
        return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}

    windows = [{"days": ["mon-sun"], "start": start, "end": end} for start, end in _WINDOWS]
    schedule = body(f"{GROUP}/v1alpha1", "TimeBasedSpotSchedule", windows=windows)
    member = machine_on(schedule, SIMULATED.bootstrap, SIMULATED.machine)["spec"] | {"handback": {"deadline": "0s"}}
    target = {"apiVersion": POOLS.api_version, "kind": POOLS.kind, "name": "lab"}
    capacity = {"schedule": member["schedule"], "scaleTargetRef": target, "capacity": {"activeValue": 3}}
    return [
        schedule,
        body(POOLS.api_version, POOLS.kind, replicas=0),
        body(_CAPACITIES.api_version, _CAPACITIES.kind, **capacity),
        body(_SETS.api_version, _SETS.kind, template={"spec": member}, hosts=[{"name": name} for name in hosts]),
    ]


async def _observe(system: EmbeddedSystem, running: dict[str, str]) -> Json:
    """Return what a user would see at each time; ``running`` has the Machines of the beginning."""
    course = {}
    for time in _OBSERVED_AT:
        await _sleep_until(system, time)
        objects = await read_stored(system, SCHEDULED_MACHINES, _SETS, _CAPACITIES, POOLS)
        machines = {
            name: "kept" if uid == running.get(name) else "new" for name, uid in (await _machines(system)).items()
        }
        course[time] = {"machines": machines} | {name: _state(body["status"]) for name, body in objects.items()}
    return course


def _state(status: Json) -> Json:
    # The columns of activations, late starts, hand-backs and late hand-backs.
    counts = status.get("history", {}).get("months", "").split()[2:6]
    return {"counts": counts} | {field: status[field] for field in ("phase", "ready", "replicas") if field in status}


@asynccontextmanager
async def _system(checkout: Path, time: str) -> AsyncIterator[EmbeddedSystem]:
    files = (checkout / "manifests" / "crds" / f"{kind.plural}.yaml" for kind in (_SETS, _CAPACITIES))
    # With the same seed, a second cluster would give out the uids of the first.
    seed = int(_at(time).timestamp())
    async with EmbeddedCluster(start=_at(time), seed=seed) as cluster, EmbeddedSystem(cluster) as system:
        await cluster.install(pool_definition(), *(yaml.safe_load(file.read_text()) for file in files))
        await cluster.namespace(NAMESPACE)
        await system.add_cluster(NAMESPACE)
        yield system


def _fleet_manager(system: EmbeddedSystem) -> AbstractAsyncContextManager[object]:
    return system.cluster.manager(scheduledmachineset.build, scheduledcapacity.build, build_pools, name="5spot-fleet")


async def _machines(system: EmbeddedSystem) -> dict[str, str]:
    return {each.head.name: each.head.uid for each in await system.cluster.client.list(MACHINES)}


async def _sleep_until(system: EmbeddedSystem, time: str) -> None:
    await asyncio.sleep((_at(time) - system.cluster.clock.now()).total_seconds())


def _at(time: str) -> datetime:
    hours, minutes = map(int, time.split(":"))
    return _MIDNIGHT + timedelta(hours=hours, minutes=minutes)


def _resource(body: Json) -> Resource:
    return _CAPACITIES if body["kind"] == _CAPACITIES.kind else resource_of(body)
