"""The schemas of the CustomResourceDefinitions and of the chart's values, and whether they have become stricter."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import yaml

from . import Json

_LIMITS: Final = ("imum", "Length", "Items", "Properties")
_DEMANDS: Final = ("pattern", "format", "x-kubernetes-list-type", "x-kubernetes-list-map-keys", "closed", "choices")
"""Keywords that may be dropped, but neither added nor changed."""
_GRANTS: Final = ("default", "nullable", "x-kubernetes-preserve-unknown-fields", "x-kubernetes-int-or-string")
"""Keywords that may be added, but neither dropped nor changed."""
_KEPT: Final = ("type", "enum", "required", *_DEMANDS, *_GRANTS, *(end + s for end in ("min", "max") for s in _LIMITS))


def describe(checkout: Path) -> dict[str, Json]:
    """Return path of a field -> what its schema demands."""
    found: dict[str, Json] = {}
    for file in sorted(checkout.glob("manifests/crds/*.yaml")):
        spec = yaml.load(file.read_text(), yaml.CSafeLoader)["spec"]
        names = spec["names"]
        for version in (each for each in spec["versions"] if each["served"]):
            kind = f"{names['kind']}/{version['name']}"
            served = [spec["scope"], names["plural"], *names.get("shortNames", ()), *version.get("subresources", ())]
            found[f"{kind} names"] = {"enum": [spec["group"], *served]}
            found |= _fields(kind, version["schema"]["openAPIV3Schema"], {})
    if (chart := checkout / "manifests" / "chart").exists():
        schema = json.loads((chart / "values.schema.json").read_text())
        found |= _fields("chart", schema, schema)
        _add_defaults(found, "chart", yaml.safe_load((chart / "values.yaml").read_text()))
    return found


def differences(recorded: dict[str, Json], today: dict[str, Json]) -> Iterator[str]:
    """Yield what could refuse, drop or alter a value that the record admits.

    Whether a CEL rule is stricter cannot be computed, so every new one is named, by a digest of its text.
    """
    for path, old in recorded.items():
        if (new := today.get(path)) is None:
            yield f"{path} is gone"
            continue
        added = (rule for rule in new.get("rules", ()) if rule not in old.get("rules", ()))
        yield from (f"{path.partition('/')[0]} has the rule {rule}" for rule in added)
        for key in _KEPT:
            if _is_stricter(key, old.get(key), new.get(key)):
                yield f"{path} has {key} {json.dumps(new.get(key))}, not {json.dumps(old.get(key))}"


def _is_stricter(key: str, old: Any, new: Any) -> bool:
    if key in _GRANTS:
        return old is not None and new != old
    if new is None or old is None:
        return new is not None
    if key == "required":
        return not set(new) <= set(old)
    if key in ("type", "enum"):
        before, after = (each if isinstance(each, list) else [each] for each in (old, new))
        return any(value not in after for value in before)
    return bool(new != old if key in _DEMANDS else new > old if key.startswith("min") else new < old)


def _fields(path: str, schema: Json, root: Json) -> dict[str, Json]:
    while "$ref" in schema:
        _, section, name = schema["$ref"].split("/")
        schema = root[section][name] | {key: value for key, value in schema.items() if key != "$ref"}
    own = {key: schema[key] for key in _KEPT if key in schema}
    if schema.get("type") in ("array", "object"):
        own.pop("pattern", None)  # It binds strings only; on a list it is a hint that the server quotes.
    if schema.get("additionalProperties") is False:
        own["closed"] = True
    if choices := [schema[key] for key in ("allOf", "anyOf", "oneOf", "not", "if", "then") if key in schema]:
        own["choices"] = _digest(json.dumps(choices, sort_keys=True))
    if rules := [each["rule"] for each in schema.get("x-kubernetes-validations", ())]:
        own["rules"] = [f"{_digest(rule)} {rule[:44].strip()}" for rule in rules]
    found = {path: own}
    children = {f".{name}": child for name, child in schema.get("properties", {}).items()}
    for step, child in (children | {"[]": schema.get("items"), ".*": schema.get("additionalProperties")}).items():
        if isinstance(child, dict):
            found |= _fields(path + step, child, root)
    return found


def _add_defaults(found: dict[str, Json], path: str, value: Any) -> None:
    field = found.setdefault(path, {})
    if not (isinstance(value, dict) and value):
        field["default"] = value
        return
    # Helm validates after merging values.yaml, so what that has is not required of anybody.
    if required := [name for name in field.pop("required", ()) if name not in value]:
        field["required"] = required
    for name, child in value.items():
        _add_defaults(found, f"{path}.{name}", child)


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:8]
