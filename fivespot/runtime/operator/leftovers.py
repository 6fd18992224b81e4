"""The fields of a child that an apply cannot remove, because they were not set by one of this controller.

A server-side apply removes only what the same field manager applied before. What an earlier operator, or ``create``,
has put into a child stays for ever. Removing it unasked could destroy data such as a generated password, so it is
reported instead.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final, TypeAlias

import msgspec

from fivespot.runtime.client import Client
from fivespot.runtime.errors import FivespotError
from fivespot.runtime.objects import Object, Resource
from fivespot.runtime.resources import SECRETS

_Path: TypeAlias = tuple[str, ...]
"""A field as ``managedFields`` names it, such as ``("f:spec", "f:ports", 'k:{"port":80}')``."""

_OWNERS: Final = ("f:metadata", "f:ownerReferences")


async def leftover_fields(
    client: Client, resource: Resource, body: Mapping[str, Any], child: Object, owner: Object
) -> list[str]:
    """Name the fields that the creator of a child has set and that the applied ``body`` lacks.

    :param child: the response to the apply. Caches do not keep ``managedFields``.
    """
    stored = child.decode(truncate=True)
    entries = stored["metadata"].get("managedFields", ())
    applied = [each for each in entries if each.get("manager") == client.field_manager and each["operation"] == "Apply"]
    # The creator is whoever else has written the owner reference. Fields of users and other controllers are theirs.
    reference = (*_OWNERS, f'k:{{"uid":"{owner.head.uid}"}}')
    creators = [each for each in entries if each not in applied and reference in _paths_of([each])]
    left: set[_Path] = set()
    if creators:
        left = {path for path in _paths_of(creators) - _paths_of(applied) if path[:2] != _OWNERS}
    if resource == SECRETS:
        # The server stores in data what is applied as stringData.
        left -= {("f:data", *path[1:]) for path in _paths_of(applied) if path[0] == "f:stringData"}
    if left:
        left -= await _paths_with_defaults(client, resource, body)
    # An item of a list is named as a whole, and a map by its entries.
    items = {path for path in left if path[-1].startswith("k:")}
    left = {path for path in left if not any(path[:length] in items for length in range(len(path)))}
    parents = {path[:-1] for path in left}
    return sorted(_readable(path) for path in left - parents)


async def _paths_with_defaults(client: Client, resource: Resource, body: Mapping[str, Any]) -> set[_Path]:
    """Ask which fields the creator of this body would own: the server counts its defaults among them."""
    metadata = {name: value for name, value in body["metadata"].items() if name not in {"name", "resourceVersion"}}
    # If the server refuses, for example because a quota is used up, the defaults are reported too.
    with suppress(FivespotError):
        trial = await client.create(resource, {**body, "metadata": metadata | {"generateName": "trial-"}}, dry_run=True)
        return _paths_of(trial.decode(truncate=True)["metadata"].get("managedFields", ()))
    return set()


def _paths_of(entries: Iterable[Mapping[str, Any]]) -> set[_Path]:
    return {path for entry in entries for path in _paths_below((), entry.get("fieldsV1") or {})}


def _paths_below(parent: _Path, fields: Mapping[str, Any]) -> Iterator[_Path]:
    for name, inner in fields.items():
        if name != ".":
            yield (*parent, name)
            yield from _paths_below((*parent, name), inner)


def _readable(path: _Path) -> str:
    text = ""
    for part in path:
        sort, _, name = part.partition(":")
        if sort == "k":
            name = ",".join(f"{key}={value}" for key, value in msgspec.json.decode(name).items())
        text += f".{name}" if sort == "f" else f"[{name}]"
    return text.removeprefix(".")
