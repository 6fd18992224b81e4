"""The kept sample: the mutants that were drawn, each with the test that caught it last."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import astuple
from pathlib import Path

from .mutants import Mutant, Site, draw

__all__ = ["read_sample", "replenish", "write_sample"]


def read_sample(file: Path) -> dict[Mutant, str | None]:
    """Return the mutants in a file with the ids of their tests; nothing if there is no file."""
    entries = map(json.loads, file.read_text().splitlines() if file.exists() else ())
    return {Mutant(Site(*entry["site"]), entry["replacement"]): entry["test"] for entry in entries}


def write_sample(file: Path, tests: Mapping[Mutant, str | None]) -> None:
    """Write one line for each mutant, sorted by site."""
    with file.open("w") as lines:
        for mutant in sorted(tests, key=astuple):
            entry = {"site": astuple(mutant.site), "replacement": mutant.replacement, "test": tests[mutant]}
            lines.write(json.dumps(entry) + "\n")


def replenish(kept: Collection[Mutant], strata: Mapping[str, Sequence[Mutant]], size: int, seed: int) -> list[Mutant]:
    """Return the kept mutants whose code still exists, and newly drawn ones up to ``size``."""
    sample = [mutant for mutants in strata.values() for mutant in mutants if mutant in kept]
    others = {name: [mutant for mutant in mutants if mutant not in kept] for name, mutants in strata.items()}
    return sample + draw(others, max(0, size - len(sample)), seed)
