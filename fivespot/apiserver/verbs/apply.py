"""Server-side apply: merging, conflicts, removal of fields that a configuration no longer has."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import Any

from fivespot.apiserver.model.fieldsets import (
    LEVELS,
    Changes,
    FieldSet,
    Path,
    applied_set,
    child,
    compare,
    is_granular,
    is_named,
    items_by_element,
    parts,
)
from fivespot.apiserver.model.managed_fields import (
    FieldManager,
    FieldManagers,
    Owner,
    Schemas,
    compare_versions,
    read_managers,
    strip,
    without_managed_fields,
    write_managers,
)
from fivespot.apiserver.protocol.json_codec import decode_json, encode_json
from fivespot.apiserver.protocol.status import StatusError
from fivespot.apiserver.schema import Node
from fivespot.apiserver.schema.validation import format_value
from fivespot.apiserver.state.cluster import Object

Convert = Callable[[Object, str, str], Object]
"""Converts an object without its type from one API version to another."""


def apply_configuration(
    live: Object,
    config: Mapping[str, Any],
    schemas: Schemas,
    owner: Owner,
    now: str,
    *,
    force: bool,
    ignored: Collection[str] = (),
    convert: Convert = lambda value, source, target: value,
) -> Object:
    """Apply a configuration to an object and update its managedFields.

    :param live: the current object; for a new one only its type and metadata.
    :param ignored: parts of the object that the caller puts back as they were.
    :param convert: for a kind whose versions differ in more than their schemas.
    :raises StatusError: 409, another manager owns a field and ``force`` is not set.
    """
    node = schemas[owner.api_version]
    managers = read_managers(live["metadata"])
    stated = without_managed_fields(config)
    current = without_managed_fields(live)
    if not managers and "uid" in live["metadata"]:
        unrecorded = strip(compare({}, current, node).added, ignored)
        if unrecorded:
            managers[Owner("before-first-apply", "Update", owner.api_version, owner.subresource)] = FieldManager(
                unrecorded, now
            )
    mine = strip(applied_set(stated, node), ignored)
    # An applier is the same through every version.
    former = next((other for other in managers if replace(other, api_version=owner.api_version) == owner), owner)
    merged = merge_typed(current, stated, node)
    before = managers.pop(former, None)
    managers[owner] = before if before is not None and before.fields == mine else FieldManager(mine, now)
    if before is not None:

        def served(version: str) -> str:
            return version if version in schemas else owner.api_version

        owned: defaultdict[str, set[Path]] = defaultdict(set)
        for other in sorted(managers, key=lambda each: each.api_version != former.api_version):
            owned[served(other.api_version)].update(managers[other].fields)
        last = (served(former.api_version), before.fields)
        merged = _without_abandoned(merged, owner.api_version, last, owned, schemas, convert)
    _settle(managers, owner, compare_versions(current, merged, schemas, owner, managers), ignored, force=force)
    merged = decode_json(encode_json(merged))
    write_managers(merged["metadata"], managers)
    return {"apiVersion": live["apiVersion"], "kind": live["kind"], **merged}


def merge_typed(current: Any, stated: Any, node: Node, level: int = 0) -> Any:
    """Merge an applied value into the current one, member by member where they are owned individually."""
    if stated is None and current and is_granular(current, node):
        return current
    if type(current) is not type(stated) or not is_granular(stated, node) or level >= LEVELS:
        return stated
    if isinstance(stated, dict):
        merged = dict(current)
        for name, value in stated.items():
            inner = child(node, name)
            merged[name] = merge_typed(current[name], value, inner, level + 1) if name in current else value
        return merged
    return _merge_lists(items_by_element(current, node), items_by_element(stated, node), node.items or node, level + 1)


def _merge_lists(current: Mapping[str, Any], stated: Mapping[str, Any], node: Node, level: int) -> list[Any]:
    """Items of both lists: the applied ones in their order, the others between them in their places."""
    left, right = list(current), list(stated)
    shared = [name for name in right if name in current]
    merged: dict[str, Any] = {}
    while left or right:
        if left and left[0] in merged:
            left.pop(0)
        elif left and left[0] not in stated:
            name = left.pop(0)
            merged[name] = current[name]
        elif left and right and left[0] != right[0] and shared and left[0] != shared[0]:
            # In both lists, but another shared item is applied before it.
            left.pop(0)
        elif right:
            name = right.pop(0)
            merged[name] = merge_typed(current[name], stated[name], node, level) if name in current else stated[name]
            if shared and name == shared[0]:
                shared.pop(0)
        else:
            left.pop(0)
    return list(merged.values())


def _without_abandoned(
    merged: Object,
    version: str,
    last: tuple[str, FieldSet],
    owned: Mapping[str, FieldSet],
    schemas: Schemas,
    convert: Convert,
) -> Object:
    """Remove what the last configuration had and nobody owns now.

    The result is kube-apiserver's, oddities included: a named field goes with its defaults once nothing in it has an
    owner, and a container that loses its last part becomes null.
    On the way it converts objects that lack fields, required ones too.

    :param version: the API version of ``merged`` and of the result.
    :param last: the API version and the fields of the last configuration.
    :param owned: the fields with an owner, by the API version that it used.
    """

    def fields(value: Any, schema: Node) -> FieldSet:
        return _with_named_parents(applied_set(value, schema), schema)

    former, node = last[0], schemas[last[0]]
    whole = start = convert(merged, version, former)
    # The name has no owner, and must not go with the last label.
    applied = strip(_with_named_parents(last[1], node))
    kept, at = _without(whole, applied, node), former
    for name, each in owned.items():
        schema = schemas[name]
        whole, kept, at = convert(whole, at, name), convert(kept, at, name), name
        unowned = strip(fields(whole, schema)) - fields(kept, schema) - _with_named_parents(each, schema)
        kept = _without(whole, unowned, schema)
    abandoned = (strip(fields(start, node)) - fields(convert(kept, at, former), node)) & applied
    return convert(_without(start, abandoned, node), former, version)


def _with_named_parents(paths: FieldSet, root: Node) -> FieldSet:
    """Add the fields above each path that the schema names."""
    found = set(paths)
    for path in paths:
        node = root
        for length, name in enumerate(path[:-1], 1):
            if name.startswith("f:") and is_named(node, name[2:]):
                found.add(path[:length])
            node = child(node, name[2:]) if name.startswith("f:") else node.items or node
    return found


def _without(value: Any, paths: FieldSet, node: Node) -> Any:
    """Return a value without some paths; it shares the untouched parts."""
    if not paths or not isinstance(value, dict | list):
        return value
    below: defaultdict[str, set[Path]] = defaultdict(set)
    for path in paths:
        below[path[0]].add(path[1:])
    kept = [
        (name[2:], _without(part, below[name], inner))
        for name, part, inner in (parts(value, node) if is_granular(value, node) else ())
        if () not in below[name]
    ]
    return (dict(kept) if isinstance(value, dict) else [part for _, part in kept]) or None


def _settle(
    managers: FieldManagers, owner: Owner, by_version: Mapping[str, Changes], ignored: Collection[str], *, force: bool
) -> None:
    """Take changed fields from their owners with force, or report conflicts."""
    conflicts = []
    for other, held in sorted(managers.items(), key=lambda item: item[0].manager):
        if other == owner:
            continue
        hidden = ignored if owner.spares(other) else ()
        changes = by_version[other.api_version]
        contested = strip(held.fields & (changes.modified | changes.added), hidden)
        if contested:
            conflicts += [(other, path) for path in sorted(contested)]
            if force:
                held.fields = held.fields - contested
        held.fields = held.fields - strip(changes.removed, hidden)
    if conflicts and not force:
        raise _conflict(conflicts)


def _conflict(conflicts: list[tuple[Owner, Path]]) -> StatusError:
    causes = [
        {"reason": "FieldManagerConflict", "message": _holder(other), "field": shown(path)} for other, path in conflicts
    ]
    count = f"{len(conflicts)} conflict{'s' if len(conflicts) > 1 else ''}"
    grouped: dict[str, list[str]] = {}
    for cause in causes:
        grouped.setdefault(cause["message"], []).append(cause["field"])
    if len(conflicts) == 1:
        words = f"{causes[0]['message']}: {causes[0]['field']}"
    elif len(grouped) == 1:
        holder = next(iter(grouped)).replace("conflict with", "conflicts with", 1)
        words = f"{holder}:\n" + "\n".join(f"- {field}" for field in grouped[causes[0]["message"]])
    else:
        parts = []
        for holder, fields in grouped.items():
            parts.append(
                f"{holder.replace('conflict with', 'conflicts with', 1)}:\n" + "\n".join(f"- {each}" for each in fields)
            )
        words = "\n".join(parts)
    return StatusError(409, "Conflict", f"Apply failed with {count}: {words}", {"causes": causes})


def _holder(owner: Owner) -> str:
    words = f'conflict with "{owner.manager}"'
    if owner.subresource:
        words += f' with subresource "{owner.subresource}"'
    return words + (f" using {owner.api_version}" if owner.operation == "Update" else "")


def shown(path: Path) -> str:
    """Format a path for conflict messages."""
    words = ""
    for name in path:
        if name.startswith("f:"):
            words += f".{name[2:]}"
        elif name.startswith("k:"):
            keys = decode_json(name[2:])
            words += f"[{','.join(f'{key}={format_value(value)}' for key, value in keys.items())}]"
        else:
            words += f"[={name[2:]}]"
    return words
