"""Options and reports shared by all benchmarks."""

from __future__ import annotations

import argparse
import json
import platform
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

REPOSITORY = Path(__file__).resolve().parents[1]

Row = Mapping[str, Any]
"""One line of a table: column -> value. The first column names what was measured."""


def parser(name: str, description: str | None, *, formats: bool = True) -> argparse.ArgumentParser:
    """Return a parser with the options that all benchmarks share."""
    made = argparse.ArgumentParser(prog=f"./dev bench {name}", description=(description or "").partition("\n")[0])
    if formats:
        made.add_argument("-o", "--output", choices=["table", "json"], default="table", help="default: %(default)s")
    return made


def positive(text: str) -> int:
    """Read an option's value as a whole number from 1 up."""
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number from 1 up")
    return int(text)


def report(given: argparse.Namespace, about: str, rows: Sequence[Row]) -> None:
    """Print the rows as a table or as JSON.

    :param about: what was measured, in words and sizes.
    """
    if given.output == "json":
        settings = {name: value for name, value in vars(given).items() if name != "output" and value is not None}
        print(json.dumps({"about": about, "python": platform.python_version(), **settings, "rows": rows}, indent=1))
        return
    print(about)
    columns = list(dict.fromkeys(column for row in rows for column in row))
    cells = [columns, *([cell(row.get(column, "")) for column in columns] for row in rows)]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    for line in cells:
        first, *others = (
            text.ljust(w) if at == 0 else text.rjust(w) for at, (text, w) in enumerate(zip(line, widths, strict=True))
        )
        print("  ".join([first, *others]).rstrip())


def progress(text: str) -> None:
    """Name the current step on standard error."""
    sys.stderr.write(f"bench: {text}\n")


def cell(value: object) -> str:
    """Format a value for a table."""
    if isinstance(value, float):
        return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.3g}"
    return f"{value:,}" if isinstance(value, int) and not isinstance(value, bool) else str(value)
