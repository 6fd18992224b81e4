"""Models of kubernetes_asyncio as fields of pydantic models, with the schema that their type hints give."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final

import msgspec
from pydantic import GetCoreSchemaHandler, GetJsonSchemaHandler
from pydantic.json_schema import JsonSchemaValue
from pydantic_core import CoreSchema, core_schema

from fivespot.runtime._crd.annotations import INT_OR_STRING, PRESERVE
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects.models import CONTAINER, fields_of, generated_library, is_generated, read_generated

Schema = dict[str, Any]

_TEXT: Final = {"type": "string"}
_TEXTS: Final = {"type": "object", "additionalProperties": _TEXT}
_PLAIN: Final[dict[str, Schema]] = {
    "str": _TEXT,
    "int": {"type": "integer"},
    "float": {"type": "number"},
    "bool": {"type": "boolean"},
    "datetime": {"type": "string", "format": "date-time"},
    # What a template may set; the rest is the server's.
    "V1ObjectMeta": {
        "type": "object",
        "properties": {
            "name": _TEXT,
            "namespace": _TEXT,
            "labels": _TEXTS,
            "annotations": _TEXTS,
            "finalizers": {"type": "array", "items": _TEXT},
        },
    },
}
_INT_OR_STRING: Final = frozenset({"maxSurge", "maxUnavailable", "minAvailable", "port", "targetPort"})
"""Fields of the type ``object`` that are an IntOrString. The others hold any JSON."""
_QUANTITIES: Final = frozenset({
    "allocatable", "allocatedResources", "averageValue", "capacity", "default", "defaultRequest", "divisor", "hard",
    "limits", "max", "maxLimitRequestRatio", "min", "overhead", "podFixed", "requests", "sizeLimit", "used",
})  # fmt: skip
"""Fields that hold quantities. The models call them strings, but people also write ``cpu: 2``."""


@dataclass(frozen=True, slots=True)
class BuiltIn:
    """The annotation behind :data:`fivespot.runtime.models.Embedded`."""

    def __get_pydantic_core_schema__(self, source: Any, handler: GetCoreSchemaHandler) -> CoreSchema:
        if not is_generated(source):
            raise TypeError(f"Embedded takes a model of kubernetes_asyncio, such as V1PodTemplateSpec, not {source!r}")

        def read(value: Any) -> Any:
            try:
                return value if isinstance(value, source) else read_generated(source, value)
            except ProtocolError as error:
                raise ValueError(str(error)) from None

        write = core_schema.plain_serializer_function_ser_schema(
            lambda value: msgspec.to_builtins(value, enc_hook=fields_of)
        )
        return core_schema.no_info_plain_validator_function(read, serialization=write, metadata={"model": source})

    def __get_pydantic_json_schema__(self, schema: CoreSchema, handler: GetJsonSchemaHandler) -> JsonSchemaValue:
        return _schema(schema["metadata"]["model"].__name__, "", ())


def _schema(kind: str, field: str, trail: tuple[str, ...]) -> Schema:
    """Convert a type as the models write it, such as ``list[V1Container]``; ``trail`` has the models around it."""
    if (kind == "str" and field in _QUANTITIES) or (kind == "object" and field in _INT_OR_STRING):
        return {INT_OR_STRING: True}
    if kind in _PLAIN:
        return dict(_PLAIN[kind])
    if kind == "object" or kind in trail:
        return {PRESERVE: True}
    if container := CONTAINER.fullmatch(kind):
        inner = _schema(container[2] or container[4], field, trail)
        return {"type": "array", "items": inner} if container[1] else {"type": "object", "additionalProperties": inner}
    model = getattr(generated_library()[0], kind)
    properties = {
        name: _schema(model.openapi_types[attribute], name, (*trail, kind))
        for attribute, name in model.attribute_map.items()
    }
    required = _required(model)
    return {"type": "object", "properties": properties, **({"required": required} if required else {})}


def _required(model: Any) -> list[str]:
    """Find the required fields, which only their setters know."""
    lenient = generated_library()[1]
    probe = model(local_vars_configuration=lenient)
    probe.local_vars_configuration = type(lenient)()
    required = []
    for attribute, name in model.attribute_map.items():
        try:
            setattr(probe, attribute, None)
        except ValueError:
            required.append(name)
    return required
