"""Reads objects from YAML or JSON as kubectl reads them."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from fivespot.api.yaml_documents import decode_text, load_documents
from fivespot.runtime import ConfigError

__all__ = ["STDIN", "read_objects"]

STDIN: Final = "-"


def read_objects(paths: Iterable[str]) -> list[dict[str, Any]]:
    """Read all objects of the files, in their order; the items of a ``List`` count as objects of their own.

    :param paths: files of YAML or JSON, each with any number of documents; ``-`` is standard input.
    :raises ConfigError: a file cannot be read, or contains something else.
    """
    found: list[dict[str, Any]] = []
    for path in paths:
        shown = "standard input" if path == STDIN else path
        try:
            text = sys.stdin.read() if path == STDIN else decode_text(Path(path).read_bytes())
            for number, document in enumerate(load_documents(text, shown), 1):
                found += _objects(document, f"{shown}: document {number}")
        except OSError as error:
            raise ConfigError(f"{shown}: {error.strerror or error}") from error
        except UnicodeDecodeError as error:
            raise ConfigError(f"{shown}: is not UTF-8 text") from error
        except RecursionError:
            raise ConfigError(f"{shown}: is nested too deeply") from None
    return found


def _objects(document: object, where: str) -> Iterator[dict[str, Any]]:
    if document is None:
        return
    try:
        # kubectl refuses what JSON cannot express.
        plain = json.loads(json.dumps(document, allow_nan=False))
    except (TypeError, ValueError) as error:
        raise ConfigError(f"{where}: cannot be written as JSON: {error}") from None
    if not isinstance(plain, Mapping) or not isinstance(plain.get("kind"), str):
        raise ConfigError(f"{where}: is not a Kubernetes object (it has no kind)")
    items = plain.get("items")
    if plain["kind"].endswith("List") and isinstance(items, list):
        for index, item in enumerate(items):
            yield from _objects(item, f"{where}: item {index + 1}")
        return
    yield dict(plain)
