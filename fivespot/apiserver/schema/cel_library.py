"""Functions of Kubernetes' CEL library."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Final


@dataclass(frozen=True, slots=True)
class Function:
    """An overload: CEL types of arguments and result; members are called on their first argument."""

    name: str
    takes: Sequence[str]
    returns: str
    call: Callable[..., Any]
    member: bool = True


def _is_sorted(values: Sequence[Any]) -> bool:
    return all(values[number] <= values[number + 1] for number in range(len(values) - 1))


def _find(text: str, pattern: str) -> str:
    found = re.search(pattern, text)
    return found.group() if found else ""


def _find_all(text: str, pattern: str) -> list[str]:
    return [found.group() for found in re.finditer(pattern, text)]


def _index(values: Sequence[Any], wanted: Any) -> int:
    return list(values).index(wanted) if wanted in list(values) else -1


def _last_index(values: Sequence[Any], wanted: Any) -> int:
    found = [number for number, value in enumerate(values) if value == wanted]
    return found[-1] if found else -1


FUNCTIONS: Final = (
    Function("isSorted", ("LIST",), "BOOL", _is_sorted),
    Function("sum", ("LIST",), "DYN", lambda values: sum(values) if values else 0),
    Function("min", ("LIST",), "DYN", min),
    Function("max", ("LIST",), "DYN", max),
    Function("indexOf", ("LIST", "DYN"), "INT", _index),
    Function("lastIndexOf", ("LIST", "DYN"), "INT", _last_index),
    Function("find", ("STRING", "STRING"), "STRING", _find),
    Function("findAll", ("STRING", "STRING"), "LIST", _find_all),
)
