"""What a function changed in a model, which may know only a part of the object, as a change of the whole. Pure."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterator
from typing import Any

import msgspec

__all__ = ["carry_over", "operations", "rebase"]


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


def carry_over(original: Any, known: Any, made: Any) -> Any:
    """Add to ``made`` the fields of ``original`` that its view ``known`` lacks, where their parents are still there."""
    if all(isinstance(each, dict) for each in (original, known, made)):
        unknown = {name: value for name, value in original.items() if name not in known}
        return unknown | {name: carry_over(original.get(name), known.get(name), value) for name, value in made.items()}
    if all(isinstance(each, list) for each in (original, known, made)) and len(original) == len(known):
        return [
            item if at is None else carry_over(original[at], known[at], item)
            for item, at in zip(made, _origins(known, made), strict=True)
        ]
    return made


def _origins(before: list[Any], after: list[Any]) -> list[int | None]:
    """Find where each item was: as an equal item, under the same name, or, without a name, in the same place."""
    origins: list[int | None] = [None] * len(after)
    # By hashing, because the length of a list is the user's to choose, and no time limit interrupts this.
    for identify in (_content, _name_or_place):
        taken, free = set(origins), defaultdict[object, deque[int]](deque)
        for at, old in enumerate(before):
            if at not in taken:
                free[identify(old, at)].append(at)
        for position, item in enumerate(after):
            if origins[position] is None and (alike := free.get(identify(item, position))):
                origins[position] = alike.popleft()
    return origins


def _content(item: Any, _: int) -> object:
    return msgspec.json.encode(item, order="sorted")


def _name_or_place(item: Any, place: int) -> object:
    name = item.get("name") if isinstance(item, dict) else None
    return place if name is None else _content(name, place)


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
