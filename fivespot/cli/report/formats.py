"""A report as a table, JSON or CSV."""

from __future__ import annotations

import csv
import io
import re
from datetime import timedelta
from typing import Final

from fivespot.cli.console import table
from fivespot.cli.timeline.formats import share
from fivespot.runtime.objects import rfc3339
from fivespot.views.wording import count

from .rows import Report, Row

_HEADINGS: Final = (
    "HOURS",
    "REPLICA HOURS",
    "ACTIVATIONS",
    "LATE STARTS",
    "LATE BACK",
    "ON TIME",
    "LEAD TIME",
    "RESERVE",
)
_MONTH: Final = (
    "jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?"
    "|nov(?:ember)?|dec(?:ember)?"
)
_NOT_TEXT: Final = re.compile(
    rf"(?!\([a-z]+\)$)[^a-z0-9]|(?:true|false)$|(?=.*[0-9])(?:[0-9]|{_MONTH})(?:[-0-9.,:/ %e]|{_MONTH})*(?:[ap]m?)?$",
    re.IGNORECASE,
)
"""The names that a spreadsheet takes for a formula, a number, a truth value or a date."""


def as_text(report: Report, *, all_namespaces: bool) -> str:
    """Return the table, with a line of totals and notes on what it cannot know."""
    total, by_namespace = report.total, report.by == "namespace"
    # Without capacities the column would repeat the hours.
    pools = any(row.replica_seconds != row.totals.ready_seconds for row in report.rows)

    def line(namespace: str, name: str, cells: list[str]) -> list[str]:
        cells = cells if pools else [*cells[:1], *cells[2:]]
        return [*[namespace] * (all_namespaces or by_namespace), *[name] * (not by_namespace), *cells]

    lines = [line("NAMESPACE", report.by.upper(), [*_HEADINGS, "SINCE"])]
    lines += [line(row.namespace, row.name, _cells(row)) for row in report.rows]
    if len(report.rows) > 1:
        lines.append(["TOTAL", *line("", "", _cells(total))[1:]])
    notes = []
    if total.lead_time or total.reserve:
        notes.append("LEAD TIME and RESERVE are the leadTime and handback.reserve that would have been enough.")
    if total.unrecorded:
        notes.append(f"No record of this time for {count(total.unrecorded, 'machine')}; it begins with a status write.")
    return "\n".join([f"Hours ready and hand-backs in {report.title}\n", table(lines), *notes]).rstrip() + "\n"


def as_json(report: Report) -> dict[str, object]:
    rows = [{"namespace": row.namespace, "name": row.name, **_values(row)} for row in report.rows]
    return {"month": report.month, "by": report.by, "rows": rows, "total": _values(report.total)}


def as_csv(report: Report) -> str:
    """Return the rows without their total, as RFC 4180 has them."""
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(["namespace", "name", *_values(report.total)])
    for row in report.rows:
        names = (f"'{name}" if _NOT_TEXT.match(name) else name for name in (row.namespace, row.name))
        writer.writerow([*names, *_values(row).values()])
    return text.getvalue()


def on_time(row: Row) -> str:
    """Format the share of hand-backs that were on time."""
    whole, late = row.totals.handbacks, row.totals.late_handbacks
    return share(timedelta(seconds=max(whole - late, 0)), timedelta(seconds=whole)) if whole else "-"


def _cells(row: Row) -> list[str]:
    if row.since is None:
        return [*"-" * len(_HEADINGS), "no record"]
    totals = row.totals
    counts = map(str, (totals.activations, totals.late_starts, totals.late_handbacks))
    enough = (f"{each // timedelta(minutes=1)}m" if each else "-" for each in (row.lead_time, row.reserve))
    hours = (f"{seconds / 3600:.1f}" for seconds in (totals.ready_seconds, row.replica_seconds))
    return [*hours, *counts, on_time(row), *enough, f"{row.since:%Y-%m-%d}"]


def _values(row: Row) -> dict[str, object]:
    totals = row.totals
    return {
        "machines": row.objects,
        "withoutRecord": row.unrecorded,
        "since": row.since and rfc3339(row.since),
        "hoursReady": round(totals.ready_seconds / 3600, 4),
        "activations": totals.activations,
        "lateStarts": totals.late_starts,
        "handbacks": totals.handbacks,
        "lateHandbacks": totals.late_handbacks,
        "onTime": row.on_time and round(row.on_time, 6),
        "enoughLeadTimeSeconds": row.lead_time and int(row.lead_time.total_seconds()),
        "enoughReserveSeconds": row.reserve and int(row.reserve.total_seconds()),
        "replicaHours": round(row.replica_seconds / 3600, 4),
    }
