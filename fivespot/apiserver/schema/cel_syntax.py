"""Syntax trees of CEL expressions, read from the protobuf form that the CEL library gives."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from fivespot.apiserver.protocol.wire import wire_fields

from .cel import serialized


@dataclass(frozen=True, slots=True)
class Expression:
    """A node of a syntax tree, in which macros are expanded.

    :param kind: ``constant``, ``identifier``, ``select``, ``has``, ``call``, ``list``, ``map`` or ``loop``.
    :param name: of the identifier, field or function; the text of a string constant.
    :param parts: operands, with the target of a call first; of a loop its range, start, condition, step and result.
    :param variables: of a loop: its result, and one or two for each round ("" for no second).
    """

    kind: str
    name: str = ""
    parts: tuple[Expression, ...] = ()
    variables: tuple[str, ...] = ()


@lru_cache(maxsize=2048)
def parse(expression: str) -> Expression:
    """Parse a valid expression."""
    # A ParsedExpr inside an Any, of the package cel.expr.
    return _expression(_fields(_fields(serialized(expression))[2][0])[2][0])


def _fields(raw: bytes) -> defaultdict[int, list[Any]]:
    found = defaultdict(list)
    for number, value in wire_fields(raw):
        found[number].append(value)
    return found


def _expression(raw: bytes) -> Expression:
    # Field 2 is the id; the number of the other field is the kind.
    number, content = next((number, value) for number, value in wire_fields(raw) if number != 2)
    fields = _fields(content)

    def text(field: int) -> str:
        return b"".join(fields[field]).decode()

    def parts(*numbers: int) -> tuple[Expression, ...]:
        return tuple(_expression(each) for field in numbers for each in fields[field])

    match number:
        case 3:
            return Expression("constant", text(6))
        case 4:
            return Expression("identifier", text(1))
        case 5:
            return Expression("has" if fields[3] else "select", text(2), parts(1))
        case 6:
            return Expression("call", text(2), parts(1, 3))
        case 7:
            return Expression("list", parts=parts(1))
        case 9:
            return Expression("loop", parts=parts(2, 4, 5, 6, 7), variables=(text(3), text(1), text(8)))
    return Expression("map")
