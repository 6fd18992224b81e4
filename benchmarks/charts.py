"""Draw the charts of docs/performance.md from the measurements in benchmarks/peers.json."""

from __future__ import annotations

import json
from statistics import median

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ._report import REPOSITORY, parser, progress

Series = dict[str, dict[str, list[float]]]
"""Program -> number of objects, or direction of the flip -> one value per round."""

_COLOURS = {"fivespot": "#0b6fb8", "fivespot 0.1.0": "#9bbbd4", "controller-runtime": "#d9822b", "kube-rs": "#3f8f5b"}
_OTHER = "#8a8f98"


def _lines(axes: Axes, series: Series, title: str) -> None:
    for name, by_size in series.items():
        sizes = [int(size) for size in by_size]
        axes.plot(sizes, [median(values) for values in by_size.values()], "o-", label=name, color=_COLOURS[name])
        axes.set_xticks(sizes, [f"{size:,}" for size in sizes])
    axes.set(title=title, xlabel="objects", ylim=(0, None))
    axes.legend(frameon=False)


def _bars(axes: Axes, series: Series, title: str) -> None:
    medians = [median(flips["on"]) for flips in series.values()]
    bars = axes.barh(list(series), medians, 0.6, color=[_COLOURS.get(name, _OTHER) for name in series])
    axes.bar_label(bars, fmt="%.2f", padding=3)
    axes.invert_yaxis()
    axes.set(title=title, xmargin=0.12)


def main() -> None:
    parser("charts", __doc__).parse_args()
    results: dict[str, Series] = json.loads((REPOSITORY / "benchmarks" / "peers.json").read_text())
    for name, draw, key, title in (
        ("memory", _lines, "idle MiB", "Resident memory when idle (MiB)"),
        ("start", _lines, "start s", "Cold start until every object is reconciled (s)"),
        ("flip", _bars, "flip CPU s", "CPU time to turn 1,000 machines on (s)"),
    ):
        figure = Figure((6.4, 3.0), layout="constrained")
        axes = figure.subplots()
        axes.spines[["top", "right"]].set_visible(False)
        draw(axes, results[key], title)
        path = REPOSITORY / "docs" / "images" / f"performance-{name}.png"
        figure.savefig(path, dpi=120)
        progress(f"wrote {path.relative_to(REPOSITORY)}")


if __name__ == "__main__":
    main()
