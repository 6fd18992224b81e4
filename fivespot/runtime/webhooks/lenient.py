"""Stored objects that are older than a rule of their pydantic model."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache
from typing import Any, get_args

import msgspec
from pydantic import BaseModel, TypeAdapter, ValidationError


def broken_rules(raw: bytes, model: type[BaseModel]) -> set[tuple[object, ...]]:
    """Return the place and the type of each error."""
    try:
        model.model_validate_json(raw)
    except ValidationError as error:
        return {(each["type"], *each["loc"]) for each in error.errors()}
    return set()


def read_leniently(value: Any, kind: Any) -> Any:
    """Read JSON as a type. A field that does not fit keeps its JSON, and a required one that is missing is None."""
    with suppress(ValidationError):
        return _adapter(kind).validate_json(msgspec.json.encode(value))
    arguments = [each for each in get_args(kind) if each is not type(None)]
    if isinstance(value, dict) and isinstance(kind, type) and issubclass(kind, BaseModel):
        fields, rest = {}, dict(value)
        for name, field in kind.model_fields.items():
            if (alias := field.alias or name) in rest:
                fields[name] = read_leniently(rest.pop(alias), field.rebuild_annotation())
            elif field.is_required():
                fields[name] = None
        return kind.model_construct(**rest | fields)
    container = getattr(kind, "__origin__", None)
    if container is list and isinstance(value, list):
        return [read_leniently(item, arguments[0]) for item in value]
    if container is dict and isinstance(value, dict):
        return {name: read_leniently(item, arguments[1]) for name, item in value.items()}
    optional_or_annotated = container not in {list, dict} and (len(arguments) == 1 or hasattr(kind, "__metadata__"))
    return read_leniently(value, arguments[0]) if optional_or_annotated else value


def _adapter(kind: Any) -> TypeAdapter[Any]:
    try:
        return _cached_adapter(kind)
    except TypeError:  # an annotation that cannot be hashed
        return TypeAdapter(kind)


_cached_adapter = lru_cache(maxsize=256)(TypeAdapter)
