"""Draw the charts of benchmarks/README.md from the rows of the benchmark."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from benchmarks._report import Row

from .results import FLIP_CPU, IDLE_MEMORY, START, label

_COLOURS = {
    "fivespot": "#0b6fb8",
    "pydantic": "#6bb7e8",
    "apply": "#7a5cc6",
    "controller-runtime": "#d9822b",
    "kube-rs": "#3f8f5b",
}
_OTHER = "#8a8f98"


def _values(rows: Sequence[Row], objects: int, figure: str) -> dict[str, float]:
    """Return each program's value of a figure."""
    row = {row["what"]: row for row in rows}[label(objects, figure)]
    return {name: value for name, value in row.items() if name != "what" and not name.startswith("ratio")}


def _lines(figure: str, axes: Axes, rows: Sequence[Row], sizes: Sequence[int]) -> None:
    by_size = [_values(rows, size, figure) for size in sizes]
    for name in by_size[0]:
        axes.plot(sizes, [values[name] for values in by_size], "o-", label=name, color=_COLOURS.get(name, _OTHER))
    axes.set_xticks(sizes, [f"{size:,}" for size in sizes])
    axes.set(xlabel="objects", ylim=(0, None))
    axes.legend(frameon=False)


def _bars(axes: Axes, rows: Sequence[Row], sizes: Sequence[int]) -> None:
    values = _values(rows, sizes[0], FLIP_CPU.format("on"))
    bars = axes.barh(list(values), list(values.values()), 0.6, color=[_COLOURS.get(name, _OTHER) for name in values])
    axes.bar_label(bars, fmt="%.2f", padding=3)
    axes.invert_yaxis()
    axes.set(xmargin=0.12)


def draw_charts(rows: Sequence[Row], sizes: Sequence[int], folder: Path) -> None:
    """Write the three charts into a folder.

    :param sizes: the numbers of objects, beginning with the one that was flipped.
    """
    folder.mkdir(parents=True, exist_ok=True)
    for name, draw, title in (
        ("memory", partial(_lines, IDLE_MEMORY), "Resident memory when idle (MiB)"),
        ("start", partial(_lines, START), "Cold start until every object is reconciled (s)"),
        ("flip", _bars, f"CPU time to turn {sizes[0]:,} objects on (s)"),
    ):
        figure = Figure((6.4, 3.0), layout="constrained")
        axes = figure.subplots()
        axes.spines[["top", "right"]].set_visible(False)
        axes.set_title(title)
        draw(axes, rows, sizes)
        figure.savefig(folder / f"performance-{name}.png", dpi=120)
