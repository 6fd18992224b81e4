"""Adds histories up to the rows of a report. Pure."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import reduce
from typing import Final

from fivespot.contract.history import Totals
from fivespot.lending.kinds import Children
from fivespot.views.wording import natural

from .records import Record

_ROW_NAMES: Final = {Children.MACHINE: "{0.name}", Children.MEMBERS: "former hosts of {0.name}"}

GROUPS: Final[Mapping[str, Callable[[Record], str]]] = {
    "machine": lambda record: _ROW_NAMES.get(record.kind.children, "{0.kind.resource.kind}/{0.name}").format(record),
    "set": lambda record: record.set_name or "(none)",
    "schedule": lambda record: record.schedule,
    "namespace": lambda record: "",
}
"""The values of ``--by``, each with the name of an object's row within its namespace."""

_CLUSTER_API_PAUSE: Final = 20
"""Seconds that pass before Cluster API notices that the time for a drain is over."""


@dataclass(frozen=True, slots=True)
class Row:
    """The totals of some objects.

    :param since: from when all of them that have a history are counted; None if none is in the report's time.
    :param unrecorded: those of the objects that have no history.
    :param replica_seconds: the time ready of each machine, and of each replica of a capacity.
    """

    namespace: str
    name: str
    objects: int
    unrecorded: int
    since: datetime | None
    totals: Totals
    replica_seconds: int = 0

    @property
    def on_time(self) -> float | None:
        """The share of hand-backs that were not late; None without any."""
        return max(1 - self.totals.late_handbacks / self.totals.handbacks, 0.0) if self.totals.handbacks else None

    @property
    def lead_time(self) -> timedelta | None:
        """The ``leadTime`` that would have covered every start that ended ready."""
        return _minutes(self.totals.longest_start)

    @property
    def reserve(self) -> timedelta | None:
        """The ``reserve`` that would have covered every teardown, even after a drain that used all its time."""
        return _minutes(self.totals.longest_teardown and self.totals.longest_teardown + _CLUSTER_API_PAUSE)


@dataclass(frozen=True, slots=True)
class Report:
    """The rows of a month, or (None) of all months that are kept.

    :param start: the beginning of that time.
    """

    month: str | None
    by: str
    start: datetime
    rows: Sequence[Row]
    total: Row

    @property
    def title(self) -> str:
        return f"{self.month} (UTC)" if self.month else "all recorded months"


def build_report(records: Sequence[Record], month: str | None, by: str, now: datetime) -> Report:
    """Add up a month such as ``2027-01``, or (None) all months, as far as they have passed at ``now``."""
    first = min((record.history.since for record in records if record.history is not None), default=now)
    start = datetime(int(month[:4]), int(month[5:]), 1, tzinfo=UTC) if month else first
    groups: dict[tuple[str, str], list[Row]] = defaultdict(list)
    for record in records:
        if (row := _row(record, month, start, now)).objects or any(row.totals):
            groups[record.namespace, GROUPS[by](record)].append(row)
    rows = [_sum(*key, groups[key]) for key in sorted(groups, key=natural)]
    return Report(month, by, start, rows, _sum("", "", rows))


def _row(record: Record, month: str | None, start: datetime, now: datetime) -> Row:
    history, objects = record.history, int(record.kind.children is not Children.MEMBERS)
    if history is None or (month is not None and f"{history.since:%Y-%m}" > month):
        return Row(record.namespace, record.name, objects, objects, None, Totals())
    chosen = (totals for name, totals in history.totals(now).items() if month in (None, name))
    total = reduce(Totals.plus, chosen, Totals())
    replicas = total.ready_seconds
    if record.kind.children is Children.TARGET:
        months = record.replicas.seconds(now) if record.replicas else {}
        replicas = sum(seconds for name, seconds in months.items() if month in (None, name))
    return Row(record.namespace, record.name, objects, 0, max(history.since, start), total, replicas)


def _sum(namespace: str, name: str, rows: Sequence[Row]) -> Row:
    return Row(
        namespace,
        name,
        sum(row.objects for row in rows),
        sum(row.unrecorded for row in rows),
        max((row.since for row in rows if row.since is not None), default=None),
        reduce(Totals.plus, (row.totals for row in rows), Totals()),
        sum(row.replica_seconds for row in rows),
    )


def _minutes(seconds: int) -> timedelta | None:
    return timedelta(minutes=math.ceil(seconds / 60)) if seconds else None
