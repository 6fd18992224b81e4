"""The check of a value against its schema that field management makes: types and names, no other rule."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fivespot.apiserver.protocol.status import internal
from fivespot.apiserver.schema import Node
from fivespot.apiserver.schema.validation import format_value, json_type

from .fieldsets import element
from .metadata import NODE as METADATA


def check_typed(config: Mapping[str, Any], node: Node, name: str) -> None:
    """Check a configuration against the schema.

    :param node: of whole objects.
    :raises StatusError: 500, as in kube-apiserver.
    """
    where = f"({config['metadata'].get('namespace', '')}/{name}; {config.get('apiVersion')}, Kind={config.get('kind')})"
    rest = {key: value for key, value in config.items() if key not in {"apiVersion", "kind"}}
    problem = misfit(rest, node, unique=True)
    if problem:
        raise internal(f"failed to create typed patch object {where}: {problem}")


def misfit(value: Any, node: Node, path: str = "", *, unique: bool = False, open_above: bool = False) -> str:
    """Describe the first part of a value that does not fit; "" if all do.

    :param unique: duplicates in sets and keyed lists count too, as they do in an applied configuration.
    :param open_above: a level above preserves unknown fields, which field management extends to all below.
    """
    if value is None:
        return ""
    found = json_type(value)
    is_open = open_above or node.preserve
    if node.type == "string" and node.format not in {"", "byte", "base64"} and not isinstance(value, dict | list):
        return ""  # any scalar may stand for a string with a format
    if node.type and found != node.type and {found, node.type} != {"integer", "number"}:
        return f"{path}: expected {node.type.replace('object', 'map').replace('array', 'list')}, got {found}"
    if isinstance(value, dict):
        for name, member in value.items():
            if name == "metadata" and (node.embedded or not path):
                if problem := misfit(member, METADATA, f"{path}.metadata", unique=unique):
                    return problem
                continue
            inner = node.child(name)
            if inner is None:
                if not (is_open or node.open or node.embedded or node.int_or_string):
                    return f"{path}.{name}: field not declared in schema"
                continue
            if problem := misfit(member, inner, f"{path}.{name}", unique=unique, open_above=is_open):
                return problem
    elif isinstance(value, list) and node.items is not None:
        seen: set[str] = set()
        for number, item in enumerate(value):
            if problem := misfit(item, node.items, f"{path}[{number}]", unique=unique, open_above=is_open):
                return problem
            if node.list_type in {"map", "set"}:
                if item is None:
                    return f"{path}: element {number}: associative list may not have a null element"
                if node.list_type == "map" and _keyless(item, node):
                    keys = format_value(list(node.list_keys))
                    return (
                        f"{path}: element {number}: associative list with keys has an element that omits all key "
                        f"fields {keys} (and doesn't have default values for any key fields)"
                    )
                key = element(item, node)
                if unique and key in seen:
                    return f"{path}: duplicate entries for key [{key[2:]}]"
                seen.add(key)
    return ""


def _keyless(item: Any, node: Node) -> bool:
    if not isinstance(item, dict) or node.items is None:
        return False
    known = node.items.properties
    return all(key not in item and (key not in known or known[key].default is None) for key in node.list_keys)
