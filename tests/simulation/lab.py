"""The set ``default/lab`` on the whole system in memory, with a witness of what happens to its hosts."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from functools import partial

from fivespot.api import names, scheduledmachineset
from fivespot.controllers.scheduledmachine import MachineSettings
from fivespot.controllers.scheduledmachineset import SETS, build
from fivespot.runtime import Key, Resource, find_condition, merge_patch
from fivespot.testing.clusterapi import SIMULATED
from fivespot.testing.system import EmbeddedSystem

from .checker import Checker
from .fleet import SCHEDULED_MACHINES, SWITCHES, add_switch, turn
from .managers import Managers

KEY = Key("default", "lab")
GRACE = 60


def template(**spec):
    embedded = {"bootstrapSpec": SIMULATED.bootstrap, "infrastructureSpec": SIMULATED.machine}
    body = {field: {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {}} for field, kind in embedded.items()}
    body["infrastructureSpec"]["spec"] = {"createAfterSeconds": 30}
    schedule = {"apiVersion": SWITCHES.api_version, "kind": SWITCHES.kind, "name": "nights"}
    return {
        "spec": {"clusterName": "prod", "schedule": schedule, "gracefulShutdownTimeout": f"{GRACE}s", **body, **spec}
    }


def hosts(letters):
    return [{"name": letter} for letter in letters]


def manifest(listed, namespace="default", name="lab", **spec):
    return {
        "apiVersion": SETS.api_version,
        "kind": SETS.kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"template": template(), "hosts": listed, **spec},
    }


class Lab:
    """:ivar created: the names of Machines in the order of their creation.
    :ivar deleted: the time at which the deletion of each Machine began, by name.
    :ivar most_starting: the most Machines that were waiting for their first ready node, those in ``failing`` apart.
    :ivar cut_short: members that were deleted while they had a Machine.
    """

    def __init__(self, system):
        self.system, self.cluster, self.client = system, system.cluster, system.cluster.client
        self.checker, self.managers = Checker(system), Managers()
        self.created, self.deleted, self.cut_short, self.spec_writes = [], {}, [], []
        self.machines, self.failing, self.most_starting, self._starting = {}, set(), 0, set()
        self.cluster.server.cluster.store.listen(self._changed)

    def _changed(self, _group, plural, event):
        name, body = event.new.name, event.new.decode() if plural.endswith("machines") else {}
        going = event.deleted or "deletionTimestamp" in body.get("metadata", {})
        if plural == "scheduledmachines":
            if going and name in self.machines:
                self.cut_short.append(name)
            if event.old is None or event.old.decode()["spec"] != body["spec"]:
                self.spec_writes.append(name)
        if plural != "machines":
            return
        self.machines[name] = event.new.uid
        if event.old is None:
            self.created.append(name)
            self._starting.add(name)
            self.most_starting = max(self.most_starting, len(self._starting - self.failing))
        if going or (find_condition(body.get("status", {}).get("conditions"), "Ready") or {}).get("status") == "True":
            self._starting.discard(name)
        if going:
            self.deleted.setdefault(name, self.cluster.elapsed)
        if event.deleted:
            del self.machines[name]

    async def create(self, listed, *, wait=120, **spec):
        await self.client.create(SETS, manifest(listed, **spec))
        await asyncio.sleep(wait)

    async def edit(self, *, wait=10, **spec):
        await self.client.patch(SETS, KEY, merge_patch({"spec": spec}))
        await asyncio.sleep(wait)

    async def delete(self, **options):
        await self.client.delete(SETS, KEY, uid=(await self.client.get(SETS, KEY)).head.uid, **options)

    async def turn(self, *, on, wait=300):
        await turn(self.system, "nights", on=on)
        await asyncio.sleep(wait)

    async def change(self, host, *, annotations=None, labels=None, **spec):
        change = {"metadata": {"annotations": annotations or {}, "labels": labels or {}}, "spec": spec}
        await self.client.patch(SCHEDULED_MACHINES, Key("default", host), merge_patch(change))

    async def warnings(self, reason):
        """The message of each time that a Warning was sent."""
        events = [each.decode() for each in await self.client.list(Resource("events.k8s.io", "v1", "events", "Event"))]
        found = (each for each in events if (each["type"], each["reason"]) == ("Warning", reason))
        return [each["note"] for each in found for _ in range(each.get("series", {}).get("count", 1))]

    @property
    def members(self):
        return {each["metadata"]["name"]: each for each in self.checker.objects(SCHEDULED_MACHINES)}

    @property
    def status(self):
        return self.checker.objects(SETS)[0]["status"]

    @property
    def trouble(self):
        return {note["name"]: note["reason"] for note in self.status.get("trouble", ())}

    def condition(self, type_):
        return (find_condition(self.status["conditions"], type_) or {}).get("status")

    def set_of(self, host):
        return self.members[host]["metadata"].get("labels", {}).get(names.LABEL_SET)


@asynccontextmanager
async def running_lab(cluster, *, on=True, holds=None, **settings):
    """The system with a switch ``nights``, the machines' manager, and the sets' manager, ``fleet``."""
    async with EmbeddedSystem(cluster) as system:
        await cluster.install(scheduledmachineset.definition())
        lab = Lab(system)
        await system.add_cluster("default")
        await add_switch(system, "nights", enabled=on)
        machines = MachineSettings(**settings)
        sets = partial(build, restrictions=holds, ready_timeout=machines.ready_timeout)
        await lab.managers.add("5spot-controller", partial(system.manager, machine_settings=machines))
        await lab.managers.add("fleet", partial(cluster.manager, sets, name="fleet"))
        try:
            yield lab
        finally:
            await lab.managers.stop_all()
        assert lab.checker.violations == []
