"""What Velero and ``clusterctl move`` do to a namespace: each object comes back with a new uid and without status."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager, suppress

from fivespot.controllers.scheduledmachineset import SETS
from fivespot.runtime import AlreadyExistsError, Key, NotFoundError, merge_patch
from fivespot.testing.clusterapi.core import MACHINES
from support.fleet import SCHEDULED_MACHINES

from .life_objects import FAMILY, KINDS

__all__ = ["Backup"]

_CHILDREN = (MACHINES, FAMILY.bootstrap, FAMILY.machine)
_RESOURCES = {each.kind: each for each in (SETS, SCHEDULED_MACHINES, *_CHILDREN, *KINDS.values())}
_KEPT = ("name", "namespace", "labels", "annotations", "finalizers")


class Backup:
    """A copy of the sets, their members, the members' three objects, and the schedules."""

    def __init__(self, cluster, notes):
        self._client, self._store, self._notes = cluster.client, cluster.server.cluster.store, notes
        self._entries = [
            (resource, entry)
            for resource in _RESOURCES.values()
            for entry in self._store.collection(resource.group, resource.plural).entries.values()
        ]
        self._objects = [
            entry.decode() | {"apiVersion": each.api_version, "kind": each.kind} for each, entry in self._entries
        ]

    def at_rest(self):
        """Whether nothing is half made or being deleted. Neither tool carries that over."""
        of = {each.kind: [obj for obj in self._objects if obj["kind"] == each.kind] for each in _CHILDREN}
        whole = len({len(found) for found in of.values()}) == 1
        provisioned = all("nodeRef" in machine.get("status", {}) for machine in of[MACHINES.kind])
        return whole and provisioned and not any("deletionTimestamp" in obj["metadata"] for obj in self._objects)

    def take_away(self):
        """Remove everything, without finalizers: the servers do not notice."""
        with self._carrying():
            for resource, entry in self._entries:
                self._store.remove(resource.group, resource.plural, entry.key)

    def leave_out(self, body):
        self._objects = [obj for obj in self._objects if _identity(obj) != _identity(body)]

    def keep_machines_of(self, members):
        """Leave out all but the three objects of these members, and return the names of those that had them."""
        kinds = {each.kind for each in _CHILDREN}
        self._objects = [obj for obj in self._objects if obj["kind"] in kinds and obj["metadata"]["name"] in members]
        return sorted({obj["metadata"]["name"] for obj in self._objects})

    async def bring(self, random, *, linked):
        """Create the copies in a random order, with pauses.

        :param linked: as clusterctl, which brings owners first, links their dependents, and overwrites what it finds.
            Otherwise as Velero, which drops owner references and leaves what it finds.
        """
        waiting, uids = random.sample(self._objects, len(self._objects)), {}

        def awaits(obj, other):
            owners = obj["metadata"].get("ownerReferences", ()) if linked else ()
            return other["metadata"]["uid"] in (each["uid"] for each in owners)

        while waiting:
            obj = next(obj for obj in waiting if not any(awaits(obj, other) for other in waiting))
            waiting.remove(obj)
            await asyncio.sleep(random.choice((0.05, 0.05, 0.5, 8)))
            metadata = {key: value for key, value in obj["metadata"].items() if key in _KEPT}
            if linked:
                owners = obj["metadata"].get("ownerReferences", ())
                metadata["ownerReferences"] = [each | {"uid": uids.get(each["uid"], each["uid"])} for each in owners]
            body = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": metadata, "spec": obj["spec"]}
            uids[obj["metadata"]["uid"]] = await self._create(body, overwrite=linked)

    async def _create(self, body, *, overwrite):
        resource, key = _RESOURCES[body["kind"]], Key("default", body["metadata"]["name"])
        with suppress(AlreadyExistsError), self._carrying():
            return (await self._client.create(resource, body)).head.uid
        with suppress(NotFoundError):
            return (await self._client.patch(resource, key, merge_patch(body if overwrite else {}))).head.uid

    @contextmanager
    def _carrying(self):
        self._notes.carrying = True
        try:
            yield
        finally:
            self._notes.carrying = False


def _identity(obj):
    return obj["kind"], obj["metadata"]["name"]
