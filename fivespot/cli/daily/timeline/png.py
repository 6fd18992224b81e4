"""A timeline as a picture: days as rows, hours of the wall clock as columns."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from textwrap import wrap
from typing import Any, Final

from matplotlib.axes import Axes
from matplotlib.collections import PolyCollection
from matplotlib.patches import Patch

from fivespot.cli.shared.picture import ACTIVE, FAINT, INK, WARNING, WIDTH, label, picture
from fivespot.cli.shared.zones import moment
from fivespot.contract.durations import length
from fivespot.forecast.forecast import Forecast, Interval
from fivespot.forecast.margins import margins as lead_and_lag
from fivespot.forecast.overridden import NOT_OVERRIDDEN, OverriddenTimes
from fivespot.runtime import ConfigError
from fivespot.schedule import Zone
from fivespot.schedule.period import Period
from fivespot.views.wall_clock import local
from fivespot.views.wording import share

from .days import Day, days_of, total
from .formats import offset
from .tables import MachineTable

MAX_DAYS: Final = 400
"""The most rows that can be told apart in one picture."""

_HOUR: Final = 3600.0
_MARGINS: Final = (1.55, 1.05, 1.3, 0.72)
"""Margins in inches: left for dates, right for totals, above for the title, below for the legend."""

_MARGIN: Final = "#8fcbb5"
_EMPTY: Final = "#eef1f3"
_WEEKEND: Final = "#e2e7ea"
_OUTSIDE: Final = "#ffffff"
_UNKNOWN: Final = "#f3cfc9"
_OVERRIDE_ON: Final = "#6f42a8"
_OVERRIDE_OFF: Final = "#d5c5ea"
_LENT: Final = "#bcd7f2"
_GOING: Final = "#173f73"

_HATCH: Final = {True: "/////", False: "...."}
"""Patterns of the time that a clock set forward skips, and of the time that one set back repeats."""

_FILLED: Final = 0.86
"""The share of its row that a bar fills."""
_WHOLE: Final = (-_FILLED / 2, _FILLED / 2)
_PLACES: Final = ("Top blue", "Second blue", "Third blue", "Fourth blue")
_LANES: Final = len(_PLACES)
"""The most groups of machines that can be told apart in the lower part of a row."""
_CAPTION_LENGTH: Final = 140

_Corners = list[tuple[float, float]]


def draw(
    title: str,
    forecast: Forecast,
    period: Period,
    zone: Zone,
    *,
    core: Forecast | None = None,
    overridden: OverriddenTimes = NOT_OVERRIDDEN,
    machines: Sequence[MachineTable] = (),
    assumed: str = "",
) -> bytes:
    """Draw the picture as PNG. The same timeline, period and zone give the same bytes (with one version of
    matplotlib).

    :param core: the same schedule without lead and lag time, if it has any.
    :param assumed: says what the forecast assumes, if anything.
    :raises ConfigError: the period has too many days.
    """
    intervals, covered = forecast.intervals(period), forecast.covered(period)
    unknown = [Interval(covered.end, period.end, None)] if covered != period else []
    days = days_of(zone, period, intervals)
    added = [] if core is None else [Interval(*span, None) for span in lead_and_lag(intervals, core.intervals(period))]
    if len(days) > MAX_DAYS:
        raise ConfigError(f"--png: {len(days)} days are too many for one picture, at most {MAX_DAYS}: shorten --to")
    spent, whole = total((i.start, i.end) for i in intervals), covered.end - period.start
    captions = _lane_captions(machines[:_LANES])
    captions += [f"{len(machines) - _LANES} more are not drawn; the text lists all"] * (len(machines) > _LANES)
    captions += wrap(assumed, _CAPTION_LENGTH, max_lines=3, break_on_hyphens=False)
    extra = 0.19 * len(captions)
    height, margins = size(len(days))[1] + extra, (*_MARGINS[:3], _MARGINS[3] + extra)

    def paint(axes: Axes) -> None:
        _rows(axes, days, days_of(zone, period, added))
        marked = {}
        for name, colour, spans in (
            ("on by override", _OVERRIDE_ON, overridden.on),
            ("off by override", _OVERRIDE_OFF, overridden.off),
            ("no calendar", _UNKNOWN, unknown),
        ):
            if spans:
                _fill(axes, _active_corners(days_of(zone, period, spans)), colour)
                marked[name] = colour
        if machines:
            _lanes(axes, machines[:_LANES], period, zone)
            marked |= {"machine lent": _LENT, "drain until gone": _GOING}
        if captions:
            lines = "\n".join(label(each, _CAPTION_LENGTH) for each in captions)
            axes.figure.text(margins[0] / WIDTH, 0.12 / height, lines, fontsize=8.5, color=INK, linespacing=1.5)
        _frame(axes, days)
        _sums(axes, days)
        _legend(axes, days, margins[3], height, margins=bool(added), marked=marked)

    state = "may be active" if assumed else "active"
    times = "never active" if not intervals else f"{state} {length(spent)} of {length(whole)} ({share(spent, whole)})"
    subtitle = f"{moment(zone, period.start)} to {moment(zone, period.end)}, {zone.name}   ·   {times}"
    return picture(title, subtitle, height, margins, paint)


def _lane_captions(machines: Sequence[MachineTable]) -> list[str]:
    """Say whose bar is where, because the picture has no room for names beside the bars."""
    places = {1: ["Blue"], 2: ["Upper blue", "Lower blue"]}.get(len(machines), _PLACES)
    return [f"{place} bar of each day: {each.label}" for place, each in zip(places, machines, strict=False)]


def size(days: int) -> tuple[float, float]:
    """Return width and height, in inches, of a picture of so many days."""
    return WIDTH, round(_MARGINS[2] + _MARGINS[3] + max(days * _row_height(days), 0.6), 2)


def _row_height(days: int) -> float:
    if _by_day(days):
        return 0.27
    return 0.12 if days <= 100 else 0.055


def _by_day(days: int) -> bool:
    """Whether each row is high enough for a date and a total of its own; otherwise weeks have them."""
    return days <= 35


def _rows(axes: Axes, days: Sequence[Day], added: Sequence[Day]) -> None:
    """Draw the days; ``added`` has the times that are active only through lead or lag time."""
    ground: dict[str, list[_Corners]] = {_EMPTY: [], _WEEKEND: []}
    for row, day in enumerate(days):
        colour = _WEEKEND if day.date.weekday() >= 5 else _EMPTY
        ground[colour] += (_corners(row, piece.reads, piece.reading(piece.end)) for piece in day.pieces)
    layers = [(ACTIVE, _active_corners(days)), (_MARGIN, _active_corners(added))]
    for colour, found in (*ground.items(), *layers):
        _fill(axes, found, colour)
    for row, day in enumerate(days):
        for change in day.clock_changes:
            first, last = sorted(change.shows)
            # A change across midnight belongs to two days; the part in this day is drawn.
            first, last = max(first, 0.0), min(last, 24 * _HOUR)
            axes.barh(
                row,
                (last - first) / _HOUR,
                left=first / _HOUR,
                height=_FILLED,
                facecolor=_OUTSIDE if change.forward else "none",
                edgecolor=WARNING,
                hatch=_HATCH[change.forward],
                linewidth=0.8,
                zorder=1.5,
            )


def _lanes(axes: Axes, machines: Sequence[MachineTable], period: Period, zone: Zone) -> None:
    """Draw each group of machines in a lane of the lower part of the rows."""
    step = (_WHOLE[1] + 0.1) / len(machines)
    for number, each in enumerate(machines):
        band = (number * step - 0.1, (number + 1) * step - 0.1)
        lent, going = each.times.spans(period)
        _fill(axes, _active_corners(days_of(zone, period, lent), band), _LENT)
        days = days_of(zone, period, going)
        # The outline keeps a hand-back of a minute visible.
        axes.add_collection(PolyCollection(_active_corners(days, band), color=_GOING, linewidths=0.5), autolim=False)
        for row, day in enumerate(days if len(machines) == 1 and _by_day(len(days)) else ()):
            begun = [span for span in going if local(zone, span.start).date() == day.date and day.active]
            if len(begun) == 1:
                times, last = (f"{local(zone, at):%H:%M}" for at in (begun[0].start, begun[0].end)), day.spans[-1]
                x, side = (
                    (last.opens / _HOUR - 0.1, "right")
                    if last.opens > 2 * _HOUR
                    else (last.closes / _HOUR + 0.1, "left")
                )
                axes.text(
                    x, row + sum(band) / 2 + 0.03, "-".join(times), fontsize=7, color=_GOING, ha=side, va="center"
                )


def _active_corners(days: Sequence[Day], band: tuple[float, float] = _WHOLE) -> list[_Corners]:
    return [
        _corners(row, piece.reading(start), piece.reading(end), band)
        for row, day in enumerate(days)
        for piece, start, end in day.active
    ]


def _fill(axes: Axes, corners: list[_Corners], colour: str) -> None:
    axes.add_collection(PolyCollection(corners, facecolors=colour, edgecolors="none", linewidths=0), autolim=False)


def _corners(row: int, start: float, end: float, band: tuple[float, float] = _WHOLE) -> _Corners:
    left, right, above, below = start / _HOUR, end / _HOUR, row + band[0], row + band[1]
    return [(left, above), (right, above), (right, below), (left, below)]


def _sums(axes: Axes, days: Sequence[Day]) -> None:
    each = _by_day(len(days))
    groups = [[row] for row in range(len(days))] if each else _weeks(days)
    style: dict[str, Any] = {"fontsize": 8.5, "va": "center"}
    axes.annotate(
        "per day" if each else "per week",
        (24.25, -0.5),
        xytext=(0, 22),
        textcoords="offset points",
        color=FAINT,
        **style,
    )
    for rows in groups:
        spent = sum((days[row].active_time for row in rows), timedelta(0))
        if spent:
            axes.text(24.25, (rows[0] + rows[-1]) / 2, length(spent), color=INK, **style)


def _weeks(days: Sequence[Day]) -> list[list[int]]:
    weeks: list[list[int]] = []
    for row, day in enumerate(days):
        if not weeks or day.date.weekday() == 0:
            weeks.append([])
        weeks[-1].append(row)
    return weeks


def _frame(axes: Axes, days: Sequence[Day]) -> None:
    axes.set_xlim(0, 24)
    axes.set_ylim(len(days) - 0.5, -0.5)
    axes.set_xticks(range(0, 25, 3), [f"{hour:02}:00" for hour in range(0, 25, 3)])
    axes.xaxis.tick_top()
    axes.tick_params(axis="x", length=0, labelsize=8.5, colors=FAINT, pad=3)
    axes.tick_params(axis="y", length=0, labelsize=8.5, colors=INK, pad=6)
    # In long pictures only Mondays are labelled.
    named = [row for row, day in enumerate(days) if _by_day(len(days)) or day.date.weekday() == 0]
    if days and (not named or named[0] > 2):
        named.insert(0, 0)
    axes.set_yticks(named, [f"{days[number].date:%a %Y-%m-%d}" for number in named])
    for number, day in enumerate(days):
        if number and day.date.weekday() == 0:
            axes.axhline(number - 0.5, color=FAINT, linewidth=0.6)
    for hour in range(3, 24, 3):
        axes.axvline(hour, color="white", linewidth=0.9, alpha=0.75)
    for spine in axes.spines.values():
        spine.set_visible(False)


def _legend(
    axes: Axes, days: Sequence[Day], below: float, height: float, *, margins: bool, marked: dict[str, str]
) -> None:
    shown = [Patch(facecolor=ACTIVE, label="active"), Patch(facecolor=_EMPTY, label="not active")]
    if margins:
        shown.insert(1, Patch(facecolor=_MARGIN, label="active: lead and lag time"))
    shown += [Patch(facecolor=colour, label=name) for name, colour in marked.items()]
    for forward, what in ((True, "left out"), (False, "shown twice")):
        changes = [change for day in days for change in day.clock_changes if change.forward is forward]
        if changes:
            before, after = (offset(seconds) for seconds in changes[0].offsets)
            name = f"{what} by the clock ({before} to {after})"
            shown.append(Patch(facecolor=_OUTSIDE, edgecolor=WARNING, hatch=_HATCH[forward], label=name))
    axes.legend(
        handles=shown,
        loc="upper left",
        bbox_to_anchor=(0.0, -0.12 / max(height - below - _MARGINS[2], 0.1)),
        ncols=min(len(shown), 4),
        frameon=False,
        fontsize=8.5,
        labelcolor=INK,
        handlelength=1.6,
        borderaxespad=0.0,
        columnspacing=1.8,
    )
