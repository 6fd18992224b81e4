"""The causes of a validation error, worded as apimachinery's ``field`` package words them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fivespot.apiserver.protocol.status import FieldCause
from fivespot.apiserver.schema.validation import format_value


def invalid_value(field: str, value: Any, detail: str) -> FieldCause:
    return FieldCause(field, "FieldValueInvalid", f"Invalid value: {format_value(value)}: {detail}")


def required_value(field: str, detail: str = "") -> FieldCause:
    return FieldCause(field, "FieldValueRequired", f"Required value: {detail}" if detail else "Required value")


def duplicate_value(field: str, value: Any) -> FieldCause:
    return FieldCause(field, "FieldValueDuplicate", f"Duplicate value: {format_value(value)}")


def forbidden_field(field: str, detail: str) -> FieldCause:
    return FieldCause(field, "FieldValueForbidden", f"Forbidden: {detail}")


def unsupported_value(field: str, value: Any, supported: Sequence[str]) -> FieldCause:
    listed = ", ".join(f'"{each}"' for each in supported)
    message = f"Unsupported value: {format_value(value)}: supported values: {listed}"
    return FieldCause(field, "FieldValueNotSupported", message)
