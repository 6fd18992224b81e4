"""``managedFields``: tracking of field owners for all writes except apply."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

from fivespot.apiserver.schema import Node

from .fieldsets import Changes, FieldSet, compare, decode_fields, encode_fields
from .kinds import Served, ServedKind
from .metadata import NODE as METADATA
from .typed import misfit

_STRIPPED: Final = frozenset(
    {("f:apiVersion",), ("f:kind",), ("f:metadata",)}
    | {
        ("f:metadata", f"f:{name}")
        for name in (
            "name", "namespace", "creationTimestamp", "selfLink", "uid", "generation", "managedFields",
            "resourceVersion",
        )
    }
)  # fmt: skip
"""Fields that are never owned."""


@dataclass(frozen=True, slots=True)
class Owner:
    """The identity under which fields are owned."""

    manager: str
    operation: str
    api_version: str
    subresource: str = ""

    def spares(self, other: Owner) -> bool:
        """Whether another manager keeps its fields in the parts that this one's write ignores.

        In kube-apiserver, a write of the main resource takes fields of ``status`` from managers of other versions.
        """
        return bool(self.subresource) or other.api_version == self.api_version


@dataclass(slots=True)
class FieldManager:
    """The fields of one manager, and the time of their last change."""

    fields: FieldSet
    time: str


FieldManagers = dict[Owner, FieldManager]
Schemas = Mapping[str, Node]
"""The schemas of whole objects by API version."""


@lru_cache(maxsize=256)
def with_metadata(node: Node) -> Node:
    """The schema of whole objects."""
    return Node(raw=node.raw, preserve=node.preserve, properties={**node.properties, "metadata": METADATA})


def schemas_of(kind: ServedKind) -> Schemas:
    """Return the schemas of the served versions."""
    return {kind.api_version(name): with_metadata(served.node) for name, served in kind.versions.items()}


def compare_versions(
    old: Any, new: Any, schemas: Schemas, writer: Owner, managers: FieldManagers
) -> dict[str, Changes]:
    """Compare two states in the API version of each manager: a list may be atomic in one and a set in another."""
    versions = {each.api_version for each in (writer, *managers)}
    return {version: compare(old, new, schemas.get(version, schemas[writer.api_version])) for version in versions}


def strip(fields: FieldSet, ignored: Collection[str] = ()) -> FieldSet:
    """Remove fields that are never owned, and those in some parts of the object."""
    return {path for path in fields if path[:2] not in _STRIPPED and path[0][2:] not in ignored}


def ignored_parts(kind: ServedKind, served: Served, subresource: str) -> tuple[str, ...]:
    """Return the parts of an object that a write cannot change, and so does not come to own."""
    if not served.status:
        return ()
    if subresource == "status" or subresource in kind.strategy.parts:
        return ("metadata", "spec") if kind.custom else ("spec",)
    return ("status",)


def read_managers(metadata: Mapping[str, Any]) -> FieldManagers:
    """Decode the ``managedFields`` of an object; invalid entries are dropped."""
    managers: FieldManagers = {}
    for entry in metadata.get("managedFields") or ():
        try:
            fields = decode_fields(entry.get("fieldsV1") or {})
        except ValueError:
            continue
        owner = Owner(
            entry.get("manager", ""),
            entry.get("operation", "Update"),
            entry.get("apiVersion", ""),
            entry.get("subresource", ""),
        )
        if fields and owner.operation in {"Apply", "Update"}:
            managers[owner] = FieldManager(fields, entry.get("time") or "")
    return managers


def write_managers(metadata: dict[str, Any], managers: FieldManagers) -> None:
    """Encode the field managers into ``managedFields``."""
    entries = []
    order = sorted(managers.items(), key=lambda item: (item[0].operation, item[1].time, item[0].manager))
    for owner, manager in order:
        if not manager.fields:
            continue
        entry: dict[str, Any] = {
            "manager": owner.manager,
            "operation": owner.operation,
            "apiVersion": owner.api_version,
            "time": manager.time,
            "fieldsType": "FieldsV1",
            "fieldsV1": encode_fields(manager.fields),
        }
        if owner.subresource:
            entry["subresource"] = owner.subresource
        entries.append(entry)
    if entries:
        metadata["managedFields"] = entries
    else:
        metadata.pop("managedFields", None)


def version_misfit(
    old: Mapping[str, Any], new: Mapping[str, Any], served: Served, versions: Mapping[str, Served]
) -> str:
    """Describe a part of a write that does not fit the version of an earlier manager; "" if there is none.

    kube-apiserver reads both states in the version of each manager, and allows no duplicate keys there. For such a part
    it refuses an apply, and carries out any other write without recording it in ``managedFields``.
    """
    if len(versions) == 1:
        return ""
    used = {entry.get("apiVersion", "").rpartition("/")[2] for entry in old["metadata"].get("managedFields") or ()}
    nodes = [with_metadata(each.node) for name, each in versions.items() if name in used and name != served.name]
    problems = (misfit(without_managed_fields(state), node, unique=True) for node in nodes for state in (old, new))
    return next(filter(None, problems), "")


def track_update(
    old: Mapping[str, Any], new: dict[str, Any], schemas: Schemas, owner: Owner, now: str, ignored: Collection[str] = ()
) -> None:
    """Update ``managedFields`` after a write that is not an apply.

    :param old: the state before, {} when there was none.
    :param ignored: see :func:`ignored_parts`.
    """
    metadata = new["metadata"]
    given = metadata.get("managedFields")
    known = old.get("metadata", {})
    managers = read_managers(metadata if given is not None else known)
    if known and not managers:
        # As in kube-apiserver, an object without managedFields stays without until its first apply.
        metadata.pop("managedFields", None)
        return
    by_version = compare_versions(without_managed_fields(old), without_managed_fields(new), schemas, owner, managers)
    changes = by_version[owner.api_version]
    touched, removed = strip(changes.added | changes.modified), changes.removed
    held = managers.get(owner)
    own = ((held.fields if held else frozenset()) | strip(touched, ignored)) - strip(removed, ignored)
    changed = {version: each.added | each.modified | each.removed for version, each in by_version.items()}
    losing = [
        (manager, lost)
        for other, manager in managers.items()
        if other != owner
        and (lost := strip(manager.fields & changed[other.api_version], ignored if owner.spares(other) else ()))
    ]
    records = known.get("managedFields")
    time = held.time if held and not strip(touched, ignored) else now
    mine = FieldManager(own, time) if own else None
    if mine == held and not losing and records and given in (None, records):
        # No owner changes, so the entries stay as they are.
        metadata["managedFields"] = records
        return
    for manager, lost in losing:
        manager.fields = manager.fields - lost
    if mine:
        managers[owner] = mine
    else:
        managers.pop(owner, None)
    write_managers(metadata, managers)


def renew(metadata: dict[str, Any], owner: Owner, now: str) -> None:
    """Set the time of a manager whose apply changed the object."""
    managers = read_managers(metadata)
    if owner in managers:
        managers[owner].time = now
        write_managers(metadata, managers)


def without_managed_fields(body: Mapping[str, Any]) -> dict[str, Any]:
    """The object without managedFields and type."""
    if not body:
        return {}
    metadata = {name: value for name, value in body["metadata"].items() if name != "managedFields"}
    return {**{name: value for name, value in body.items() if name not in {"apiVersion", "kind"}}, "metadata": metadata}
