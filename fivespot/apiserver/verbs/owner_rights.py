"""The admission plugin OwnerReferencesPermissionEnforcement, for callers whose rights somebody knows."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from typing import NamedTuple

from fivespot.apiserver.model.kinds import ServedKind
from fivespot.apiserver.protocol.status import forbidden
from fivespot.apiserver.state.cluster import Cluster, Object


class Access(NamedTuple):
    """A right that a write needs beside its own verb. ``resource`` may name a subresource after a slash."""

    verb: str
    group: str
    resource: str
    namespace: str
    name: str


authorizer: ContextVar[Callable[[Access], bool] | None] = ContextVar("authorizer", default=None)
"""Says whether the sender of the current request has a right. Without one the plugin is off."""


def check_owner_rights(cluster: Cluster, kind: ServedKind, new: Object, old: Object | None) -> None:
    """Check that the sender may change the owners of an object, and block their deletion.

    :raises StatusError: 403.
    """
    if (allows := authorizer.get()) is None:
        return
    metadata = new["metadata"]
    owners = metadata.get("ownerReferences") or []
    former = [] if old is None else old["metadata"].get("ownerReferences") or []
    if owners == former:
        return
    name, namespace = metadata.get("name", ""), metadata.get("namespace", "")
    if old is not None and not allows(Access("delete", kind.group, kind.plural, namespace, name)):
        raise forbidden(kind.group, kind.plural, name, "cannot set an ownerRef on a resource you can't delete: , <nil>")
    blocking = {each.get("uid") for each in former if each.get("blockOwnerDeletion")}
    for owner in owners:
        if not owner.get("blockOwnerDeletion") or owner.get("uid") in blocking:
            continue
        group = owner["apiVersion"].rpartition("/")[0]
        if (found := cluster.registry.by_kind(group, owner["kind"])) is None:
            continue
        access = Access(
            "update", group, f"{found.plural}/finalizers", namespace if found.namespaced else "", owner["name"]
        )
        if not allows(access):
            why = "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on"
            raise forbidden(kind.group, kind.plural, name, f"{why}: , <nil>")
