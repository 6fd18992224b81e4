"""Strings that are timestamps and durations in CEL rules.

The CEL library takes neither from outside, so a rule is wrapped in an expression that converts them.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from .formats import duration_seconds
from .node import Node, cel_name

_TYPES: Final[Mapping[str, str]] = {"date": "timestamp", "date-time": "timestamp", "duration": "duration"}


def time_type(node: Node) -> str:
    """Return ``timestamp`` or ``duration`` for levels of these types, and "" for all others."""
    return _TYPES.get(node.format, "") if node.type == "string" else ""


def cel_time(text: str, node: Node) -> str:
    """Write a date or a duration such as ``2d`` as CEL's conversion functions read it."""
    if node.format == "date":
        return f"{text}T00:00:00Z"
    seconds = duration_seconds(text) if node.format == "duration" else None
    return text if seconds is None else f"{seconds:.9f}s"


def conversion(node: Node, expression: str) -> str:
    """An expression that converts the times in ``value``, as far as another expression names them; "" for none."""
    made = ""
    if function := time_type(node):
        made = f"{function}(value)"
    elif node.items is not None and (inner := conversion(node.items, expression)):
        made = f"value.map(value, {inner})"
    elif node.properties:
        made = _object(node, expression)
    return f"(dyn(value) == null ? dyn(value) : dyn({made}))" if made and node.nullable else made


def _object(node: Node, expression: str) -> str:
    # The library cannot run transformMap, so the object is built again member by member.
    words = set(re.findall(r"\w+", expression))
    converted = {
        cel_name(name): conversion(inner, expression)
        for name, inner in node.properties.items()
        if {name, cel_name(name)} & words
    }
    if not any(converted.values()):
        return ""
    names = {"apiVersion", "kind", "metadata", *filter(str.isidentifier, map(cel_name, node.properties))}
    members = []
    for name in sorted(names):
        member = f"[value['{name}']].map(value, {converted[name]})[0]" if converted.get(name) else f"value['{name}']"
        members.append(f"?'{name}': '{name}' in value ? optional.of(dyn({member})) : optional.none()")
    return f"{{{', '.join(members)}}}"
