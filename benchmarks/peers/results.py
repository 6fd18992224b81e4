"""The samples of a series, and the rows that they become."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from math import ceil
from statistics import median

from benchmarks._report import Row

START = "cold start (s)"
IDLE_MEMORY = "memory, idle (MiB)"
FLIP_CPU = "CPU time, {} (s)"
FIRST_CREATE = "first create, {} (ms)"

Samples = dict[tuple[int, str], list[float]]
"""(Number of objects, figure) -> the values of one program."""


def new_samples() -> Samples:
    """Return samples to append to."""
    return defaultdict(list)


def label(objects: int, figure: str) -> str:
    """Return the first cell of a figure's row."""
    return f"{objects:,} objects: {figure}"


def rows(series: Mapping[str, Samples]) -> list[Row]:
    """Return a row for each figure, with each program's value and the ratios of the first program to the others."""
    summaries = {program: _summary(samples) for program, samples in series.items()}
    ours, *others = summaries
    return [
        {"what": what}
        | {program: summary[what] for program, summary in summaries.items()}
        | {f"ratio to {other}": value / summaries[other][what] for other in others}
        for what, value in summaries[ours].items()
    ]


def _summary(samples: Samples) -> dict[str, float]:
    found = {}
    for (objects, figure), values in samples.items():
        if figure == FIRST_CREATE:
            found[label(objects, figure.format("p50"))] = median(values)
            found[label(objects, figure.format("p99"))] = sorted(values)[ceil(len(values) * 99 / 100) - 1]
        else:
            found[label(objects, figure)] = median(values)
    return found
