"""What a declared controller's function may do in one run."""

from __future__ import annotations

import builtins
import hashlib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, Literal

from fivespot.runtime._explain import MisuseError
from fivespot.runtime.cache import Informer
from fivespot.runtime.errors import AlreadyExistsError
from fivespot.runtime.manager import ManagerContext
from fivespot.runtime.objects import EVERYTHING, Change, GroupKind, In, Key, Object, Resource, Selector, owner_reference
from fivespot.runtime.objects.models import Body, encode_json, fields_of, with_metadata
from fivespot.runtime.reconcile import Records
from fivespot.runtime.reconcile.dependency_index import Dependency, DependencyIndex
from fivespot.runtime.telemetry import ObjectRef

from .children import apply_child, mark_for_pruning

_BY_CONTROLLER: Final = "controller uid"
_BY_LABEL: Final = "label"
"""A list by label depends on ``Key(label's name, value)`` in this index."""
_BY_NAMESPACE: Final = "namespace"
"""Any other list depends on ``Key(namespace, "")`` in this one."""


@dataclass(slots=True)
class Memory:
    """What is kept of one object between runs.

    :param applied: for each child, the digest of the body that was last applied, and the version that it gave.
    :param failing_since: when the first of the runs failed that have failed in a row, on the monotonic clock.
    """

    applied: dict[tuple[Resource, Key], tuple[bytes, int]] = field(default_factory=dict)
    failing_since: float | None = None


class Shared:
    """What all runs of one controller have in common."""

    def __init__(
        self,
        manager: ManagerContext,
        resource: Resource,
        owns: Iterable[Resource],
        reads: Iterable[Resource],
        selectors: Mapping[Resource, Selector] | None = None,
        prune: Iterable[Resource] = (),
        name: str = "",
    ) -> None:
        def informer_of(each: Resource) -> Informer:
            return manager.cache.informer(each, selector=self.selectors.get(each, EVERYTHING))

        self.manager = manager
        self.resource = resource
        self.selectors = selectors or {}
        self.prune = tuple(prune)
        self.name = name
        self.state: Any = None
        self.stopped: Callable[[], bool] = lambda: False
        self.dependencies = DependencyIndex()
        self.records = Records(Memory, dropped=lambda key, _: self.dependencies.forget(key))
        self.owned = {each: informer_of(each) for each in owns}
        self.readable = {each: informer_of(each) for each in reads if each not in self.owned} | self.owned
        self.objects = manager.cache.informer(resource)
        for informer in self.owned.values():
            informer.add_index(_BY_CONTROLLER, _controller_uid)

    def dependents(self, kind: GroupKind, change: Change) -> Iterable[Key]:
        """Return the keys whose last run read the object that changed, or a list that it was or is in."""
        if kind not in self.dependencies.kinds():
            return ()
        head = change.head
        labels = {*head.labels.items(), *(change.old.head.labels.items() if change.old is not None else ())}
        touched = [Dependency(kind, change.key)]
        touched += [Dependency(kind, Key(namespace, ""), _BY_NAMESPACE) for namespace in (head.namespace, "")]
        touched += [Dependency(kind, Key(*label), _BY_LABEL) for label in labels]
        return sorted({key for dependency in touched for key in self.dependencies.dependents(dependency)})


def _controller_uid(change: Change) -> Iterable[str]:
    owner = change.head.controller
    return () if owner is None else (owner.uid,)


class ReconcileContext:
    """One run for one object. Reads come from caches, and a change of what was read runs the object again.

    :ivar object: the object as it is stored.
    :ivar key: its namespace and name.
    :ivar client: for everything else.
    :ivar now: the instant at which the run began, in UTC.
    :ivar state: the value of the controller's ``lifespan``; None without one.
    :ivar requeue_after: set it to have the object run again after so many seconds.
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
        """Return an object of a kind in ``reads`` or ``owns``; None if it is not known."""
        informer = self._informer(resource, self._shared.readable, "reads")
        key = key if resource.namespaced else Key("", key.name)
        self._shared.dependencies.add(self.key, Dependency(resource.group_kind, key))
        return informer.get(key)

    def list(
        self, resource: Resource, namespace: str = "", *, labels: Mapping[str, str] | None = None
    ) -> builtins.list[Object]:
        """Return the objects of a kind in ``reads`` or ``owns`` that have these labels, in one namespace or in all."""
        informer = self._informer(resource, self._shared.readable, "reads")
        namespace = namespace if resource.namespaced else ""
        wanted = (labels or {}).items()
        key, index = (Key(*min(wanted)), _BY_LABEL) if wanted else (Key(namespace, ""), _BY_NAMESPACE)
        self._shared.dependencies.add(self.key, Dependency(resource.group_kind, key, index))
        return [obj for obj in informer.list(namespace) if wanted <= obj.head.labels.items()]

    def owned(self, resource: Resource) -> builtins.list[Object]:
        """Return the objects of a kind in ``owns`` that this object controls."""
        found = self._informer(resource, self._shared.owned, "owns").by_index(_BY_CONTROLLER, self.object.head.uid)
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

        :raises AlreadyExistsError: an object that this one does not control has the name. It is never changed, even if
            it was created an instant ago.
        """
        key, child = self._child(resource, body)
        present = self._informer(resource, self._shared.owned, "owns").get(key)
        self._wanted.add((resource, key))
        digest = hashlib.blake2b(encode_json(child), digest_size=16).digest()
        if present is None or self._applied.get((resource, key)) != (digest, present.head.version):
            present = await apply_child(self.client, resource, key, child, self.object, present)
        if present is None:
            self.get(resource, key)  # its removal is the reason to try again
            why = f"it exists and does not belong to {self._shared.resource.kind} {self.key}; delete or rename one"
            raise AlreadyExistsError(409, "AlreadyExists", why, request=f"apply {resource.qualified} {key}")
        self._memory.applied[resource, key] = (digest, present.head.version)
        return present

    def remove_condition(self, type: str) -> None:
        """Have the condition of that type removed when the status is written, unless the result states it."""
        self._removed.add(type)

    def event(self, reason: str, message: str, *, type: Literal["Normal", "Warning"] = "Normal") -> None:
        """Record an event about this object."""
        about = ObjectRef.of(self._shared.resource, self.object)
        self._shared.manager.events.event(about, type=type, reason=reason, message=message)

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
