"""Strategic merge patches."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from fivespot.apiserver.protocol.status import bad_request, internal
from fivespot.apiserver.schema import Node
from fivespot.apiserver.schema.validation import format_value

_DIRECTIVE: Final = "$patch"
_RETAIN: Final = "$retainKeys"
_DELETE: Final = "$deleteFromPrimitiveList/"
_ORDER: Final = "$setElementOrder/"


def strategic(current: Any, patch: Any, node: Node | None) -> Any:
    """Apply a strategic merge patch.

    :raises StatusError: 400 or 500, as in kube-apiserver, for a directive that is invalid.
    """
    if not isinstance(patch, dict):
        return patch
    merged = dict(current) if isinstance(current, dict) else {}
    if _DIRECTIVE in patch:
        if patch[_DIRECTIVE] not in ("replace", "delete"):
            raise internal(f"unknown patch type: {patch[_DIRECTIVE]} in map: {format_value(patch)}")
        return {name: value for name, value in patch.items() if name != _DIRECTIVE and patch[_DIRECTIVE] == "replace"}
    deletions, orders = _directed(patch, _DELETE), _directed(patch, _ORDER)
    changes = {name: value for name, value in patch.items() if not name.startswith((_DELETE, _ORDER, _RETAIN))}
    if isinstance(retained := patch.get(_RETAIN), list):
        if any(value is not None and name not in retained for name, value in changes.items()):
            raise bad_request("invalid patch format of retainKeys")
        merged = {name: value for name, value in merged.items() if name in retained}
    only_ordered: dict[str, Any] = {name: [] for name in orders if name in merged}
    for name, value in (only_ordered | changes).items():
        inner = node.child(name) if node is not None else None
        if value is None:
            merged.pop(name, None)
        elif isinstance(value, list) and inner is not None and inner.list_type in {"map", "set"}:
            merged[name] = _merge_list(merged.get(name) or [], value, orders.get(name), inner)
        elif name in changes:
            merged[name] = strategic(merged.get(name), value, inner)
    for name, gone in deletions.items():
        if isinstance(merged.get(name), list):
            merged[name] = [item for item in merged[name] if item not in gone]
    return merged


def _directed(patch: dict[str, Any], directive: str) -> dict[str, list[Any]]:
    """The lists of a directive by the field that it applies to."""
    found = {name.removeprefix(directive): value for name, value in patch.items() if name.startswith(directive)}
    for name, value in found.items():
        if not isinstance(value, list):
            raise bad_request(f"error decoding patch: {directive}{name} is no list")
    return found


def _merge_list(current: list[Any], patch: list[Any], order: list[Any] | None, node: Node) -> list[Any]:
    """Merge the items of a patch into a list. Of several keys only the first counts, so items may share it.

    :param order: the list of ``$setElementOrder``.
    """
    key = next(iter(node.list_keys), "")

    def identity(item: Any) -> str:
        if not key or not isinstance(item, dict):
            return format_value(item)
        if key not in item:
            raise internal(f"map: {format_value(item)} does not contain declared merge key: {key}")
        return format_value(item[key])

    directives = [item for item in patch if isinstance(item, dict) and _DIRECTIVE in item]
    items = [item for item in patch if item not in directives]
    if any(item[_DIRECTIVE] == "replace" for item in directives):
        return items
    deleted = {identity(item) for item in directives if item[_DIRECTIVE] == "delete"}
    named = [identity(item) for item in items]
    if order is not None:
        ordered = [identity(item) for item in order]
        if order and [each for each in ordered if each in named] != named:
            raise internal("The order in patch list doesn't match the setElementOrder list")
        named = ordered
    merged: dict[str, list[Any]] = {}
    for item in current:
        if identity(item) not in deleted:
            merged.setdefault(identity(item), []).append(item)
    for item in items:
        alike = merged.setdefault(identity(item), [None])
        alike[0] = strategic(alike[0], item, node.items)
    return [item for each in _in_order(list(merged), named, list(map(identity, current))) for item in merged[each]]


def _in_order(found: list[str], wanted: Iterable[str], before: list[str]) -> list[str]:
    """The items in the order of the patch, with others before the next named item that followed them.

    New items come before items that the patch does not name, as in kube-apiserver.
    """
    named = [key for key in dict.fromkeys(wanted) if key in found]
    rest = [key for key in found if key not in named]
    result: list[str] = []
    while named and rest:
        earlier = named[0] in before and rest[0] in before and before.index(rest[0]) < before.index(named[0])
        result.append(rest.pop(0) if earlier else named.pop(0))
    return result + named + rest
