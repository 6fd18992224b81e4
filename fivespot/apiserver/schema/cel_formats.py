"""The named formats of Kubernetes' CEL library, such as ``format.dns1123Label().validate(self)``.

A function of ours cannot return an optional. It returns a list of at most one value instead, and
:func:`with_optionals` appends the lookup that makes an optional of that list.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

from fivespot.apiserver.protocol.names import (
    label1035_problem,
    label_problem,
    qualified_problem,
    subdomain_problem,
    value_problem,
)

from .cel_library import Function
from .formats import FORMATS

_Check = Callable[[str], str]

_TOKEN: Final = re.compile(
    r"""
    //.* | [rR](?P<raw>"{3}|'{3}|["'])[\s\S]*?(?P=raw) | (?P<quote>"{3}|'{3}|["'])(?:\\.|[^\\])*?(?P=quote)
    | (?P<optional>\.\s*validate\s*|\bformat\.named\s*)?(?P<open>\() | \)
    """,
    re.VERBOSE,
)
"""Parentheses, and the comments and strings in which they do not count."""


def _as_prefix(check: _Check) -> _Check:
    return lambda text: check(re.sub(r".-\Z", "a", text))


def _of_schema(name: str, problem: str) -> _Check:
    return lambda text: "" if FORMATS[name](text) else problem


_NAMES: Final = {
    "dns1123Label": label_problem,
    "dns1123Subdomain": subdomain_problem,
    "dns1035Label": label1035_problem,
}
_CHECKS: Final[Mapping[str, _Check]] = {
    **_NAMES,
    **{f"{name}Prefix": _as_prefix(check) for name, check in _NAMES.items()},
    "qualifiedName": qualified_problem,
    "labelValue": value_problem,
    "uri": _of_schema("uri", "invalid URI"),
    "uuid": _of_schema("uuid", "does not match the UUID format"),
    "byte": _of_schema("byte", "invalid base64"),
    "date": _of_schema("date", "invalid date"),
    "datetime": _of_schema("date-time", "invalid datetime"),
}


def _named(name: str) -> list[dict[str, str]]:
    return [{"format": name}] if name in _CHECKS else []


def _validate(boxed: Mapping[str, str], text: str) -> list[list[str]]:
    problem = _CHECKS[boxed["format"]](text)
    return [[problem]] if problem else []


FORMAT_FUNCTIONS: Final = (
    *(Function(f"format.{name}", (), "MAP", partial(dict, format=name), member=False) for name in _CHECKS),
    Function("format.named", ("STRING",), "LIST", _named, member=False),
    Function("validate", ("MAP", "STRING"), "LIST", _validate),
)


def with_optionals(expression: str) -> str:
    """Append ``[?0]`` to each call of a function that returns an optional in Kubernetes."""
    closers: list[str] = []

    def rewrite(token: re.Match[str]) -> str:
        if token["open"]:
            closers.append(")[?0]" if token["optional"] else ")")
        return closers.pop() if token[0] == ")" and closers else token[0]

    return _TOKEN.sub(rewrite, expression)
