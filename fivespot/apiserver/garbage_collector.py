"""The garbage collector: deletion of objects whose owners do not exist, orphaning, foreground deletion."""

from __future__ import annotations

import enum
from collections.abc import Callable, Mapping
from typing import Any

from .model.kinds import Served, ServedKind
from .state.cluster import Cluster
from .state.store import Entry, Event
from .verbs.delete import FOREGROUND, ORPHAN, Deleter, is_held

_Found = tuple[ServedKind, Served, Entry]


class _Owner(enum.Enum):
    PRESENT = "present"
    ABSENT = "absent"
    WAITING = "waiting"
    """It is being deleted in the foreground."""
    UNKNOWN = "unknown"
    """The kind is not served, or the reference cannot be resolved: the dependant is kept."""


def any_version(kind: ServedKind) -> Served:
    """A served version of a kind, preferably the storage version."""
    return kind.versions.get(kind.storage) or next(iter(kind.versions.values()))


def _waits(entry: Entry) -> bool:
    """Whether an object is being deleted in the foreground."""
    return entry.deleting and FOREGROUND in entry.decode()["metadata"].get("finalizers", ())


class GarbageCollector:
    """Follows owner references.

    :param later: queues a job.
    """

    def __init__(self, cluster: Cluster, later: Callable[[Callable[[], None]], None]) -> None:
        self._cluster = cluster
        self._deleter = Deleter(cluster)
        self._later = later
        self._dependants: dict[str, set[str]] = {}
        self._deleted: set[str] = set()
        """Owners that were deleted while they had dependants."""
        self._unresolved: set[str] = set()
        """Dependants with an owner that could not be resolved."""

    def changed(self, event: Event) -> None:
        """Follow a change of an object."""
        new = event.new
        self._index(event)
        # A uid comes back when a test restores a backup.
        self._deleted.discard(new.uid)
        if event.deleted:
            if new.uid in self._dependants:
                self._deleted.add(new.uid)
                self._later(lambda: self._check_dependants(new.uid))
        elif new.deleting:
            self._later(lambda: self._propagate(new.uid))
        elif new.owners and (event.old is None or event.old.owners != new.owners):
            self._later(lambda: self._check_owners(new.uid))
        # A dependant stops blocking when it is gone, and when its reference is removed or changed.
        for owner in event.old.owners if event.old is not None else ():
            found = self._cluster.store.find(owner)
            if found is not None and found[2].deleting:
                self._later(lambda uid=owner: self._release(uid))  # type: ignore[misc]

    def kinds_changed(self) -> None:
        """Check the objects again whose owners were of unknown kinds."""
        for uid in sorted(self._unresolved):
            self._later(lambda each=uid: self._check_owners(each))  # type: ignore[misc]
        self._unresolved.clear()

    def _index(self, event: Event) -> None:
        before = set(event.old.owners) if event.old is not None else set()
        after = set() if event.deleted else set(event.new.owners)
        uid = event.new.uid
        for owner in before - after:
            held = self._dependants.get(owner)
            if held is not None:
                held.discard(uid)
                if not held:
                    del self._dependants[owner]
                    self._deleted.discard(owner)
        for owner in after - before:
            self._dependants.setdefault(owner, set()).add(uid)

    def _check_dependants(self, uid: str) -> None:
        for dependant in sorted(self._dependants.get(uid, ())):
            self._later(lambda each=dependant: self._check_owners(each))  # type: ignore[misc]

    def _check_owners(self, uid: str) -> None:
        """Delete an object without an existing owner; otherwise remove references to owners that do not exist."""
        found = self._find(uid)
        if found is None or found[2].deleting or not found[2].owners:
            return
        owners = self._owners(found)
        present = {owner for owner, state in owners.items() if state is _Owner.PRESENT}
        if _Owner.UNKNOWN in owners.values():
            self._unresolved.add(uid)
        elif present:
            if len(present) < len(owners):
                self._drop_owners(found, present)
        elif _Owner.WAITING in owners.values() and uid in self._dependants:
            if any(_waits(entry) for _, _, entry in self._dependants_of(uid)):
                # Objects that own each other would wait forever.
                found = self._unblock(found)
            self._deleter.mark(*found, "Foreground")
        else:
            self._deleter.mark(*found, "")

    def _dependants_of(self, uid: str) -> list[_Found]:
        return [found for each in sorted(self._dependants.get(uid, ())) if (found := self._find(each))]

    def _unblock(self, dependant: _Found) -> _Found:
        kind, served, entry = dependant
        body = self._cluster.decode(entry, kind, served)
        for reference in body["metadata"]["ownerReferences"]:
            if reference.get("blockOwnerDeletion"):
                reference["blockOwnerDeletion"] = False
        return kind, served, self._cluster.put(kind, served, body)

    def _owners(self, dependant: _Found) -> dict[str, _Owner]:
        """The owners of an object by uid."""
        kind, served, entry = dependant
        body = self._cluster.decode(entry, kind, served)
        references = body["metadata"].get("ownerReferences", [])
        return {each.get("uid", ""): self._state(each, entry) for each in references}

    def _state(self, reference: Mapping[str, Any], dependant: Entry) -> _Owner:
        uid = reference.get("uid", "")
        if uid in self._deleted:
            return _Owner.ABSENT
        group, _, version = reference.get("apiVersion", "").rpartition("/")
        kind = self._cluster.registry.by_kind(group, reference.get("kind", ""))
        if kind is None or version not in kind.versions or (kind.namespaced and not dependant.namespace):
            return _Owner.UNKNOWN
        # Owners in another namespace do not count.
        owner = self._cluster.find(kind, dependant.namespace, reference.get("name", ""))
        if owner is None or owner.uid != uid:
            return _Owner.ABSENT
        return _Owner.WAITING if _waits(owner) else _Owner.PRESENT

    def _drop_owners(self, dependant: _Found, kept: set[str]) -> None:
        kind, served, entry = dependant
        body = self._cluster.decode(entry, kind, served)
        owners = [owner for owner in body["metadata"].get("ownerReferences", []) if owner.get("uid") in kept]
        body["metadata"]["ownerReferences"] = owners
        if not owners:
            del body["metadata"]["ownerReferences"]
        self._cluster.put(kind, served, body)

    def _propagate(self, uid: str) -> None:
        """Process the garbage collector's finalizers of a deleting object."""
        found = self._find(uid)
        if found is None:
            return
        kind, served, entry = found
        finalizers = self._cluster.decode(entry, kind, served)["metadata"].get("finalizers", [])
        if ORPHAN in finalizers:
            for held in self._dependants_of(uid):
                self._drop_owners(held, set(held[2].owners) - {uid})
            self._finish(uid, ORPHAN)
        elif FOREGROUND in finalizers:
            self._check_dependants(uid)
            self._later(lambda: self._release(uid))

    def _release(self, uid: str) -> None:
        """End a foreground deletion that no dependant blocks."""
        found = self._find(uid)
        if found is None or not _waits(found[2]):
            return
        # Lazily: the first dependant that blocks is enough, and there is one call for each that goes.
        dependants = filter(None, map(self._find, self._dependants.get(uid, ())))
        references = (each for _, _, entry in dependants for each in entry.decode()["metadata"]["ownerReferences"])
        if not any(each.get("uid") == uid and each.get("blockOwnerDeletion") for each in references):
            self._finish(uid, FOREGROUND)

    def _finish(self, uid: str, finalizer: str) -> None:
        found = self._find(uid)
        if found is None:
            return
        kind, served, entry = found
        body = self._cluster.decode(entry, kind, served)
        finalizers = [each for each in body["metadata"].pop("finalizers", []) if each != finalizer]
        if finalizers:
            body["metadata"]["finalizers"] = finalizers
        if is_held(kind, body):
            self._cluster.put(kind, served, body)
        else:
            self._cluster.remove(kind, entry.key)

    def _find(self, uid: str) -> _Found | None:
        found = self._cluster.store.find(uid)
        if found is None:
            return None
        group, plural, entry = found
        kind = self._cluster.registry.find(group, plural)
        return None if kind is None else (kind, any_version(kind), entry)
