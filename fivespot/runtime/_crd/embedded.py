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
from fivespot.runtime.objects.model_members import is_generated
from fivespot.runtime.objects.models import CONTAINER, fields_of, generated_library, read_generated

Schema = dict[str, Any]

_TEXT: Final = {"type": "string"}
_TEXTS: Final = {"type": "object", "additionalProperties": _TEXT}
_INT32: Final = {"minimum": -(2**31), "maximum": 2**31 - 1}
"""As bounds, because not every supported release of Kubernetes checks the format."""
_NUMBER: Final = r"([0-9]+(\.[0-9]*)?|\.[0-9]+)"
_QUANTITY: Final = f"^[-+]?{_NUMBER}([KMGTPE]i|[numkMGTPE]|[eE][-+]?[0-9]+)?$"
"""The grammar in the documentation of ``resource.Quantity``."""
_PLAIN: Final[dict[str, Schema]] = {
    "str": _TEXT,
    "int": {"type": "integer", "format": "int32", **_INT32},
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
    "available", "capacityMultiplier", "consumed", "consumedCapacity", "deviceMultiplier", "maximumVolumeSize",
    "perContainer", "perPod", "quantity", "step", "tolerance", "total", "validValues",
})  # fmt: skip
"""Fields that hold quantities. The models call them strings, but people also write ``cpu: 2``."""
_INT64: Final = frozenset({
    "activeDeadlineSeconds", "capacity", "count", "defaultUser", "deletionGracePeriodSeconds", "expirationSeconds",
    "fsGroup", "generation", "gid", "gracePeriodSeconds", "int", "ints", "maxItems", "maxLength", "maxProperties",
    "minItems", "minLength", "minProperties", "nodeAllocatableUpdatePeriodSeconds", "observedGeneration",
    "remainingItemCount", "resourceSliceCount", "revision", "runAsGroup", "runAsUser", "seconds", "sizeBytes",
    "startingDeadlineSeconds", "supplementalGroups", "terminationGracePeriodSeconds", "tolerationSeconds", "uid",
    "user",
})  # fmt: skip
"""Integers of 64 bits. The models do not tell them from the others, which have 32."""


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
    if kind == "str" and field in _QUANTITIES:
        return {INT_OR_STRING: True, "pattern": _QUANTITY}
    if kind == "object" and field in _INT_OR_STRING:
        return {INT_OR_STRING: True, **_INT32}
    if kind == "int" and field in _INT64:
        return {"type": "integer", "format": "int64"}
    if kind in _PLAIN:
        return dict(_PLAIN[kind])
    if kind == "object" or kind in trail:
        return {PRESERVE: True}
    if container := CONTAINER.fullmatch(kind):
        # A list of requests has names, and a map of them quantities.
        inner = _schema(container[2] or container[4], "" if container[1] and field == "requests" else field, trail)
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
