"""The job of ``./dev bench peers`` on fivespot.runtime; ``job.py`` describes it.

Arguments: workers, number of Servers.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from functools import partial

from msgspec import Struct, field

from fivespot.runtime import (
    DONE,
    AlreadyExistsError,
    Change,
    Controller,
    Key,
    ManagerContext,
    Object,
    Resource,
    Result,
    owner_reference,
    run,
)

SCHEDULES, SERVERS, *CHILDREN = (
    Resource("peers.example.com", "v1", f"{kind.lower()}s", kind)
    for kind in ("Schedule", "Server", "Bootstrap", "Host", "Machine")
)
BY_SCHEDULE = "schedule"


class ScheduleStatus(Struct):
    active: bool = False


class Schedule(Struct):
    status: ScheduleStatus = field(default_factory=ScheduleStatus)


class ServerSpec(Struct):
    schedule: str
    template: dict[str, str]


class ServerStatus(Struct):
    on: bool = False
    children: dict[str, str] = field(default_factory=dict)
    """Child kind -> uid."""


class Server(Struct):
    spec: ServerSpec
    status: ServerStatus = field(default_factory=ServerStatus)


class FirstPass:
    """Prints a line once every Server has been reconciled."""

    def __init__(self, expected: int) -> None:
        self._expected = expected
        self._seen: set[str] | None = set()

    def note(self, server: Object) -> None:
        if self._seen is not None:
            self._seen.add(server.head.uid)
            if len(self._seen) == self._expected:
                self._seen = None
                print("reconciled", flush=True)


class ServerReconciler:
    def __init__(self, context: ManagerContext, first_pass: FirstPass) -> None:
        self.client = context.client
        self.first_pass = first_pass
        self.schedules = context.cache.informer(SCHEDULES)
        self.servers = context.cache.informer(SERVERS)
        self.servers.add_index(BY_SCHEDULE, schedule_of)

    def servers_of(self, change: Change) -> Iterable[Key]:
        return self.servers.keys_by_index(BY_SCHEDULE, str(change.key))

    async def reconcile(self, key: Key) -> Result:
        if (stored := self.servers.get(key)) is None:
            return DONE
        server = stored.read(Server)
        if (schedule := self.schedules.get(Key(key.namespace, server.spec.schedule))) is None:
            return DONE
        active = schedule.read(Schedule).status.active
        if active and not server.status.on:
            children = {kind.kind: await self.create(kind, stored, server.spec) for kind in CHILDREN}
            await self.client.patch_status(SERVERS, stored, {"on": True, "children": children})
        elif server.status.on and not active:
            for kind in CHILDREN:
                await self.client.delete(kind, key, uid=server.status.children[kind.kind])
            await self.client.patch_status(SERVERS, stored, {"on": False, "children": None})
        self.first_pass.note(stored)
        return DONE

    async def create(self, kind: Resource, owner: Object, spec: ServerSpec) -> str:
        """Create a child unless it exists, and return its uid."""
        metadata = {"name": owner.key.name, "ownerReferences": [owner_reference(SERVERS, owner)]}
        body = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata, "spec": spec.template}
        try:
            child = await self.client.create(kind, body, namespace=owner.key.namespace)
        except AlreadyExistsError:
            child = await self.client.get(kind, owner.key)
        return child.head.uid


def schedule_of(change: Change) -> Iterable[str]:
    return [str(Key(change.key.namespace, change.object.read(Server).spec.schedule))]


def build(workers: int, expected: int, context: ManagerContext) -> Controller:
    reconciler = ServerReconciler(context, FirstPass(expected))
    controller = context.controller("server", reconciler, workers=workers)
    controller.watches(reconciler.servers)
    controller.watches(reconciler.schedules, reconciler.servers_of)
    return controller


if __name__ == "__main__":
    run(lambda manager: manager.add(partial(build, int(sys.argv[1]), int(sys.argv[2]))), name="peer")
