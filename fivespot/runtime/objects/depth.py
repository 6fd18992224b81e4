"""The depth of decoded JSON."""

from __future__ import annotations

from typing import Any


def is_deeper_than(value: object, levels: int) -> bool:
    """Whether decoded JSON is nested more than so many levels deep; it does not recurse."""
    level: list[Any] = [value] if isinstance(value, dict | list) else []
    for _ in range(levels):
        if not level:
            break
        level = [
            member
            for parent in level
            for member in (parent.values() if isinstance(parent, dict) else parent)
            if isinstance(member, (dict, list))
        ]
    return bool(level)
