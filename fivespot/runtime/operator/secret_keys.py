"""The keys of a Secret that were applied as ``stringData``, and that a later apply leaves out.

Such a key may be a password that was generated once, so it stays. The server records no owner for it in ``data``, and
would drop it when the last owned key there goes. Each apply therefore sends it again.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from fivespot.runtime.client import Client
from fivespot.runtime.objects import Key, Object, Resource
from fivespot.runtime.objects.models import fields_of
from fivespot.runtime.resources import SECRETS

from .children import at_version, read_current


async def with_kept_keys(
    client: Client, resource: Resource, body: Mapping[str, Any], present: Object | None
) -> tuple[Mapping[str, Any], tuple[str, ...]]:
    """Return the body to apply to a child, and the names of the keys that were added to it."""
    if resource != SECRETS:
        return body, ()
    kept: dict[str, str] = {}
    # Caches do not keep managedFields.
    if present and _omitted(present, body) and (current := await read_current(client, SECRETS, present.key)):
        kept = _kept_values(current, body, client.field_manager)
        if kept and not body["metadata"].get("resourceVersion"):
            # A key that somebody revokes in this instant must not come back.
            body = at_version(body, current.head.version)
    # Also if it is empty, because its entry in managedFields tells this apply from one of release 0.5.
    return {**body, "stringData": {**kept, **_part(body, "stringData")}}, tuple(sorted(kept))


def kept_keys_message(secret: Key, names: Iterable[str]) -> str:
    """Say what stays, and how to choose."""
    return (
        f"Secret {secret} keeps keys that the controller has applied as stringData and no longer applies. To keep one, "
        "apply its stored value under data in every run. To revoke one, remove it with "
        'context.client.patch(SECRETS, secret.key, merge_patch({"data": {NAME: None}})) or kubectl edit, and from then '
        f"on apply such keys under data, where they go by themselves. The keys: {', '.join(names)}"
    )


def _kept_values(secret: Object, body: Mapping[str, Any], manager: str) -> dict[str, str]:
    ours: dict[str, Any] = {}
    of_others: set[str] = set()
    for entry in secret.decode()["metadata"].get("managedFields", ()):
        fields = entry.get("fieldsV1") or {}
        if entry.get("manager") == manager and entry["operation"] == "Apply":
            ours = fields
        else:
            of_others |= _owned(fields, "data") | _owned(fields, "stringData")
    if not ours:
        return {}
    # Release 0.5 sent stringData as data, so any key of its last apply may have been one.
    may_be_converted = "f:stringData" not in ours and body.get("stringData") is not None
    removable = set() if may_be_converted else _owned(ours, "data")
    left_to_server = (removable | of_others) - _owned(ours, "stringData")
    kept = {}
    for name, encoded in _omitted(secret, body).items():
        if name not in left_to_server:
            with suppress(UnicodeDecodeError):  # stringData holds only text
                kept[name] = base64.b64decode(encoded or "").decode()
    return kept


def _omitted(secret: Object, body: Mapping[str, Any]) -> dict[str, str | None]:
    applied = {*_part(body, "data"), *_part(body, "stringData")}
    return {name: value for name, value in _part(secret.decode(), "data").items() if name not in applied}


def _part(body: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    return fields_of(body.get(name) or {})


def _owned(fields: Mapping[str, Any], part: str) -> set[str]:
    return {name.removeprefix("f:") for name in fields.get(f"f:{part}", ())}
