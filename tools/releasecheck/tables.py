"""The tables of the manual, made from reports. Pure.

A page names each table in a comment above it, as in ``<!-- ./dev check-release writes: sets -->``. A name that has no
function here is that of a benchmark, whose rows are shown as they are.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, TypeAlias

from benchmarks._report import cell

from .plan import CHECKS, steps_of
from .reports import Report

ReportsByName: TypeAlias = Mapping[str, Report]
_Rows: TypeAlias = Iterator[Sequence[object]]
"""The heads of a table, and then its rows."""

_NO_RESULT: Final = "**There is no result for this release.**"
_MARKED_TABLE: Final = r"(?m)^(<!-- \./dev {command} writes: (\w+) -->\n)(?:\n(?:\|.*\n)+)?"


class _NoResultError(Exception):
    """A table needs the step of this name, which has no result."""


class _Results(dict[str, Report]):
    def __missing__(self, name: str) -> Report:
        raise _NoResultError(name)


def with_tables(page: str, command: str, reports: ReportsByName) -> str:
    """Renew the tables that a command writes on a page. A table of figures stays as it is until it has all results.

    :param reports: of the steps that have a result.
    """
    results = _Results(reports)

    def renewed(marked: re.Match[str]) -> str:
        comment, name = marked.groups()
        try:
            heads, *rows = _TABLES[name](results) if name in _TABLES else _benchmark(results[name])
        except _NoResultError:
            return marked[0]
        lines = [comment, _line(heads), "|---" * len(heads) + "|", *map(_line, rows)]
        return "\n".join(lines) + "\n"

    return re.sub(_MARKED_TABLE.format(command=command), renewed, page)


def _line(values: Sequence[object]) -> str:
    return "| " + " | ".join(" ".join(cell(value).split()).replace("|", "\\|") for value in values) + " |"


def _benchmark(report: Report) -> _Rows:
    rows = report.output["rows"]
    # Readers can compare the columns of the programs themselves.
    label, *columns = (column for column in rows[0] if not column.startswith("ratio to "))
    yield f"`./dev bench {report.command}`", *columns
    for row in rows:
        yield row[label], *(row.get(column, "") for column in columns)
    if not report.passed:
        yield "**These figures fail the benchmark's check.**", *("" for _ in columns)


def _row(report: Report, label: str) -> Any:
    """Return the one row of a benchmark whose first cell matches a regular expression."""
    [row] = (row for row in report.output["rows"] if re.fullmatch(label, next(iter(row.values()))))
    return row


def _proofs(reports: ReportsByName) -> _Rows:
    yield "`./dev prove`", "What it checks", "Result"
    for step in (step for step in steps_of(CHECKS) if step.recipe == "prove"):
        report = reports.get(step.name)
        if report is None:
            yield f"`{step}`", "See `./dev prove --help`.", _NO_RESULT
            continue
        proof = report.output["proofs"][step.name]
        result = proof["summary"] if report.passed else f"**It fails:** {'; '.join(proof['failures'][:3])}"
        yield f"`{step}`", proof["claim"], result


def _manager(reports: ReportsByName) -> _Rows:
    yield "Measurement", "Result", "`./dev bench`"
    small = _row(reports["footprint"], r"here, pod: one machine, all \d+ kinds")["MiB"]
    yield "Memory with one machine and a schedule of each kind", f"{small:.0f} MiB", "`footprint`"

    fleet = reports["fleet"]
    started = _row(fleet, "here: start")["MiB"]
    peak = _row(fleet, "here: on")["peak MiB"]
    aged = _row(fleet, "here: start with full histories")["MiB"]
    what = f"Memory with {fleet.output['machines']:,} new machines, after the start / at the peak of a flip"
    yield what, f"{started:.0f} / {peak:.0f} MiB", "`fleet`"
    yield "Memory after the start, when each of them has a full history", f"{aged:.0f} MiB", "the same"

    machines = reports["machines"]

    def on_and_off(figure: str) -> str:
        return " / ".join(f"{_row(machines, f'{flip}: {figure}')['here']:.1f}" for flip in ("on", "off"))

    start = _row(machines, "start: CPU s")["here"]
    yield f"CPU time to start with {machines.output['machines']:,} machines", f"{start:.1f} s", f"`{machines.command}`"
    yield "Wall time to turn all of them on / off", f"{on_and_off('whole flip s')} s", "the same"
    yield "CPU time to turn one machine on / off", f"{on_and_off('CPU s per 1000')} ms", "the same"
    yield "CPU time of the control plane for that", f"{on_and_off('control plane CPU s per 1000')} ms", "the same"

    counted = reports["reconcile"]
    calls = " / ".join(f"{row['calls']:,}" for row in counted.output["rows"])
    yield "Calls of fivespot's functions for that", calls, f"`{counted.command}`"


def _clients(reports: ReportsByName) -> _Rows:
    machines = reports["machines"]
    yield f"`./dev bench {machines.command}`", "`fivespot`", "`kubernetes-asyncio`"
    for figure, what in (
        ("start: CPU s", "CPU time to start (s)"),
        ("on: CPU s per 1000", "CPU time to turn one machine on (ms)"),
        ("off: CPU s per 1000", "CPU time to turn one machine off (ms)"),
        ("start: MiB", "Memory after the start (MiB)"),
        ("peak MiB", "Memory at the peak (MiB)"),
    ):
        row = _row(machines, figure)
        yield what, row["here"], row["kubernetes-asyncio"]


def _plugin(reports: ReportsByName) -> _Rows:
    yield f"`./dev bench {reports['plugin'].command}`", "CPU time (s)", "Wall time (s)", "Round trips"
    commands: dict[str, dict[str, float]] = {}
    for row in reports["plugin"].output["rows"]:
        command, _, figure = row["what"].partition(": ")
        commands.setdefault(command, {})[figure] = row["here"]
    for command, figures in commands.items():
        yield f"`{command}`", f"{figures['CPU s']:.2f}", f"{figures['wall s']:.2f}", int(figures["round trips"])


def _hosts(reports: ReportsByName) -> _Rows:
    yield "Measurement", "Result", "`./dev bench`"
    guard = _row(reports["guard"], "guarded")
    yield "The guard before the drain", f"{guard['% of a core']:.2f}% of a core", f"`{reports['guard'].command}`"
    requests = " / ".join(cell(guard[f"{sender}'s requests/min"]) for sender in ("guard", "manager"))
    yield "Requests a minute of the guard / of the manager for that machine", requests, "the same"
    for row in reports["agent"].output["rows"]:
        what = f"The agent among {round(row['processes'], -2):,} processes, with {row['what'].removeprefix('here: ')}"
        yield what, f"{row['% of a core']:.1f}% of a core, {row['peak MiB']:.0f} MiB", "`agent`"
    for row in reports["emergency"].output["rows"]:
        what = f"From {row['what']} to the deletion of the Machine, median / longest"
        yield what, f"{row['median s']:.1f} / {row['longest s']:.1f} s", f"`{reports['emergency'].command}`"


def _image_and_ui(reports: ReportsByName) -> _Rows:
    yield "Measurement", "Result", "`./dev prove`"
    for name, fact in (
        ("image", "Image for amd64, compressed"),
        ("ui", "Manager with 5,000 machines, resident"),
        ("ui", "The page's files, compressed"),
        ("ui", "From signing in to 5,000 machines"),
        ("ui", "An update of all 5,000 rows"),
    ):
        yield fact, reports[name].output["proofs"][name]["facts"].get(fact, "not measured"), f"`{name}`"


_TABLES: Final[Mapping[str, Callable[[ReportsByName], _Rows]]] = {
    "proofs": _proofs,
    "manager": _manager,
    "clients": _clients,
    "plugin": _plugin,
    "on_hosts": _hosts,
    "image_and_ui": _image_and_ui,
}
