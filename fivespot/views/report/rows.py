"""Adds histories up to the rows of a report. Pure."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from enum import Flag, auto
from functools import reduce
from operator import or_
from typing import Final, NamedTuple

from fivespot.history.detail import month_of
from fivespot.history.outcomes import Return, Start, Totals
from fivespot.history.record import History
from fivespot.history.replica_time import ReplicaTime
from fivespot.history.windows import Span
from fivespot.lending.kinds import Children
from fivespot.schedule import Zone, load_zone
from fivespot.schedule.period import Period
from fivespot.views.report.months import Month, Periods, in_month
from fivespot.views.report.record import Record
from fivespot.views.wording import natural

_ROW_NAMES: Final = {Children.MACHINE: "{0.name}", Children.MEMBERS: "former hosts of {0.name}"}
_NONE: Final = "(none)"


def own_name(record: Record) -> str:
    """Return the name of an object's own row."""
    return _ROW_NAMES.get(record.kind.children, "{0.kind.resource.kind}/{0.name}").format(record)


def _owner_names(record: Record) -> list[str]:
    if record.kind.children is Children.MEMBERS:
        # A set does not keep who owned them.
        return [own_name(record)]
    return list(record.owners) or [_NONE]


GROUPS: Final[Mapping[str, Callable[[Record], list[str]]]] = {
    "machine": lambda record: [own_name(record)],
    "owner": _owner_names,
    "set": lambda record: [record.set_name or _NONE],
    "schedule": lambda record: [record.schedule],
    "namespace": lambda record: [""],
}
"""The values of ``--by``, each with the names of the rows that an object counts in, within its namespace."""

_CLUSTER_API_PAUSE: Final = 20
"""Seconds that pass before Cluster API notices that the time for a drain is over."""


class Gap(Flag):
    """What is stored only by the month, for a part of a month that a report includes."""

    LENDINGS = auto()
    OFFERED = auto()
    REPLICAS = auto()


NO_GAP: Final = Gap(0)


@dataclass(frozen=True, slots=True)
class Row:
    """The totals of some objects.

    :param since: from when all of them that have a history are counted; None if none is in the report's time.
    :param unrecorded: those of the objects that have no history.
    :param replica_seconds: the time ready of each machine, and of each replica of a capacity.
    :param saved_seconds: the time for which replicas of a capacity did not exist, because it was not wanted.
    :param starts: the activations that count for :attr:`up_on_time`, as ``returns`` do for :attr:`back_on_time`. Of an
        object that was never ready these are the failed ones only: it did nothing on time. A pending start is none yet,
        and the hand-back of an unreachable server is no return.
    :param partly_utc: whether some of it could only be counted by the month in UTC.
    :param first_since: from when the first of them is counted, and so how far the totals reach back.
    :param not_back: the names of those whose server is overdue now, if the report reaches up to now.
    :param gaps: the figures that are too low, because the report reaches beyond what is stored.
    """

    namespace: str
    name: str
    objects: int
    unrecorded: int
    since: datetime | None
    totals: Totals
    replica_seconds: int = 0
    starts: int = 0
    returns: int = 0
    partly_utc: bool = False
    periods: Sequence[Periods] = ()
    first_since: datetime | None = None
    not_back: Sequence[str] = ()
    gaps: Gap = NO_GAP
    saved_seconds: int = 0

    @property
    def up_on_time(self) -> float | None:
        return None if Gap.LENDINGS in self.gaps else _share_without(failed_starts(self.totals), self.starts)

    @property
    def back_on_time(self) -> float | None:
        return None if Gap.LENDINGS in self.gaps else _share_without(failed_returns(self.totals), self.returns)

    @property
    def unmeasured(self) -> int:
        """The late hand-backs of which it is not known how late they were."""
        return max(self.totals.late_handbacks - self.totals.measured_late, 0)

    @property
    def never_up(self) -> bool:
        return bool(failed_starts(self.totals)) and not self.replica_seconds and not self.totals.ready_seconds

    @property
    def badness(self) -> tuple[bool, int, int, int]:
        """A key by which the worst row sorts last."""
        totals = self.totals
        return (
            self.never_up,
            totals.late_seconds,
            failed_returns(totals),
            failed_starts(totals) + totals.interrupted_stays,
        )

    @property
    def lead_time(self) -> timedelta | None:
        """The ``leadTime`` that would have covered the starts on time, but for each machine's slowest of a month."""
        return _minutes(self.totals.enough_for_start)

    @property
    def reserve(self) -> timedelta | None:
        """The ``reserve`` that would have covered teardowns likewise, even after a drain that used all its time."""
        return _minutes(self.totals.enough_for_teardown and self.totals.enough_for_teardown + _CLUSTER_API_PAUSE)


class TooShort(NamedTuple):
    """A setting that was not enough.

    :param where: the names of the objects that have it.
    """

    setting: str
    where: Sequence[str]
    enough: timedelta


@dataclass(frozen=True, slots=True)
class Report:
    """The rows of a month, of another period, or (with neither) of all months that are kept.

    :param start: the beginning of that time.
    :param total: counts each object once, also one that has several owners.
    :param record_begins: when the first of the histories begins that are younger than the month.
    """

    month: Month | None
    zone: Zone
    by: str
    start: datetime
    now: datetime
    rows: Sequence[Row]
    total: Row
    too_short: Sequence[TooShort] = ()
    record_begins: datetime | None = None
    period: Period | None = None

    @property
    def end(self) -> datetime:
        chosen = self.month or self.period
        return self.now if chosen is None else chosen.end

    @property
    def longest_outage(self) -> Span | None:
        """The longest time without a manager that is still kept, and reaches into the report's time."""
        spans = (span for periods in self.total.periods for span in periods.spans if span.unmanaged)
        within = (span for span in spans if span.start < self.end and self.start < span.end)
        return max(within, key=lambda span: span.end - span.start, default=None)


def build_report(
    records: Sequence[Record], month: str | Period | None, by: str, now: datetime, zone: Zone | None = None
) -> Report:
    """Add up a month such as ``2027-01``, a period, or (None) all months, as far as they have passed at ``now``.

    :param zone: in which the month begins and ends; by default UTC.
    """
    zone = zone or load_zone("UTC")
    chosen = Month.of(month, zone) if isinstance(month, str) else month
    first = min((record.history.since for record in records if record.history is not None), default=now)
    start = chosen.start if chosen else first
    groups: dict[tuple[str, str], list[Row]] = defaultdict(list)
    counted: list[tuple[Record, Row]] = []
    for record in records:
        row = _period_row(record, chosen, zone, now) if isinstance(chosen, Period) else _row(record, chosen, start, now)
        if reaches_now(chosen, now) and record.is_overdue(now):
            row = replace(row, not_back=[own_name(record)])
        if row.objects or any(row.totals) or row.gaps:
            counted.append((record, row))
            for name in GROUPS[by](record):
                groups[record.namespace, name].append(row)
    rows = [_sum(*key, groups[key]) for key in sorted(groups, key=natural)]
    total = _sum("", "", [row for _, row in counted])
    begins = min((record.history.since for record, row in counted if record.history and row.unrecorded), default=None)
    whole_month, period = (None, chosen) if isinstance(chosen, Period) else (chosen, None)
    return Report(whole_month, zone, by, start, now, rows, total, _too_short(counted), begins, period)


def reaches_now(chosen: Month | Period | None, now: datetime) -> bool:
    """Whether the time of a report includes the present. A period that is asked for ends now at the latest."""
    return chosen is None or now < chosen.end or (isinstance(chosen, Period) and now == chosen.end)


def _too_short(counted: Sequence[tuple[Record, Row]]) -> list[TooShort]:
    """Compare each object's present settings with what it has needed. To have no ``leadTime`` is a choice."""
    needed: dict[str, list[tuple[str, timedelta]]] = defaultdict(list)
    for record, row in counted:
        totals = row.totals
        if row.lead_time and record.lead_time and record.lead_time.total_seconds() < totals.enough_for_start:
            needed["leadTime"].append((record.schedule, row.lead_time))
        teardown = timedelta(seconds=totals.enough_for_teardown + _CLUSTER_API_PAUSE)
        if row.reserve and record.reserve is not None and record.reserve < teardown:
            needed["handback.reserve"].append((own_name(record), row.reserve))
    return [
        TooShort(setting, list(dict(found)), max(enough for _, enough in found)) for setting, found in needed.items()
    ]


def failed_starts(totals: Totals) -> int:
    """Return the number of starts with another outcome than "on time"."""
    return totals.late_starts + totals.marked(Start)


def failed_returns(totals: Totals) -> int:
    """Return the number of hand-backs with another outcome than "on time". An unreachable server's has none."""
    return totals.late_handbacks + totals.marked(Return) - totals.silent_handbacks


def unconfirmed_returns(totals: Totals) -> int:
    """Return the number of hand-backs that were not confirmed, and after which jobs may have run."""
    return totals.unconfirmed_handbacks - totals.silent_handbacks


def _row(record: Record, month: Month | None, start: datetime, now: datetime) -> Row:
    history, objects = record.history, int(record.kind.children is not Children.MEMBERS)
    if history is None:
        return Row(record.namespace, record.name, objects, objects, None, Totals())
    periods = [Periods.of(history, now)] if isinstance(history, History) else []
    by_month, exact = history.totals(now), month is None or month == month.in_utc
    total = reduce(Totals.plus, by_month.values(), Totals()) if month is None else by_month.get(month.name, Totals())
    if month is not None and periods and not exact:
        total, exact = in_month(total, periods[0], month)
    if month is not None and history.since >= month.end and not any(total):
        return Row(record.namespace, record.name, objects, objects, None, Totals())
    if isinstance(history, History):
        total = total._replace(lacking=int(history.lacks_windows(start)))
    replicas, saved = total.ready_seconds, 0
    if record.kind.children is Children.TARGET:
        stored = record.replicas or ReplicaTime(now)
        replicas, saved = (
            sum(months.values()) if month is None else months.get(month.name, 0)
            for months in (stored.seconds(now), stored.saved_seconds(now))
        )
        exact = month is None or month == month.in_utc
    since = min(max(history.since, start), now)
    return replace(_counted(record, total, replicas, since, periods), partly_utc=not exact, saved_seconds=saved)


def _period_row(record: Record, period: Period, zone: Zone, now: datetime) -> Row:
    """Add up the whole months of a period from their totals, and the rest from the lendings that are stored."""
    history = record.history
    if history is None or history.since >= period.end:
        return _row(replace(record, history=None), None, period.start, now)
    since = max(history.since, period.start)
    periods = [Periods.of(history, now)] if isinstance(history, History) else []
    parts = []
    for month in _months(since, period.end, zone):
        start, end = max(month.start, since), min(month.end, period.end)
        if (start, end) == (max(month.start, history.since), min(month.end, now)):
            parts.append(_row(record, month, start, now))
        elif isinstance(history, History):
            parts.append(_part_of_month(record, history, periods[0], start, end))
        else:
            # A set keeps no lendings of its former hosts. The zone's month may overlap two months in UTC.
            touched = {month_of(start), month_of(end - timedelta.resolution)} & history.totals().keys()
            parts.append(Row("", "", 0, 0, since, Totals(), gaps=~NO_GAP if touched else NO_GAP))
    total = _sum("", "", parts)
    row = _counted(record, total.totals, total.replica_seconds, since, periods)
    return replace(row, partly_utc=total.partly_utc, gaps=total.gaps, saved_seconds=total.saved_seconds)


def _months(start: datetime, end: datetime, zone: Zone) -> Iterator[Month]:
    while start < end:
        yield (month := Month.at(start, zone))
        start = month.end


def _part_of_month(record: Record, history: History, periods: Periods, start: datetime, end: datetime) -> Row:
    totals = periods.between(start, end)._replace(lacking=int(history.lacks_windows(start)))
    is_capacity = record.kind.children is Children.TARGET
    gaps = Gap.REPLICAS if is_capacity else NO_GAP
    if start < periods.all_since:
        gaps |= Gap.LENDINGS if is_capacity else Gap.LENDINGS | Gap.REPLICAS
    if start < periods.spans_since:
        gaps |= Gap.OFFERED
    return Row("", "", 0, 0, start, totals, 0 if is_capacity else totals.ready_seconds, gaps=gaps)


def _counted(record: Record, total: Totals, replicas: int, since: datetime, periods: Sequence[Periods]) -> Row:
    starts = total.activations - total.pending_starts if total.ready_seconds else 0
    returns = total.handbacks - total.silent_handbacks if total.ready_seconds or replicas else 0
    return Row(
        record.namespace,
        record.name,
        int(record.kind.children is not Children.MEMBERS),
        0,
        since,
        total,
        replicas,
        max(starts, failed_starts(total)),
        max(returns, failed_returns(total)),
        periods=periods,
        first_since=since,
    )


def _sum(namespace: str, name: str, rows: Sequence[Row]) -> Row:
    return Row(
        namespace,
        name,
        sum(row.objects for row in rows),
        sum(row.unrecorded for row in rows),
        max((row.since for row in rows if row.since is not None), default=None),
        reduce(Totals.plus, (row.totals for row in rows), Totals()),
        sum(row.replica_seconds for row in rows),
        sum(row.starts for row in rows),
        sum(row.returns for row in rows),
        any(row.partly_utc for row in rows),
        [each for row in rows for each in row.periods],
        min((row.first_since for row in rows if row.first_since is not None), default=None),
        [name for row in rows for name in row.not_back],
        reduce(or_, (row.gaps for row in rows), NO_GAP),
        sum(row.saved_seconds for row in rows),
    )


def _share_without(late: int, whole: int) -> float | None:
    return max(1 - late / whole, 0.0) if whole else None


def _minutes(seconds: int) -> timedelta | None:
    return timedelta(minutes=math.ceil(seconds / 60)) if seconds else None
