"""Stand-ins for the fields that an object lacks, and their removal from a result. Pure.

Server-side apply converts objects from which it has pruned fields, to learn which fields of the other version remain.
Such an object is converted twice with different stand-ins; what both results have in common does not stem from them.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from math import ceil, floor
from typing import Any, Final

import msgspec

from fivespot.runtime.objects.model_members import is_generated

Schema = dict[str, Any]
Path = tuple[str, ...]

_FORMATS: Final = {
    "date-time": "200{}-01-01T00:00:00Z",
    "date": "200{}-01-01",
    "time": "0{}:00:00",
    "duration": "PT{}S",
    "uuid": "00000000-0000-4000-8000-00000000000{}",
    "ipv4": "192.0.2.{}",
    "ipv6": "2001:db8::{}",
    "uri": "https://example.com/{}",
}
_TEXTS: Final = (("1", "2"), ("a", "b"), ("A", "B"))


def completed(obj: dict[str, Any], model: Any, variant: int) -> dict[str, Any]:
    """Return the object with a stand-in for each required field that it lacks; ``variant`` is 0 or 1."""
    schema = _schema_of(model)
    whole: dict[str, Any] = _complete(obj, schema, schema.get("$defs", {}), variant)
    return whole


def with_other_defaults(obj: dict[str, Any], model: Any) -> tuple[dict[str, Any], dict[Path, tuple[Any, Any]]]:
    """Give each missing field that has a scalar default another value. Returns also the two values of each."""
    root = _schema_of(model)
    definitions, values = root.get("$defs", {}), {}

    def filled(value: dict[str, Any], schema: Any, path: Path) -> dict[str, Any]:
        made = dict(value)
        for name, field in _resolved(schema, definitions, "object").get("properties", {}).items():
            default = field.get("default") if isinstance(field, dict) else None
            member = value.get(name, default)
            if not path and (name == "metadata" or (name == "status" and name not in value)):
                continue
            if isinstance(member, dict):
                made[name] = filled(value.get(name, {}), field, (*path, name))
            elif name not in value and isinstance(default, str | int | float):
                made[name] = next((v for n in (0, 1) if (v := _sample(field, definitions, n)) != default), default)
                values[*path, name] = (default, made[name])
        return made

    return filled(obj, root, ()), values


def copies(first: Any, second: Any, values: tuple[Any, Any], path: Path = ()) -> Iterator[Path]:
    """Yield the fields in which two results have these two values."""
    if isinstance(first, dict) and isinstance(second, dict):
        for name in first.keys() & second.keys():
            yield from copies(first[name], second[name], values, (*path, name))
    elif first != second and (first, second) == values:
        yield path


def common(first: Any, second: Any) -> Any:
    """Return the parts in which two results agree; ``msgspec.UNSET`` if there are none."""
    if first == second:
        return first
    if isinstance(first, dict) and isinstance(second, dict):
        members = {name: common(value, second[name]) for name, value in first.items() if name in second}
        return {name: value for name, value in members.items() if value is not msgspec.UNSET}
    if isinstance(first, list) and isinstance(second, list) and len(first) == len(second):
        return [item for item in map(common, first, second) if item is not msgspec.UNSET]
    return msgspec.UNSET


def without_added(made: Any, original: Any, whole: Any) -> Any:
    """Remove from ``made`` the fields that ``whole`` has and ``original`` lacks."""
    if not all(isinstance(each, dict) for each in (made, original, whole)):
        return made
    kept = (name for name in made if name in original or name not in whole)
    return {name: without_added(made[name], original.get(name), whole.get(name)) for name in kept}


@lru_cache(maxsize=256)
def _schema_of(model: Any) -> Schema:
    if is_generated(model):
        return {}  # they are read whatever they lack
    found: Schema = model.model_json_schema() if hasattr(model, "model_json_schema") else msgspec.json.schema(model)
    return found


def _resolved(schema: Any, definitions: Schema, wanted: str = "") -> Schema:
    """Follow references, and choose among alternatives the first of the wanted type, or that is not null."""
    if not isinstance(schema, dict):
        return {}
    if "$ref" in schema:
        return _resolved(definitions[schema["$ref"].rpartition("/")[2]], definitions, wanted) | _examples(schema)
    choices = [_resolved(each, definitions, wanted) for each in schema.get("anyOf") or schema.get("oneOf") or ()]
    if wanted and sum(each.get("type") == wanted for each in choices) > 1:
        return {}  # it is not known which of them the value is
    fitting = [each for each in choices if each.get("type") == wanted or (not wanted and each.get("type") != "null")]
    return fitting[0] | _examples(schema) if fitting else schema


def _examples(schema: Schema) -> Schema:
    return {"examples": schema["examples"]} if "examples" in schema else {}


def _complete(value: Any, schema: Any, definitions: Schema, variant: int) -> Any:
    if isinstance(value, list):
        items = _resolved(schema, definitions, "array").get("items")
        return [_complete(item, items, definitions, variant) for item in value]
    if not isinstance(value, dict):
        return value
    schema = _resolved(schema, definitions, "object")
    properties, others = schema.get("properties", {}), schema.get("additionalProperties")
    given = {name: _complete(each, properties.get(name, others), definitions, variant) for name, each in value.items()}
    missing = (name for name in schema.get("required", ()) if name not in value)
    return given | {name: _sample(properties.get(name), definitions, variant) for name in missing}


def _sample(schema: Any, definitions: Schema, variant: int) -> Any:
    schema = _resolved(schema, definitions)
    if values := schema.get("examples") or schema.get("enum") or ([schema["const"]] if "const" in schema else ()):
        return values[variant % len(values)]
    match schema.get("type"):
        case "object":
            return _complete({}, schema, definitions, variant)
        case "array":
            return [_sample(schema.get("items"), definitions, variant)] * schema.get("minItems", 0)
        case "boolean":
            return bool(variant)
        case "integer" | "number":
            least = ceil(schema.get("minimum", floor(schema.get("exclusiveMinimum", 0)) + 1))
            return min(least + variant, schema.get("maximum", ceil(schema.get("exclusiveMaximum", least + 2)) - 1))
    if schema.get("format") in _FORMATS:
        return _FORMATS[schema["format"]].format(variant + 1)
    texts = [pair[variant] * max(schema.get("minLength", 1), 1) for pair in _TEXTS]
    return next((text for text in texts if re.search(schema.get("pattern", ""), text)), texts[0])
