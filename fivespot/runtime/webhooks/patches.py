"""The difference between two objects as a JSON patch. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec


def _same(one: Any, other: Any) -> bool:
    # For Python, true equals 1.
    return bool(one == other) and msgspec.json.encode(one, order="sorted") == msgspec.json.encode(other, order="sorted")


def operations(old: dict[str, Any], new: dict[str, Any], path: str = "") -> Iterator[dict[str, Any]]:
    """Yield the operations (RFC 6902) that turn one object into another."""
    for name in old | new:
        pointer = f"{path}/{name.replace('~', '~0').replace('/', '~1')}"
        if name not in new:
            yield {"op": "remove", "path": pointer}
        elif isinstance(old.get(name), dict) and isinstance(new[name], dict):
            yield from operations(old[name], new[name], pointer)
        elif name not in old or not _same(old[name], new[name]):
            yield {"op": "add", "path": pointer, "value": new[name]}
