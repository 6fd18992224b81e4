"""The examples and tables on the pages of the kinds that build on something else."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import yaml

from .schedule_kinds import COMPOSITE, MIRROR, Json

DOCS = Path(__file__).resolve().parents[2] / "docs"
COMBINING = ("ManualSchedule", COMPOSITE, MIRROR)
"""The kinds that share a page, on which each has a section."""


def page_of(kind: str) -> Path:
    """Return the page that describes a kind."""
    [page] = DOCS.glob("*/combining.md" if kind in COMBINING else f"*/{kind.lower()}.md")
    return page


def tables(kind: str, first_column: str) -> Iterator[tuple[list[Json], list[list[str]]]]:
    """Yield the objects above each table of a kind's page that begins with this column, and its rows."""
    text = page_of(kind).read_text()
    if kind in COMBINING:
        text = text.partition(f"\n## {kind}\n")[2].partition("\n## ")[0]
    for table in re.finditer(rf"^\| {re.escape(first_column)} \|.*\n.*\n((?:\|.*\n)+)", text, re.MULTILINE):
        blocks = re.findall(r"^```yaml\n(.*?)^```$", text[: table.start()], re.MULTILINE | re.DOTALL)
        rows = [[cell.strip(" `") for cell in row.strip("|").split("|")] for row in table[1].splitlines()]
        yield [document for block in blocks for document in yaml.safe_load_all(block)], rows
