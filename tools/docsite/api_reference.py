"""The reference of fields, from the schemas that the models generate."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from fivespot.api import names
from fivespot.cli.shared.crd_manifests import definitions

from .markup import prose, table

Schema = dict[str, Any]

_LIMITS = {
    "default": "Default: `{}`.",
    "enum": "One of `{}`.",
    "minimum": "Minimum: {}.",
    "maximum": "Maximum: {}.",
    "maxItems": "At most {} items.",
    "maxLength": "At most {} characters.",
}
_LONG = 30
"""From this number of words on, a description that an earlier field has too is replaced by a link to that field."""


def api_reference() -> Iterator[str]:
    """Yield the blocks of the page: a section for each kind."""
    shown: dict[str, str] = {}
    for spec in sorted((crd["spec"] for crd in definitions()), key=lambda spec: spec["group"] != names.GROUP):
        kind, version = spec["names"]["kind"], spec["versions"][0]
        schema = version["schema"]["openAPIV3Schema"]
        aliases = ", ".join(f"`{name}`" for name in (spec["names"]["plural"], *spec["names"].get("shortNames", ())))
        yield f"## {kind}"
        yield prose(schema["description"])
        yield f"API version `{spec['group']}/{version['name']}`; in kubectl {aliases}."
        for part in ("spec", "status"):
            if part in schema["properties"]:
                yield f"### {kind} {part}"
                rows = _fields(schema["properties"][part], "", f"{kind} {part}", shown)
                yield table(("Field", "Type", "Description"), rows)


def _fields(schema: Schema, prefix: str, heading: str, shown: dict[str, str]) -> Iterator[tuple[str, str, str]]:
    """Yield the rows of an object. ``shown`` has the link to each nested type and field that is described already."""
    for name, field in schema.get("properties", {}).items():
        required = ", required" if name in schema.get("required", ()) else ""
        limits = [text.format(json.dumps(field[key])) for key, text in _LIMITS.items() if key in field]
        path, inner = f"{prefix}{name}", field.get("items", field)
        row = f"`{path}`", _type(field) + required
        description = prose(" ".join([field.get("description", ""), *limits]))
        members = json.dumps([inner.get("properties"), inner.get("required")])
        link = f"`{path}` in [{heading}](#{heading.lower().replace(' ', '-')})"
        first = shown.setdefault(json.dumps([name, field]), link)
        if first != link and len(description.split()) >= _LONG:
            yield *row, f"The same as {first}."
            continue
        if members in shown:
            yield *row, f"{description} Same fields as {shown[members]}."
            continue
        yield *row, description
        if "properties" in inner:
            shown[members] = link
            yield from _fields(inner, f"{path}{'[]' if 'items' in field else ''}.", heading, shown)


def _type(field: Schema) -> str:
    if "items" in field:
        return f"list of {_type(field['items'])}"
    if isinstance(field.get("additionalProperties"), dict):
        return f"map of {_type(field['additionalProperties'])}"
    return str(field.get("type", "integer or string" if field.get("x-kubernetes-int-or-string") else "any"))
