"""Combines the status that a reconcile function returns with what it has also assigned to its object's status."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

import msgspec

from fivespot.runtime.objects import Condition
from fivespot.runtime.objects.conditions import StoredCondition
from fivespot.runtime.objects.models import encode_merge

from .reports import RUNTIME_FIELDS, as_json

if TYPE_CHECKING:
    from fivespot.runtime.models import Status

_Path = tuple[str, ...]


def merged_patch(result: object, assigned: object, stored: object) -> dict[str, Any]:
    """Return a result that is written as a merge patch, with the assigned fields that it does not name."""
    patch: dict[str, Any] = msgspec.json.decode(encode_merge(result))
    for path, value in list(_omitted(as_json(assigned), as_json(stored or {}), patch, patch)):
        _put(patch, path, value)
    return patch


def merged_status(result: Status, assigned: object, stored: object) -> tuple[dict[str, Any], list[str]]:
    """Return a result with the assigned fields and conditions that it omits, and the names of those."""
    new, returned = as_json(assigned), as_json(result)
    changed = {name: value for name, value in new.items() if name not in RUNTIME_FIELDS}
    stated = result.model_dump(mode="json", by_alias=True, exclude_unset=True)
    names = []
    for path, value in list(_omitted(changed, as_json(stored or {}), returned, stated)):
        _put(returned, path, value)
        names.append(".".join(("status", *path)))
    types = {each.type for each in _set_by_function(result)}
    for condition in _set_by_function(assigned):
        if condition.type not in types:
            returned.setdefault("conditions", []).append(as_json(condition))
            names.append(f"condition {condition.type}")
    return returned, names


def _omitted(
    assigned: Mapping[str, Any], stored: Mapping[str, Any], returned: Mapping[str, Any], stated: Mapping[str, Any]
) -> Iterator[tuple[_Path, Any]]:
    """Yield the path and value of each assignment that the result neither has nor replaces.

    :param stated: the part of ``returned`` that the function has given, as opposed to the model's defaults.
    """
    for name, value in assigned.items():
        before, after = stored.get(name), returned.get(name)
        if value in (before, after):
            continue
        if name not in stated:
            yield (name,), value
        elif all(isinstance(each, dict) for each in (value, after, stated[name])):
            below = _omitted(value, before if isinstance(before, dict) else {}, returned[name], stated[name])
            yield from (((name, *path), each) for path, each in below)


def _put(fields: dict[str, Any], path: _Path, value: Any) -> None:
    for name in path[:-1]:
        fields = fields[name]
    fields[path[-1]] = value


def _set_by_function(status: object) -> list[Condition]:
    conditions = getattr(status, "conditions", None) or ()
    return [each for each in conditions if isinstance(each, Condition) and not isinstance(each, StoredCondition)]
