"""Conditions as the API conventions define them, as pure functions over plain lists."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from functools import partial
from typing import Any, Literal

import msgspec

from .timestamps import rfc3339

ConditionStatus = Literal["True", "False", "Unknown"]


class Condition(msgspec.Struct, frozen=True):
    """A statement of a controller about one aspect of an object (API conventions, "Typical status properties").

    The transition time is not part of it: :func:`set_conditions` derives it. As the type of a field of a pydantic
    model it has the schema of ``metav1.Condition``, and what is read there keeps its time and generation.
    """

    type: str
    status: ConditionStatus
    reason: str
    message: str = ""

    @classmethod
    def __get_pydantic_core_schema__(cls, source: Any, handler: Any) -> Any:
        from pydantic_core import core_schema as core  # noqa: PLC0415 - loaded by the caller

        text = core.str_schema()
        required = {"type": text, "status": core.literal_schema(["True", "False", "Unknown"])}
        optional = {
            "reason": text,
            "message": text,
            "lastTransitionTime": text,
            "observedGeneration": core.int_schema(),
        }
        fields = {
            name: core.typed_dict_field(schema, required=name in required)
            for name, schema in (required | optional).items()
        }
        read = core.no_info_after_validator_function(
            partial(msgspec.convert, type=StoredCondition), core.typed_dict_schema(fields)
        )
        return core.no_info_wrap_validator_function(
            lambda value, validate: value if isinstance(value, Condition) else validate(value),
            read,
            serialization=core.plain_serializer_function_ser_schema(msgspec.to_builtins),
        )


class StoredCondition(Condition, frozen=True, rename="camel"):
    """A condition that was read from a status."""

    reason: str = ""
    last_transition_time: str | msgspec.UnsetType = msgspec.UNSET
    observed_generation: int | msgspec.UnsetType = msgspec.UNSET


def find_condition(conditions: object, type_: str) -> Mapping[str, Any] | None:
    """Find the first entry of that type; anything that is no list of objects has none."""
    if not isinstance(conditions, list):
        return None
    for entry in conditions:
        if isinstance(entry, dict):
            if entry.get("type") == type_:
                return entry
        elif isinstance(entry, Condition) and entry.type == type_:
            return dict(msgspec.to_builtins(entry))
    return None


def set_conditions(
    existing: object,
    wanted: Iterable[Condition],
    *,
    absent: Sequence[str] = (),
    generation: int,
    now: datetime,
) -> list[dict[str, Any]]:
    """Make the new conditions list: ``wanted`` ones set, ``absent`` ones removed, all others untouched and in place.

    ``lastTransitionTime`` moves only when the status of a condition changes; ``observedGeneration`` is the
    generation that the caller looked at.
    """
    result: list[dict[str, Any]] = []
    ours = {condition.type: condition for condition in wanted}
    gone = set(absent)
    placed = set()
    for given in existing if isinstance(existing, list) else ():
        entry = given
        if not isinstance(entry, dict):
            if not isinstance(given, Condition):
                continue
            entry = msgspec.to_builtins(given)
        type_ = str(entry.get("type"))
        if type_ in gone or type_ in placed:
            continue
        condition = ours.get(type_)
        if condition is None:
            result.append(dict(entry))
            continue
        placed.add(type_)
        since = entry.get("lastTransitionTime")
        if entry.get("status") != condition.status or not since:
            since = rfc3339(now)
        result.append(_entry(condition, since, generation))
    result.extend(_entry(each, rfc3339(now), generation) for type_, each in ours.items() if type_ not in placed)
    return result


def _entry(condition: Condition, since: str, generation: int) -> dict[str, Any]:
    return {
        "type": condition.type,
        "status": condition.status,
        "reason": condition.reason,
        "message": condition.message,
        "lastTransitionTime": since,
        "observedGeneration": generation,
    }
