"""The wire format of protobuf."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any


class ProtobufError(ValueError):
    """The bytes are not the protobuf encoding of a supported message."""


def wire_fields(raw: Any) -> Iterator[tuple[int, Any]]:
    """Numbers and raw values of a message: an int, or the bytes."""
    if not isinstance(raw, bytes):
        raise ProtobufError("a message is not of bytes")
    position = 0
    while position < len(raw):
        tag, position = _varint(raw, position)
        number, wire = tag >> 3, tag & 7
        if wire == 0:
            value, position = _varint(raw, position)
            yield number, value
            continue
        if wire == 2:
            size, position = _varint(raw, position)
        elif wire in {1, 5}:
            size = 8 if wire == 1 else 4
        else:
            raise ProtobufError(f"illegal wireType {wire}")
        if position + size > len(raw):
            raise ProtobufError("unexpected EOF")
        yield number, raw[position : position + size]
        position += size


def _varint(raw: bytes, position: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        if position >= len(raw) or shift > 63:
            raise ProtobufError("unexpected EOF")
        byte = raw[position]
        position += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, position
        shift += 7
