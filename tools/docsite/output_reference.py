"""What ``fivespot why`` and ``fivespot report`` print. ``outputs.yaml`` describes each word, problem and column."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TypedDict, cast

import yaml

from fivespot.lending.problems import Code, Problem
from fivespot.views.server import Word

from .markup import table


class Column(TypedDict):
    """A column of a table, and its keys in JSON and CSV."""

    keys: list[str]
    means: str


class Outputs(TypedDict):
    """The content of ``outputs.yaml``."""

    words: dict[str, str]
    problems: dict[str, str]
    totals: dict[str, Column]
    lendings: dict[str, Column]


def described_outputs() -> Outputs:
    """Read ``outputs.yaml``."""
    return cast("Outputs", yaml.safe_load(Path(__file__).with_name("outputs.yaml").read_text(encoding="utf-8")))


def why_reference() -> Iterator[str]:
    """Yield the tables of the words for a server, and of the problems. The code says which there are."""
    outputs = described_outputs()
    yield "## Where a server is"
    yield table(("The server is", "Meaning"), [(word, outputs["words"][word]) for word in Word])
    yield "## Problems"
    rows = [(f"`{code}`", Problem(code, "", "").severity.name.lower(), outputs["problems"][code]) for code in Code]
    yield table(("Code", "Severity", "Meaning"), rows)


def report_reference() -> Iterator[str]:
    """Yield the tables of the report's columns."""
    outputs = described_outputs()
    yield "## The columns"
    yield _columns(outputs["totals"])
    yield "## The columns of `--each`"
    yield _columns(outputs["lendings"])


def _columns(columns: Mapping[str, Column]) -> str:
    rows = [(name, ", ".join(f"`{key}`" for key in each["keys"]), each["means"]) for name, each in columns.items()]
    return table(("Column", "JSON and CSV", "Meaning"), rows)
