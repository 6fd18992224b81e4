"""Deletion: preconditions, finalizers, propagation."""

from __future__ import annotations

from typing import Final

from fivespot.apiserver.builtin.crds import CLEANUP
from fivespot.apiserver.model.kinds import Served, ServedKind
from fivespot.apiserver.protocol.status import conflict, forbidden
from fivespot.apiserver.state.cluster import Cluster, Object
from fivespot.apiserver.state.store import Entry

from .options import DeleteOptions

FOREGROUND: Final = "foregroundDeletion"
ORPHAN: Final = "orphan"
_PROTECTED: Final = frozenset({"default", "kube-system", "kube-public"})


class Deleter:
    """Deletes objects of one cluster."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    def deletable(self, kind: ServedKind, namespace: str, name: str, options: DeleteOptions) -> Entry:
        """Find the object of a deletion, and check the preconditions.

        :raises StatusError: 403, 404, 409.
        """
        if _is_namespace(kind) and name in _PROTECTED:
            raise forbidden(kind.group, kind.plural, name, "this namespace may not be deleted")
        entry = self._cluster.get(kind, namespace, name)
        if options.uid is not None and options.uid != entry.uid:
            why = (
                f"the UID in the precondition ({options.uid}) does not match the UID in record ({entry.uid}). "
                "The object might have been deleted and then recreated"
            )
            raise conflict(kind.group, kind.kind, entry.name, why)
        if options.version is not None and options.version != str(entry.version):
            why = (
                f"the ResourceVersion in the precondition ({options.version}) does not match the ResourceVersion in "
                f"record ({entry.version}). The object might have been modified"
            )
            raise conflict(kind.group, kind.kind, entry.name, why)
        return entry

    def mark(
        self, kind: ServedKind, served: Served, entry: Entry, propagation: str, *, dry_run: bool = False
    ) -> tuple[Object, bool]:
        """Remove an object or, when something holds it, mark it as deleting; returns it and whether it is gone."""
        body = self._cluster.decode(entry, kind, served)
        metadata = body["metadata"]
        known = metadata.pop("finalizers", [])
        # The garbage collector does not follow events.
        finalizers = known if kind.place == ("", "events") else _finalizers(known, propagation)
        if _is_definition(kind) and not entry.deleting and CLEANUP not in finalizers:
            finalizers = [*finalizers, CLEANUP]
        if finalizers:
            metadata["finalizers"] = finalizers
        if not is_held(kind, body):
            if not dry_run:
                metadata["resourceVersion"] = str(self._cluster.remove(kind, entry.key).version)
            if kind.strategy.returns_deleted and kind.generated:
                # Without a kubelet a pod's grace period is zero, which the answer includes.
                metadata |= {"deletionTimestamp": self._cluster.now(), "deletionGracePeriodSeconds": 0}
                metadata["generation"] += 1
            return body, True
        if entry.deleting and finalizers == known:
            # kube-apiserver writes the object back, which is a change if it reads differently from how it is stored.
            if not dry_run and (entry.emptied or not self._cluster.holds(entry, kind, served, body)):
                self._cluster.put(kind, served, body)
            return body, False
        if not entry.deleting:
            metadata["deletionTimestamp"] = self._cluster.now()
            if not _is_namespace(kind) and not _is_definition(kind):
                metadata["deletionGracePeriodSeconds"] = 0
                if metadata.get("generation"):
                    metadata["generation"] += 1
            if _is_definition(kind):
                _terminating(body, self._cluster.now())
            if _is_namespace(kind):
                body["status"] = {**body.get("status", {}), "phase": "Terminating"}
        if not dry_run:
            self._cluster.put(kind, served, body)
        return body, False


def is_held(kind: ServedKind, body: Object) -> bool:
    """Whether finalizers keep a deleted object from being removed; a namespace also has some in its spec."""
    return bool(body["metadata"].get("finalizers") or (_is_namespace(kind) and body.get("spec", {}).get("finalizers")))


def _finalizers(known: list[str], propagation: str) -> list[str]:
    """The finalizers of an object after a deletion; without a policy, those that it has say how it propagates."""
    if not propagation:
        return known
    asked = {"Foreground": [FOREGROUND], "Orphan": [ORPHAN]}.get(propagation, [])
    finalizers = [name for name in known if name not in {FOREGROUND, ORPHAN}] + asked
    return known if set(finalizers) == set(known) else finalizers


def _terminating(body: Object, now: str) -> None:
    """Set the Terminating condition of a definition whose objects are being deleted."""
    status = body.setdefault("status", {})
    others = [each for each in status.get("conditions") or [] if each.get("type") != "Terminating"]
    condition = {
        "type": "Terminating",
        "status": "True",
        "lastTransitionTime": now,
        "reason": "InstanceDeletionPending",
        "message": "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
    }
    status["conditions"] = [*others, condition]


def _is_namespace(kind: ServedKind) -> bool:
    return kind.group == "" and kind.plural == "namespaces"


def _is_definition(kind: ServedKind) -> bool:
    return kind.group == "apiextensions.k8s.io"
