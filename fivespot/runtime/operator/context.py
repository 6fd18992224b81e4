"""What a declared controller's function may do in one run."""

from __future__ import annotations

import builtins
import hashlib
from collections.abc import Mapping
from typing import Any, Literal

from fivespot.runtime._explain import MisuseError
from fivespot.runtime._redaction import names_only
from fivespot.runtime.cache import Informer
from fivespot.runtime.errors import StaleReadError
from fivespot.runtime.objects import EVERYTHING, In, Key, Object, Resource, owner_reference
from fivespot.runtime.objects.models import Body, encode_json, fields_of, with_metadata
from fivespot.runtime.reconcile.dependency_index import Dependency
from fivespot.runtime.resources import SECRETS
from fivespot.runtime.telemetry import ObjectRef

from .adoption import adoption_patch, is_orphan, name_taken
from .children import apply_child, is_controlled, mark_for_pruning, read_current, without_string_data
from .leftovers import leftover_fields
from .shared import BY_CONTROLLER, BY_LABEL, BY_NAMESPACE, Shared


class ReconcileContext:
    """One run for one object. Reads come from caches, and a change of what was read runs the object again.

    :ivar object: the object as it is stored.
    :ivar key: its namespace and name.
    :ivar client: for everything else.
    :ivar now: the instant at which the run began, in UTC.
    :ivar state: the value of the controller's ``lifespan``; None without one.
    :ivar requeue_after: set it to have the object run again after so many seconds, also if runs fail.
    """

    def __init__(self, shared: Shared, obj: Object) -> None:
        self.object = obj
        self.key = obj.key
        self.client = shared.manager.client
        self.now = shared.manager.clock.now()
        self.requeue_after: float | None = None
        self.state: Any = shared.state
        self._shared = shared
        self._wanted: set[tuple[Resource, Key]] = set()
        self._removed: set[str] = set()
        self._memory = shared.records.of(obj)
        shared.dependencies.forget(self.key)
        # Only what this run applies is remembered, so that children of the past take no memory.
        self._applied, self._memory.applied = self._memory.applied, {}

    def get(self, resource: Resource, key: Key) -> Object | None:
        """Return an object of a kind in ``reads`` or ``owns``; None if it is not known. Such a child is not pruned."""
        informer = self._informer(resource, self._shared.readable_by_name, "reads")
        key = key if resource.namespaced else Key("", key.name)
        self._wanted.add((resource, key))
        self._shared.dependencies.add(self.key, Dependency(resource.group_kind, key))
        return informer.get(key)

    def list(
        self, resource: Resource, namespace: str = "", *, labels: Mapping[str, str] | None = None
    ) -> builtins.list[Object]:
        """Return the objects of a kind in ``reads`` or ``owns`` that have these labels, in one namespace or in all."""
        informer = self._informer(resource, self._shared.readable, "reads")
        namespace = namespace if resource.namespaced else ""
        wanted = (labels or {}).items()
        key, index = (Key(*min(wanted)), BY_LABEL) if wanted else (Key(namespace, ""), BY_NAMESPACE)
        self._shared.dependencies.add(self.key, Dependency(resource.group_kind, key, index))
        return [obj for obj in informer.list(namespace) if wanted <= obj.head.labels.items()]

    def owned(self, resource: Resource) -> builtins.list[Object]:
        """Return the objects of a kind in ``owns`` that this object controls."""
        found = self._informer(resource, self._shared.owned, "owns").by_index(BY_CONTROLLER, self.object.head.uid)
        # Anybody can write an owner reference, but Kubernetes honours none from another namespace.
        return [obj for obj in found if self.key.namespace in {"", obj.head.namespace}]

    async def create(self, resource: Resource, body: Body) -> Object:
        """Create an object that this one controls. Name and namespace are this object's unless the body has its own."""
        key, child = self._child(resource, body)
        self._wanted.add((resource, key))  # also if it exists already
        created = await self.client.create(resource, child)
        self._wanted.add((resource, created.key))
        return created

    async def apply(self, resource: Resource, body: Body) -> Object:
        """As :meth:`create`, by server-side apply, for a kind in ``owns``. Nothing is sent while nothing has changed.

        :raises AlreadyExistsError: an object that this one does not control, and may not ``adopt``, has the name. It is
            never changed, even if it was created an instant ago.
        """
        key, child = self._child(resource, body)
        if resource == SECRETS:
            child = without_string_data(child)
        present = self._informer(resource, self._shared.owned, "owns").get(key)
        self._wanted.add((resource, key))
        digest = hashlib.blake2b(encode_json(child), digest_size=16).digest()
        last_digest, last_version = self._applied.get((resource, key), (b"", 0))
        if present is None or digest != last_digest or present.head.version != last_version:
            present = await self._apply_or_adopt(resource, key, child, present)
            if digest != last_digest:
                await self._warn_of_leftovers(resource, child, present)
        self._memory.applied[resource, key] = (digest, present.head.version)
        return present

    def remove_condition(self, type: str) -> None:
        """Have the condition of that type removed when the status is written, unless the result states it."""
        self._removed.add(type)

    def event(self, reason: str, message: str, *, type: Literal["Normal", "Warning"] = "Normal") -> None:
        """Record an event about this object."""
        about = ObjectRef.of(self._shared.resource, self.object)
        self._shared.manager.events.event(about, type=type, reason=reason, message=message)

    async def _apply_or_adopt(
        self, resource: Resource, key: Key, child: Mapping[str, Any], cached: Object | None
    ) -> Object:
        owner_resource = self._shared.resource
        found = await apply_child(self.client, resource, key, child, self.object, cached)
        if is_controlled(found, self.object):
            return found
        if resource in self._shared.adopt and is_orphan(found, owner_resource, self.object):
            adopted = await self._adopt(resource, found)
            found = await apply_child(self.client, resource, key, child, self.object, adopted)
        if not is_controlled(found, self.object):
            self.get(resource, key)  # its change is the reason to try again
            raise name_taken(resource, found, owner_resource, self.object)
        return found

    async def _adopt(self, resource: Resource, orphan: Object) -> Object:
        # The cache may not show yet that the owner was deleted with --cascade=orphan. If the run took the orphan back,
        # the garbage collector would delete it.
        owner = await read_current(self.client, self._shared.resource, self.key)
        if owner is None or owner.head.uid != self.object.head.uid or owner.head.deleting:
            raise StaleReadError(f"{self._shared.resource.kind} {self.key} is deleted, so it adopts nothing")
        adopted = await self.client.patch(resource, orphan.key, adoption_patch(orphan, self._shared.resource, owner))
        with names_only():
            self.event("Adopted", f"adopted {resource.kind} {orphan.key}")
        return adopted

    async def _warn_of_leftovers(self, resource: Resource, body: Mapping[str, Any], child: Object) -> None:
        if fields := await leftover_fields(self.client, resource, body, child, self.object):
            message = (
                f"{resource.kind} {child.key} keeps fields from its creation that the controller does not apply and "
                "cannot remove. They may hold data, as after a restore, and can stay; save a copy of the object before "
                f"you remove one that is obsolete: {', '.join(fields)}"
            )
            self._shared.warn(self.object, "FieldsLeft", message)

    def _informer(self, resource: Resource, declared: Mapping[Resource, Informer], parameter: str) -> Informer:
        informer = declared.get(resource)
        if informer is None:
            raise MisuseError(f"{resource} is not watched; add it to {parameter} of controller_for")
        return informer

    def _child(self, resource: Resource, body: Body) -> tuple[Key, dict[str, Any]]:
        fields = with_metadata(fields_of(body))
        metadata = fields["metadata"]
        if "generateName" not in metadata:
            metadata.setdefault("name", self.key.name)
        namespace = metadata.setdefault("namespace", self.key.namespace) if resource.namespaced else ""
        if resource.namespaced and not namespace:
            raise MisuseError(f"the {resource.kind} of {self.key} has no namespace; give it a metadata.namespace")
        if self.key.namespace not in {"", namespace}:
            raise MisuseError(f"{self.key} cannot own a {resource.kind} outside its namespace; use a finalizer")
        if requirements := self._shared.selectors.get(resource, EVERYTHING).requirements:
            implied = {
                each.name: each.values[0] for each in requirements if isinstance(each, In) and len(each.values) == 1
            }
            labels = metadata["labels"] = {**implied, **metadata.get("labels", {})}
            if missed := [str(each) for each in requirements if not each.matches(labels)]:
                raise MisuseError(f"the {resource.kind} of {self.key} would not be watched; label it {missed[0]}")
        if resource in self._shared.prune:
            mark_for_pruning(metadata, self._shared.name)
        owner = owner_reference(self._shared.resource, self.object)
        others = [each for each in metadata.get("ownerReferences", ()) if fields_of(each).get("uid") != owner["uid"]]
        metadata["ownerReferences"] = [*others, owner]
        return Key(namespace, metadata.get("name", "")), fields
