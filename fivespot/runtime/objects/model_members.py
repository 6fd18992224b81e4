"""Reads a model's fields (*members*) by API name, whichever library it is from, and serializes pydantic models."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Final

import msgspec

SCALARS: Final = frozenset({str, int, float, bool, type(None)})
_TEXT: Final = frozenset({str})
_MASK: Final = "**********"


def is_generated(model: Any) -> bool:
    """Whether a class or an instance is a model of kubernetes_asyncio."""
    return hasattr(model, "openapi_types") and hasattr(model, "attribute_map")


@lru_cache(maxsize=2048)
def names_of(kind: Any) -> Mapping[str, str] | None:
    """Map the attributes of a model's class to their names in the API; None if the class is no model."""
    if is_generated(kind):
        return dict(kind.attribute_map)
    if hasattr(kind, "__pydantic_fields__"):
        return {name: field.serialization_alias or name for name, field in kind.__pydantic_fields__.items()}
    if issubclass(kind, msgspec.Struct):
        return dict(zip(kind.__struct_fields__, kind.__struct_encode_fields__, strict=True))
    return {field.name: field.name for field in dataclasses.fields(kind)} if dataclasses.is_dataclass(kind) else None


def undeclared_of(model: Any) -> Mapping[str, Any]:
    """Return the members that a model keeps although it does not declare them."""
    if hasattr(type(model), "__pydantic_fields__"):
        return getattr(model, "__pydantic_extra__", None) or {}
    return getattr(model, "_undeclared", {})


def members_of(value: Any) -> dict[str, Any] | None:
    """Return the members of a model or a dictionary as they are, in a new dictionary; None for any other value."""
    if type(value) is dict and _TEXT.issuperset(map(type, value)):
        return value.copy()
    if isinstance(value, dict):
        return {key if isinstance(key, str) else str(getattr(key, "value", key)): each for key, each in value.items()}
    kind: Any = type(value)
    if (names := names_of(kind)) is None:
        return None
    members = {name: getattr(value, attribute, None) for attribute, name in names.items()}
    members.update(undeclared_of(value))
    return members


def unwrapped(value: Any) -> Any:
    """Return what a ``RootModel`` holds, and any other value as it is."""
    return unwrapped(value.root) if getattr(type(value), "__pydantic_root_model__", False) else value


def is_secret(value: Any) -> bool:
    """Whether a value is a ``SecretStr`` or the like."""
    return hasattr(type(value), "get_secret_value")


def revealed(secret: Any) -> Any:
    """Return the value of a secret as JSON, in the form in which pydantic reads it."""
    from pydantic_core import to_jsonable_python  # noqa: PLC0415 - loaded by whoever made the secret

    value = secret.get_secret_value()
    return _fix_dump(value, to_jsonable_python(value, by_alias=True), merging=False)


def dump_pydantic(model: Any, *, merging: bool) -> Any:
    """Return a pydantic model as JSON, with secrets unmasked. None is sent only where omitting it would differ.

    :param merging: for a merge patch, in which a null would remove the field, so None is left out.
    """
    return _fix_dump(model, model.model_dump(mode="json", by_alias=True), merging=merging)


def _fix_dump(value: Any, dumped: Any, *, merging: bool) -> Any:
    """Unmask the secrets in ``dumped``, pydantic's JSON of ``value``, and drop needless nulls.

    Where a custom serializer has changed the shape, its output is used as it is.
    """
    if type(value) in SCALARS or _is_flat(value):
        return dumped
    kind: Any = type(value)
    if isinstance(dumped, dict) and _is_plain_model(kind):
        return _fix_members(value, dumped, merging=merging)
    value = unwrapped(value)
    if is_secret(value):
        return revealed(value) if dumped in (_MASK, str(value)) else dumped
    if isinstance(dumped, list) and hasattr(value, "__len__") and len(value) == len(dumped):
        # A merge patch replaces a list, so a null in an item removes nothing.
        return [_fix_dump(*pair, merging=False) for pair in zip(value, dumped, strict=True)]
    if not isinstance(dumped, dict):
        return dumped
    if isinstance(value, Mapping) and len(value) == len(dumped):
        pairs = zip(dumped.items(), value.values(), strict=True)
        return {name: _fix_dump(value.get(name, member), each, merging=merging) for (name, each), member in pairs}
    return _fix_members(value, dumped, merging=merging)


def _fix_members(model: Any, dumped: dict[str, Any], *, merging: bool) -> dict[str, Any]:
    members = members_of(model) or {}
    return {
        name: _fix_dump(members.get(name), each, merging=merging)
        for name, each in dumped.items()
        if each is not None or (not merging and _sends_null(model, name))
    }


@lru_cache(maxsize=2048)
def _is_plain_model(kind: Any) -> bool:
    """Whether a class is a model with fields, and nothing else. A class of pydantic is slow to deny an attribute."""
    is_wrapper = getattr(kind, "__pydantic_root_model__", False) or hasattr(kind, "get_secret_value")
    return names_of(kind) is not None and not is_wrapper and not issubclass(kind, Mapping)


def _is_flat(value: Any) -> bool:
    """Whether a value is a list or a dictionary of scalars, which holds neither a secret nor a model."""
    if type(value) is dict:
        return SCALARS.issuperset(map(type, value.values()))
    return type(value) is list and SCALARS.issuperset(map(type, value))


def _sends_null(model: Any, name: str) -> bool:
    kind: Any = type(model)
    if (found := _null_rules(kind).get(name)) is None:
        return name in undeclared_of(model)
    attribute, always, nullable = found
    return always or (nullable and attribute in getattr(model, "__pydantic_fields_set__", ()))


@lru_cache(maxsize=2048)
def _null_rules(kind: Any) -> Mapping[str, tuple[str, bool, bool]]:
    """For each field: its attribute, whether its absence is read as other than None, and whether it is nullable."""
    rules = {}
    for attribute, field in getattr(kind, "__pydantic_fields__", {}).items():
        extras = [field.json_schema_extra, *(getattr(each, "keys", None) for each in field.metadata)]
        nullable = any(isinstance(each, dict) and each.get("nullable") for each in extras)
        rules[field.serialization_alias or attribute] = (attribute, field.default is not None, nullable)
    return rules
