"""What a declared controller's function may do in one run."""

from __future__ import annotations

import builtins
import hashlib
from collections.abc import Mapping
from typing import Any, Final, Literal, NoReturn

from fivespot.runtime._explain import MisuseError
from fivespot.runtime._redaction import names_only
from fivespot.runtime.cache import Informer
from fivespot.runtime.errors import AlreadyExistsError, ConflictError, ForbiddenError, StaleReadError
from fivespot.runtime.objects import EVERYTHING, In, Key, Object, Resource, merge_patch, owner_reference
from fivespot.runtime.objects.models import Body, encode_json, fields_of, with_metadata
from fivespot.runtime.reconcile.dependency_index import Dependency
from fivespot.runtime.telemetry import ObjectRef

from .adoption import adoption_patch, is_orphan, missing_labels, name_taken
from .children import apply_child, apply_new_child, is_controlled, mark_for_pruning, read_current
from .leftovers import leftover_fields
from .secret_keys import kept_keys_message, with_kept_keys
from .shared import BY_CONTROLLER, BY_LABEL, BY_NAMESPACE, Applied, Shared, Topic

_NEVER_APPLIED: Final = Applied()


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
        self._read: set[tuple[Resource, Key]] = set()
        self._not_found: set[tuple[Resource, Key]] = set()
        self._listed: set[Resource] = set()
        self._outdated: StaleReadError | None = None
        self._warnings: dict[Topic, str] = {}
        self._removed: set[str] = set()
        self._memory = shared.records.of(obj)
        shared.dependencies.forget(self.key)
        # Only what this run applies is remembered, so that children of the past take no memory.
        self._applied, self._memory.applied = self._memory.applied, {}

    def get(self, resource: Resource, key: Key) -> Object | None:
        """Return an object of a kind in ``reads`` or ``owns``; None if it is not known. Such a child is not pruned."""
        informer = self._informer(resource, self._shared.readable_by_name, "reads")
        key = key if resource.namespaced else Key("", key.name)
        self._read.add((resource, key))
        self._shared.dependencies.add(self.key, Dependency(resource.group_kind, key))
        found = informer.get(key)
        if found is None:
            self._not_found.add((resource, key))
        return found

    def list(
        self, resource: Resource, namespace: str = "", *, labels: Mapping[str, str] | None = None
    ) -> builtins.list[Object]:
        """Return the objects of a kind in ``reads`` or ``owns`` that have these labels, in one namespace or in all."""
        informer = self._informer(resource, self._shared.readable, "reads")
        namespace = namespace if resource.namespaced else ""
        self._listed.add(resource)
        wanted = (labels or {}).items()
        key, index = (Key(*min(wanted)), BY_LABEL) if wanted else (Key(namespace, ""), BY_NAMESPACE)
        self._shared.dependencies.add(self.key, Dependency(resource.group_kind, key, index))
        return [obj for obj in informer.list(namespace) if wanted <= obj.head.labels.items()]

    def owned(self, resource: Resource) -> builtins.list[Object]:
        """Return the objects of a kind in ``owns`` that this object controls."""
        found = self._informer(resource, self._shared.owned, "owns").by_index(BY_CONTROLLER, self.object.head.uid)
        self._listed.add(resource)
        # Anybody can write an owner reference, but Kubernetes honours none from another namespace.
        return [obj for obj in found if self.key.namespace in {"", obj.head.namespace}]

    async def create(self, resource: Resource, body: Body) -> Object:
        """Create an object that this one controls. Name and namespace are this object's unless the body has its own."""
        key, child = self._child(resource, body)
        self._wanted.add((resource, key))  # also if it exists already
        try:
            created = await self.client.create(resource, child)
        except ForbiddenError as error:
            # The server checks quotas before names, and counts the existing child against them.
            informer = self._shared.owned.get(resource)
            if informer is None or informer.get(key) is None or "exceeded quota" not in error.message:
                raise
            request = f"create {resource.qualified} {key}"
            raise AlreadyExistsError(409, "AlreadyExists", "it exists already", request=request) from error
        self._wanted.add((resource, created.key))
        return created

    async def apply(self, resource: Resource, body: Body) -> Object:
        """As :meth:`create`, by server-side apply, for a kind in ``owns``. Nothing is sent while nothing has changed.

        :raises AlreadyExistsError: an object that this one does not control, and may not ``adopt``, has the name. It is
            never changed, even if it was created an instant ago.
        :raises FivespotError: the run has looked for the child in vain, but it exists. Let the error pass: the next
            run follows at once, and can read the child.
        """
        if self._outdated is not None:
            raise self._outdated
        key, child = self._child(resource, body)
        present = self._informer(resource, self._shared.owned, "owns").get(key)
        was_missed = (resource, key) in self._not_found and (resource, key) not in self._wanted
        if was_missed and present is not None:
            self._run_again(resource, key)
        self._wanted.add((resource, key))
        digest = hashlib.blake2b(encode_json(child), digest_size=16).digest()
        last = self._applied.get((resource, key), _NEVER_APPLIED)
        kept_keys = last.kept_keys
        if present is None or digest != last.digest or present.head.version != last.version:
            present, kept_keys = await self._send(resource, key, child, present)
            if digest != last.digest:
                await self._warn_of_leftovers(resource, child, present)
        self._memory.applied[resource, key] = Applied(digest, present.head.version, kept_keys)
        if kept_keys:
            self._warn_until_chosen(Topic("SecretKeysKept", resource, key), kept_keys_message(key, kept_keys))
        return present

    def remove_condition(self, type: str) -> None:
        """Have the condition of that type removed when the status is written, unless the result states it."""
        self._removed.add(type)

    def event(self, reason: str, message: str, *, type: Literal["Normal", "Warning"] = "Normal") -> None:
        """Record an event about this object."""
        about = ObjectRef.of(self._shared.resource, self.object)
        self._shared.manager.events.event(about, type=type, reason=reason, message=message)

    async def _send(
        self, resource: Resource, key: Key, child: Mapping[str, Any], present: Object | None
    ) -> tuple[Object, tuple[str, ...]]:
        """Apply a child; return it, and the keys of a Secret that stay."""
        if present is None:
            body, _ = await with_kept_keys(self.client, resource, child, None)
            try:
                return await apply_new_child(self.client, resource, key, body), ()
            except ConflictError:
                present = await read_current(self.client, resource, key)
            if present is not None and is_controlled(present, self.object) and self._has_missed(resource, key):
                await self._bring_into_cache(resource, present, child)
        body, kept_keys = await with_kept_keys(self.client, resource, child, present)
        found = await apply_child(self.client, resource, key, body, self.object, present)
        if is_controlled(found, self.object):
            return found, kept_keys
        if resource in self._shared.adopt and is_orphan(found, self._shared.resource, self.object):
            adopted = await self._adopt(resource, found, child)
            if self._has_missed(resource, key):
                self._run_again(resource, key)
            if is_controlled(adopted, self.object):
                return await self._send(resource, key, child, adopted)
        self.get(resource, key)  # its change is the reason to try again
        raise name_taken(resource, found, self._shared.resource, self.object)

    async def _bring_into_cache(self, resource: Resource, unseen: Object, child: Mapping[str, Any]) -> None:
        """Label a child that the selector has missed, and end the run. Return if the cache cannot show it."""
        if labels := self._missing_labels(resource, unseen, child):
            await self.client.patch(resource, unseen.key, merge_patch({"metadata": {"labels": labels}}, unseen.head))
        if labels or self._shared.owned[resource].get(unseen.key) is not None:
            self._run_again(resource, unseen.key)

    def _missing_labels(self, resource: Resource, found: Object, child: Mapping[str, Any]) -> dict[str, str | None]:
        selector = self._shared.selectors.get(resource, EVERYTHING)
        return missing_labels(found, selector, child["metadata"].get("labels", {}))

    def _has_missed(self, resource: Resource, key: Key) -> bool:
        """Whether the run has looked for an orphan or an unselected child in a way that may not have shown it."""
        return (resource, key) in self._not_found or resource in self._listed

    def _run_again(self, resource: Resource, key: Key) -> NoReturn:
        """End a run that may have taken a child for absent, and may have made up its content anew."""
        self._outdated = StaleReadError(f"{resource.kind} {key} exists already; the next run can read it")
        raise self._outdated

    async def _adopt(self, resource: Resource, orphan: Object, child: Mapping[str, Any]) -> Object:
        # The cache may not show yet that the owner was deleted with --cascade=orphan. If the run took the orphan back,
        # the garbage collector would delete it.
        owner = await read_current(self.client, self._shared.resource, self.key)
        if owner is None or owner.head.uid != self.object.head.uid or owner.head.deleting:
            raise StaleReadError(f"{self._shared.resource.kind} {self.key} is deleted, so it adopts nothing")
        labels = self._missing_labels(resource, orphan, child)
        patch = adoption_patch(orphan, self._shared.resource, owner, labels)
        adopted = await self.client.patch(resource, orphan.key, patch)
        with names_only():
            self.event("Adopted", f"adopted {resource.kind} {orphan.key}")
        return adopted

    def _warn_until_chosen(self, topic: Topic, message: str) -> None:
        """Warn of something that stays because the program does not say whether it should."""
        if self._memory.warnings.get(topic) != message:
            self._shared.warn(self.object, topic.reason, message)
        self._warnings[topic] = self._memory.warnings[topic] = message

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
