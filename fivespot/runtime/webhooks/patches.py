"""The JSON patch for what a function changed in a model, which may know only a part of the object. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

__all__ = ["operations", "rebase"]


def rebase(original: Any, before: Any, after: Any) -> Any:
    """Make the changes from ``before`` to ``after`` in ``original``, of which ``before`` is the model's view."""
    if before == after:
        return original
    if all(isinstance(each, dict) for each in (original, before, after)):
        kept = {name: value for name, value in original.items() if name in after or name not in before}
        changed = (name for name, value in after.items() if name not in before or before[name] != value)
        return kept | {name: rebase(original.get(name), before.get(name), after[name]) for name in changed}
    if all(isinstance(each, list) for each in (original, before, after)) and len(original) == len(before):
        origins = _origins(before, after)
        return [
            item if at is None else rebase(original[at], before[at], item)
            for item, at in zip(after, origins, strict=True)
        ]
    return after


def _origins(before: list[Any], after: list[Any]) -> list[int | None]:
    """Find where each item was: as an equal item, under the same name, or, without a name, in the same place."""
    origins: list[int | None] = [None] * len(after)
    free = dict(enumerate(before))
    for position, item in enumerate(after):
        origins[position] = at = next((at for at, old in free.items() if old == item), None)
        if at is not None:
            del free[at]
    for position, item in enumerate(after):
        if origins[position] is None:
            name = _name(item)
            alike = (at for at, old in free.items() if _name(old) == name and (name is not None or at == position))
            origins[position] = at = next(alike, None)
            if at is not None:
                del free[at]
    return origins


def _name(item: Any) -> Any:
    return item.get("name") if isinstance(item, dict) else None


def operations(old: dict[str, Any], new: dict[str, Any], path: str = "") -> Iterator[dict[str, Any]]:
    """Yield the operations (RFC 6902) that turn one object into another."""
    for name in old | new:
        pointer = f"{path}/{name.replace('~', '~0').replace('/', '~1')}"
        if name not in new:
            yield {"op": "remove", "path": pointer}
        elif isinstance(old.get(name), dict) and isinstance(new[name], dict):
            yield from operations(old[name], new[name], pointer)
        elif name not in old or old[name] != new[name]:
            yield {"op": "add", "path": pointer, "value": new[name]}
