"""A report as a picture: a bar of hours for each row, and its lateness beside it."""

from __future__ import annotations

from typing import Final

from matplotlib.axes import Axes

from fivespot.cli.picture import ACTIVE, FAINT, INK, WARNING, label, picture
from fivespot.runtime import ConfigError
from fivespot.views.wording import count

from .formats import on_time
from .rows import Report, Row

_MOST_ROWS: Final = 200
_MARGINS: Final = (3.0, 3.2, 1.3, 0.3)


def draw(report: Report) -> bytes:
    """Draw the picture as PNG. :raises ConfigError: there are too many rows."""
    rows, total = report.rows, report.total
    if len(rows) > _MOST_ROWS:
        raise ConfigError(f"--png: {len(rows)} rows are too many for one picture, at most {_MOST_ROWS}: use --by or -l")

    def paint(axes: Axes) -> None:
        hours = [row.totals.ready_seconds / 3600 for row in rows]
        bars = axes.barh(range(len(rows)), hours, height=0.8, color=ACTIVE)
        axes.bar_label(bars, [f"{each:,.1f} h" if each else "" for each in hours], padding=4, fontsize=8.5, color=INK)
        axes.set_xlim(0, max([*hours, 1.0]) * 1.18)
        axes.set_ylim(max(len(rows), 1) - 0.5, -0.5)
        axes.set_xticks([])
        several = len({row.namespace for row in rows}) > 1
        names = (f"{row.namespace}/{row.name}" if several and row.name else row.name or row.namespace for row in rows)
        axes.set_yticks(range(len(rows)), [label(name, 42) for name in names])
        axes.tick_params(length=0, labelsize=8.5, colors=INK, pad=6)
        for number, row in enumerate(rows):
            colour = WARNING if row.totals.late_handbacks or row.totals.late_starts else FAINT
            place = axes.get_yaxis_transform()
            axes.text(1.02, number, _lateness(row), transform=place, fontsize=8.5, va="center", color=colour)
        for spine in axes.spines.values():
            spine.set_visible(False)

    parts = [f"{total.totals.ready_seconds / 3600:,.1f} h", count(total.totals.activations, "activation")]
    parts += [f"{on_time(total)} back on time"] * bool(total.totals.handbacks)
    parts += [f"partly counted since {total.since:%Y-%m-%d}"] if total.since and total.since > report.start else []
    height = _MARGINS[2] + _MARGINS[3] + max(len(rows), 1) * 0.3
    return picture(f"Hours ready in {report.title}", "   ·   ".join(parts), height, _MARGINS, paint)


def _lateness(row: Row) -> str:
    if row.since is None:
        return "no record"
    totals = row.totals
    parts = [f"{totals.handbacks - totals.late_handbacks} of {totals.handbacks} back on time"] * bool(totals.handbacks)
    return ", ".join(parts + [count(totals.late_starts, "late start")] * bool(totals.late_starts))
