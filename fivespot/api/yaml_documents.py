"""Reads the documents of YAML or JSON texts as kubectl does."""

from __future__ import annotations

import codecs
import re
from collections.abc import Hashable
from itertools import chain
from typing import Any, Final

import yaml

from fivespot.runtime.errors import ConfigError

__all__ = ["decode_text", "load_documents"]

_INT: Final = "tag:yaml.org,2002:int"
_FLOAT: Final = "tag:yaml.org,2002:float"
_BOOL: Final = "tag:yaml.org,2002:bool"
_LARGEST_WHOLE: Final = 2**63
_TIMESTAMP: Final = "tag:yaml.org,2002:timestamp"
_MERGE: Final = "tag:yaml.org,2002:merge"
_MOST_VALUES: Final = 5_000_000
"""Values of a document with its aliases expanded. A few lines of nested aliases can stand for billions."""


class _Loader(yaml.SafeLoader):
    """Parses YAML as kubectl does: dates and times of day are strings, and keys are unique."""

    bool_values = yaml.SafeLoader.bool_values | {"y": True, "n": False}

    def construct_document(self, node: yaml.Node) -> Any:
        if _count_values(node, {}) > _MOST_VALUES:
            raise ConfigError(f"line {node.start_mark.line + 1}: expands to more than {_MOST_VALUES:,} values")
        return super().construct_document(node)

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        try:
            return super().construct_object(node, deep)
        except (ValueError, LookupError, TypeError, AttributeError):
            # PyYAML converts without checking: 0x_, an integer of 5,000 digits, !!bool maybe.
            raise ConfigError(f"line {node.start_mark.line + 1}: not a valid {node.tag.rpartition(':')[2]}") from None

    def construct_number(self, node: yaml.ScalarNode) -> float:
        # kubectl sends JSON, which it writes without a fraction where there is none.
        number = self.construct_yaml_float(node)
        return int(number) if number.is_integer() and abs(number) < _LARGEST_WHOLE else number

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Hashable, Any]:
        seen: set[Any] = set()
        for key_node, _ in node.value:
            key = key_node.value if isinstance(key_node, yaml.ScalarNode) else None
            if key is not None and key_node.tag != _MERGE:
                if key in seen:
                    where = key_node.start_mark
                    raise ConfigError(f"line {where.line + 1}: the key {key!r} occurs twice in one object")
                seen.add(key)
        return super().construct_mapping(node, deep)


def _count_values(node: yaml.Node, known: dict[yaml.Node, int]) -> int:
    if isinstance(node, yaml.ScalarNode):
        return 1
    if node not in known:
        children = chain.from_iterable(node.value) if isinstance(node, yaml.MappingNode) else node.value
        known[node] = 1 + sum(_count_values(child, known) for child in children)
    return known[node]


# YAML 1.1 has 18:30 as a number in base 60 and 2027-01-01 as a date; Kubernetes' parser has neither.
_Loader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in resolvers if tag not in {_INT, _FLOAT, _TIMESTAMP}]
    for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
}

_Loader.add_implicit_resolver(
    _INT,
    re.compile(r"^(?:[-+]?0b[0-1_]+|[-+]?0o?[0-7_]+|[-+]?(?:0|[1-9][0-9_]*)|[-+]?0x[0-9a-fA-F_]+)$"),
    list("-+0123456789"),
)

_Loader.add_implicit_resolver(
    _FLOAT,
    re.compile(
        r"^(?:[-+]?(?:[0-9][0-9_]*(?:\.[0-9_]*)?|\.[0-9][0-9_]*)(?:[eE][-+]?[0-9]{1,2})?"
        r"|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$"
    ),
    list("-+0123456789."),
)

_Loader.add_implicit_resolver(_BOOL, re.compile("^[yYnN]$"), list("yYnN"))
_Loader.add_constructor(_FLOAT, _Loader.construct_number)


def decode_text(raw: bytes) -> str:
    """Decode a file as UTF-8, or as UTF-16 if it has that byte order mark, like the output of Windows PowerShell.

    :raises UnicodeDecodeError: it is neither.
    """
    return raw.decode("utf-16" if raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig")


def load_documents(text: str, source: str) -> list[Any]:
    """Parse every document of a text; an empty one is None.

    :param source: its name in messages.
    :raises ConfigError: the text is not valid YAML, has a duplicate key, is nested too deeply or is too large.
    """
    try:
        return list(yaml.load_all(text, _Loader))
    except yaml.YAMLError as error:
        raise ConfigError(f"{source}: is not valid YAML: {error}") from error
    except RecursionError:
        raise ConfigError(f"{source}: is nested too deeply") from None
    except ConfigError as error:
        raise ConfigError(f"{source}: {error}") from error
