"""What a declared controller's function may do in one run."""

from __future__ import annotations

import builtins
import hashlib
from collections.abc import Iterable, Mapping
from typing import Any, Final, Literal

from fivespot.runtime.cache import Informer
from fivespot.runtime.errors import AlreadyExistsError
from fivespot.runtime.manager import ManagerContext
from fivespot.runtime.objects import Change, Key, Object, Resource, owner_reference
from fivespot.runtime.objects.models import Body, encode_json, fields_of, with_metadata
from fivespot.runtime.telemetry import ObjectRef

from .inputs import Inputs

__all__ = ["ReconcileContext", "Shared"]

_BY_CONTROLLER: Final = "controller uid"


class Shared:
    """What all runs of one controller have in common."""

    def __init__(
        self, manager: ManagerContext, resource: Resource, owns: Iterable[Resource], reads: Iterable[Resource]
    ) -> None:
        self.manager = manager
        self.resource = resource
        self.inputs = Inputs()
        self.owned = {each: manager.cache.informer(each) for each in owns}
        self.readable = {each: manager.cache.informer(each) for each in reads if each not in self.owned} | self.owned
        for informer in self.owned.values():
            informer.add_index(_BY_CONTROLLER, _controller_uid)


def _controller_uid(change: Change) -> Iterable[str]:
    owner = change.head.controller
    return () if owner is None else (owner.uid,)


class ReconcileContext:
    """One run for one object. Reads come from caches, and a change of what was read runs the object again.

    :ivar object: the object as it is stored.
    :ivar key: its namespace and name.
    :ivar client: for everything else.
    :ivar now: the instant at which the run began, in UTC.
    :ivar requeue_after: set it to have the object run again after so many seconds.
    """

    def __init__(self, shared: Shared, obj: Object) -> None:
        self.object = obj
        self.key = obj.key
        self.client = shared.manager.client
        self.now = shared.manager.clock.now()
        self.requeue_after: float | None = None
        self._shared = shared
        self._memory = shared.inputs.records.of(obj)
        shared.inputs.forget(self.key, self._memory)
        # Only what this run applies is remembered, so that children of the past take no memory.
        self._applied, self._memory.applied = self._memory.applied, {}

    def get(self, resource: Resource, key: Key) -> Object | None:
        """Return an object of a kind in ``reads`` or ``owns``; None if it is not known."""
        informer = self._informer(resource, self._shared.readable, "reads")
        key = key if resource.namespaced else Key("", key.name)
        self._shared.inputs.note(self.key, self._memory, (resource, "key", *key))
        return informer.get(key)

    def list(
        self, resource: Resource, namespace: str = "", *, labels: Mapping[str, str] | None = None
    ) -> builtins.list[Object]:
        """Return the objects of a kind in ``reads`` or ``owns`` that have these labels, in one namespace or in all."""
        informer = self._informer(resource, self._shared.readable, "reads")
        namespace = namespace if resource.namespaced else ""
        wanted = (labels or {}).items()
        read = ("label", *min(wanted)) if wanted else ("all", namespace, "")
        self._shared.inputs.note(self.key, self._memory, (resource, *read))
        return [obj for obj in informer.list(namespace) if wanted <= obj.head.labels.items()]

    def owned(self, resource: Resource) -> builtins.list[Object]:
        """Return the objects of a kind in ``owns`` that this object controls."""
        found = self._informer(resource, self._shared.owned, "owns").by_index(_BY_CONTROLLER, self.object.head.uid)
        # Anybody can write an owner reference, but Kubernetes honours none from another namespace.
        return [obj for obj in found if self.key.namespace in {"", obj.head.namespace}]

    async def create(self, resource: Resource, body: Body) -> Object:
        """Create an object that this one controls. Name and namespace are this object's unless the body has its own."""
        return await self.client.create(resource, self._child(resource, body)[1])

    async def apply(self, resource: Resource, body: Body) -> Object:
        """As :meth:`create`, by server-side apply, for a kind in ``owns``. Nothing is sent while nothing has changed.

        :raises AlreadyExistsError: an object that this one does not control has the name; it is not taken over.
        """
        key, child = self._child(resource, body)
        present = self._informer(resource, self._shared.owned, "owns").get(key)
        if present is not None and getattr(present.head.controller, "uid", "") != self.object.head.uid:
            self.get(resource, key)  # its removal is the reason to try again
            why = f"it exists and does not belong to {self._shared.resource.kind} {self.key}; delete or rename one"
            raise AlreadyExistsError(409, "AlreadyExists", why, request=f"apply {resource.qualified} {key}")
        digest = hashlib.blake2b(encode_json(child), digest_size=16).digest()
        if present is None or self._applied.get((resource, key)) != (digest, present.head.version):
            present = await self.client.apply(resource, key, child, force=True)
        self._memory.applied[resource, key] = (digest, present.head.version)
        return present

    def event(self, reason: str, message: str, *, type: Literal["Normal", "Warning"] = "Normal") -> None:
        """Record an event about this object."""
        about = ObjectRef.of(self._shared.resource, self.object)
        self._shared.manager.events.event(about, type=type, reason=reason, message=message)

    def _informer(self, resource: Resource, declared: Mapping[Resource, Informer], parameter: str) -> Informer:
        informer = declared.get(resource)
        if informer is None:
            raise ValueError(f"{resource} is not watched; add it to {parameter} of controller_for")
        return informer

    def _child(self, resource: Resource, body: Body) -> tuple[Key, dict[str, Any]]:
        fields = with_metadata(fields_of(body))
        metadata = fields["metadata"]
        if "generateName" not in metadata:
            metadata.setdefault("name", self.key.name)
        namespace = metadata.setdefault("namespace", self.key.namespace) if resource.namespaced else ""
        if resource.namespaced and not namespace:
            raise ValueError(f"the {resource.kind} of {self.key} has no namespace; give it a metadata.namespace")
        if self.key.namespace not in {"", namespace}:
            raise ValueError(f"{self.key} cannot own a {resource.kind} outside its namespace; use a finalizer")
        owner = owner_reference(self._shared.resource, self.object)
        others = [each for each in metadata.get("ownerReferences", ()) if fields_of(each).get("uid") != owner["uid"]]
        metadata["ownerReferences"] = [*others, owner]
        return Key(namespace, metadata.get("name", "")), fields
