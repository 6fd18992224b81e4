"""The pages on reliability and on faults name tests and modules that exist."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("page", ["reliability.md", "faults-found.md"])
def test_every_test_that_is_named_exists(page: str) -> None:
    named = re.findall(r"`(tests/[\w/]+\.py)::(\w+)`", (ROOT / "docs" / page).read_text())
    assert named
    assert [name for file, name in named if f"def {name}(" not in (ROOT / file).read_text()] == []


def test_every_place_of_a_repair_exists() -> None:
    rows = [line.split("|") for line in (ROOT / "docs" / "faults-found.md").read_text().splitlines() if "::" in line]
    places = [place for row in rows for place in re.findall(r"`(.+?)`", row[4])]
    assert places
    assert [place for place in places if not (ROOT / "fivespot" / place).exists()] == []
