"""The record in ``status.history``: the last periods and monthly totals of something that is lent (contract B14). Pure.

The next history follows from the stored one and what is true now. A change is counted by the same write that records
it, so repeating a step on either history counts nothing twice. Time that is still running is added by the reader.

Periods and months are lines of text: as objects they would take three times the space, in etcd and in every cache.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import reduce
from itertools import repeat
from operator import add, sub
from typing import Annotated, Any, Final, NamedTuple, TypeAlias

import msgspec

from .history_detail import Lent, read_detail, with_period
from .late import HANDBACK_OVERDUE, HELD_PAST_CLOSE, NOT_READY_IN_TIME

MONTHS: Final = 13
PERIODS: Final = 14
_PERIODS_BYTES: Final = 720
"""What is left of 2 kB when ``months`` and the instants are at its longest."""
_LATE_HANDBACK: Final = (HANDBACK_OVERDUE, HELD_PAST_CLOSE)
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_SECOND: Final = timedelta(seconds=1)
_AHEAD: Final = timedelta(days=31)
"""A history that is further ahead of the clock was written by a wrong one, and is not waited for."""
_KEPT: Final = timedelta(days=31 * MONTHS)
_LARGEST: Final = (9_999_999, 999_999, 999_999, 999_999, 999_999, 9_999_999, 9_999_999)
_MONTH: Final = r"[0-9]{4}-(?:0[1-9]|1[0-2]) [0-9]{1,7}(?: [0-9]{1,6}){4}(?: [0-9]{1,7}){2}\n"
_PERIOD: Final = r"[0-9T:-]{19}Z(?: -| [0-9]{1,12}){3}(?: late-start)?(?: late-handback)?\n"

_Instant: TypeAlias = Annotated[datetime, msgspec.Meta(tz=True)]


class Facts(msgspec.Struct, frozen=True, gc=False, kw_only=True):
    """What is true at an instant.

    :param ready: None while it is not known.
    :param late: the reason of condition ``Late`` while that is true.
    :param ready_changed: when ``ready`` took its value, if that is known.
    :param deadline: by when what existed had to be gone.
    :param renewed: what exists is not what existed when the stored history was written.
    :param leaving: what exists is being removed, and cannot be kept any more.
    :param draining: its removal waits for workloads, which is no part of the teardown.
    :param missed: what exists has outlasted a deadline that nobody saw pass.
    :param returned: what was recorded as gone is in use again, so its hand-back was late after all.
    :param requested: since when nothing has kept it down on purpose.
    :param watched_for: seconds for which nothing unusual has happened. A longer teardown is no basis for advice.
    """

    now: datetime
    wanted: bool
    ready: bool | None
    exists: bool
    late: str = ""
    ready_changed: datetime | None = None
    deadline: datetime | None = None
    renewed: bool = False
    leaving: bool = False
    draining: bool = False
    missed: bool = False
    returned: bool = False
    requested: datetime | None = None
    watched_for: float = math.inf


class Totals(NamedTuple):
    """The totals of a month, in the order of its line, and then of its line in the detail. Times are in seconds.

    :param handbacks: those that have ended or are late.
    :param longest_start: from wanted to ready, without holds and late starts.
    :param longest_teardown: from the end of the drain to gone, without stalled ones and those that no manager saw.
    :param measured_late: the late hand-backs that ``longest_late`` and ``late_seconds`` include.
    """

    ready_seconds: int = 0
    activations: int = 0
    late_starts: int = 0
    handbacks: int = 0
    late_handbacks: int = 0
    longest_start: int = 0
    longest_teardown: int = 0
    longest_late: int = 0
    late_seconds: int = 0
    measured_late: int = 0

    def plus(self, other: Totals) -> Totals:
        """Return the totals of both."""
        return Totals(*map(add, self[:5], other[:5]), *map(max, self[5:8], other[5:8]), *map(add, self[8:], other[8:]))


class Period(msgspec.Struct, gc=False, omit_defaults=True, rename="camel"):
    """The time from being wanted to being gone.

    :param ready: when it first was.
    :param gone: None in a past period whose machine stayed until it was wanted again.
    :param ready_since: the beginning of the time ready that no total includes yet.
    :param teardown: since when its removal has not been waiting for workloads.
    :param ready_until: when it last ceased to be ready.
    :param due: the instant that its hand-back has missed.
    :param inherits_removal: all that exists is being removed for the period before, which has counted that hand-back.
    """

    wanted: _Instant
    ready: _Instant | None = None
    unwanted: _Instant | None = None
    gone: _Instant | None = None
    late_start: bool = False
    late_handback: bool = False
    ready_since: _Instant | None = None
    teardown: _Instant | None = None
    ready_until: _Instant | None = None
    due: _Instant | None = None
    inherits_removal: bool = False

    def lent(self, end: datetime, *, back: datetime | None) -> Lent:
        """Describe it up to ``end``. :param back: when its hand-back ended, if it had one."""
        until = self.ready and (end if self.ready_since else self.ready_until or self.unwanted or end)
        if not self.late_handback:
            return Lent(self.wanted, self.ready, until, back, self.late_start)
        late = None if self.due is None else max(end - self.due, timedelta()) // _SECOND
        return Lent(self.wanted, self.ready, until, self.due or self.gone or self.unwanted, self.late_start, True, late)

    @property
    def existed(self) -> bool:
        """Of a past period, whether there was anything to hand back."""
        return self.ready is not None or self.unwanted != self.gone


class History(msgspec.Struct, gc=False, omit_defaults=True):
    """A stored history.

    :param since: from when the totals count.
    :param updated: the latest instant in it. Nothing is recorded before that, whatever a clock says.
    :param detail: as stored, so that damage to it affects nothing else.
    """

    since: _Instant
    updated: _Instant
    current: Period | None = None
    periods: Annotated[str, msgspec.Meta(pattern=rf"\A(?:{_PERIOD}){{0,{PERIODS}}}\Z", max_length=_PERIODS_BYTES)] = ""
    months: Annotated[str, msgspec.Meta(pattern=rf"\A(?:{_MONTH}){{0,{MONTHS}}}\Z")] = ""
    detail: Any = None

    def past(self) -> list[Period]:
        """Return the periods that have ended, oldest first."""
        found = []
        for line in self.periods.splitlines():
            first, *rest = line.split()
            with suppress(ValueError, OverflowError):
                wanted = datetime.fromisoformat(first)
                ready, unwanted, gone = (None if each == "-" else wanted + int(each) * _SECOND for each in rest[:3])
                found.append(Period(wanted, ready, unwanted, gone, "late-start" in rest, "late-handback" in rest))
        return found

    def totals(self, now: datetime) -> dict[str, Totals]:
        """Return the totals by month in UTC, such as ``2027-01``, with the time ready and late up to ``now``."""
        found = {line[:7]: _totals(line) for line in self.months.splitlines()}
        if self.current is not None and self.current.ready_since is not None:
            for month, seconds in _by_month(self.current.ready_since, now.astimezone(UTC)):
                found[month] = found.get(month, Totals()).plus(Totals(seconds))
        late = list(detail.lateness().items()) if (detail := read_detail(self.detail)) else []
        if self.current is not None and (due := self.current.due) is not None:
            seconds = max(now - due, timedelta()) // _SECOND
            late.append((f"{due:%Y-%m}", (seconds, seconds, 1)))
        for month, (longest, seconds, number) in late:
            # Not for a month that is no longer kept.
            if found and month >= min(found):
                more = Totals(longest_late=longest, late_seconds=seconds, measured_late=number)
                found[month] = found.get(month, Totals()).plus(more)
        return found


def read_history(stored: object) -> History | None:
    """Parse ``status.history``; None if there is none or it is damaged. Never raises for what it holds."""
    try:
        history = msgspec.convert(stored, History)
    except (msgspec.ValidationError, ValueError, OverflowError):
        return None
    instants: list[datetime | None] = [history.since, history.updated]
    if (period := history.current) is not None:
        instants += period.wanted, period.ready, period.unwanted, period.ready_since, period.teardown
        instants += period.ready_until, period.due
        if period.gone is not None:
            return None
    for instant in instants:
        if instant and (instant.tzinfo is not UTC or instant.microsecond or not _EPOCH <= instant <= history.updated):
            return None
    return history


def advance(stored: object, facts: Facts) -> dict[str, Any]:
    """Return the next ``status.history``: equal to the stored one if nothing happened, new if that is unusable."""
    now = facts.now.astimezone(UTC).replace(microsecond=0)
    history = read_history(stored)
    if history is None or history.updated - now > _AHEAD:
        history, stored = History(now, now), None
    at = max(now, history.updated)
    wanted = facts.wanted and facts.late not in _LATE_HANDBACK
    if (period := history.current) is not None:
        if facts.missed and not period.late_handback:
            period.unwanted = period.unwanted or at
            _overdue(period, facts, at)
            _count(history, at, Totals(handbacks=1, late_handbacks=1))
        _end_if_over(history, period, facts, at, wanted=wanted)
    if facts.returned:
        _late_after_all(history, at)
    if history.current is None and (wanted or facts.exists):
        history.current = Period(at, inherits_removal=period is not None and period.gone is None)
        if wanted:
            _count(history, at, Totals(activations=1))
    if (period := history.current) is not None:
        _follow(history, period, facts, at, wanted=wanted)
    result: dict[str, Any] = msgspec.to_builtins(history)
    if result != stored:
        result["updated"] = msgspec.to_builtins(at)
    return result


def added(before: object, after: object) -> Totals:
    """Return what a history that :func:`advance` made has counted since an earlier one; not the longest times."""
    old = before.get("months") if isinstance(before, dict) else None
    new = after.get("months") if isinstance(after, dict) else None
    total = Totals()
    if old == new or not isinstance(new, str) or read_history(after) is None:
        return total
    known = old if isinstance(old, str) and read_history(before) is not None else ""
    for line in new.splitlines(keepends=True):
        if line not in known:
            start = known.find(line[:8])
            earlier = _totals(known[start:].partition("\n")[0]) if start >= 0 else Totals()
            total = Totals(*map(add, total, map(max, map(sub, _totals(line)[:5], earlier), repeat(0))))
    return total


def _end_if_over(history: History, period: Period, facts: Facts, at: datetime, *, wanted: bool) -> None:
    if period.unwanted is None:
        gone, stayed = not wanted and not facts.exists, False
    else:
        gone = facts.renewed or not facts.exists
        # A period has one hand-back, so the next close needs a period of its own.
        stayed = wanted and (period.late_handback or (facts.leaving and facts.late == NOT_READY_IN_TIME))
    if not gone and not stayed:
        return
    existed = period.unwanted is not None or period.ready_since is not None
    past_deadline = facts.deadline is not None and at > facts.deadline
    if period.inherits_removal and not period.late_handback and not (gone and past_deadline):
        # The period never had a machine of its own, and the earlier one did not outlast this period's deadline.
        existed = False
    _stop_ready(history, period, at)
    if gone:
        period.gone = at
    if gone and existed:
        due = not period.late_handback
        late = due and past_deadline
        teardown = (at - (period.teardown or at)) // _SECOND
        teardown = teardown if teardown <= facts.watched_for else 0
        _count(history, at, Totals(handbacks=int(due), late_handbacks=int(late), longest_teardown=teardown))
        if late:
            _overdue(period, facts, at)
    elif stayed and existed and not period.late_handback:
        # The next period sees the removal end, and does not count it.
        _count(history, at, Totals(handbacks=1))
    period.unwanted = period.unwanted or at
    lent = period.lent(at, back=at if existed else None)
    history.detail = with_period(history.detail, lent, at, period.wanted if history.periods else history.since)
    history.periods, history.current, history.updated = _with(history.periods, period), None, at


def _overdue(period: Period, facts: Facts, at: datetime) -> None:
    """Mark a hand-back as late: since its deadline, or without one since now."""
    due = min(facts.deadline or at, at).astimezone(UTC).replace(microsecond=0)
    period.late_handback, period.due = True, max(due, period.wanted)


def _with(periods: str, period: Period) -> str:
    """Return the lines of past periods with one more, and without the oldest if there is no room."""
    line = msgspec.to_builtins(period.wanted)
    for instant in (period.ready, period.unwanted, period.gone):
        line += " -" if instant is None else f" {max(instant - period.wanted, timedelta()) // _SECOND}"
    text = f"{periods}{line}{' late-start' * period.late_start}{' late-handback' * period.late_handback}\n"
    while len(text) > _PERIODS_BYTES or text.count("\n") > PERIODS:
        text = text.partition("\n")[2]
    return text


def _late_after_all(history: History, at: datetime) -> None:
    """Count the last hand-back as late, once and in its own month. A period in which nothing existed had none."""
    past = history.past()
    last = next((each for each in reversed(past) if each.existed), None)
    if last is not None and last.gone is not None and not last.late_handback:
        last.late_handback = True
        history.periods = reduce(_with, past, "")
        history.detail = with_period(history.detail, last.lent(last.gone, back=last.gone), at, at)
        _add(history, f"{last.gone:%Y-%m}", Totals(late_handbacks=1), at)


def _follow(history: History, period: Period, facts: Facts, at: datetime, *, wanted: bool) -> None:
    if facts.renewed or not facts.leaving:
        period.inherits_removal = False
    # What is still leaving when a period begins belongs to the one before.
    ready = facts.ready and not (facts.leaving and wanted and period.ready is None)
    if ready is not None and ready != (period.ready_since is not None):
        # Another process's clock is believed between the last record and now, as after an outage.
        changed = (facts.ready_changed or at).astimezone(UTC).replace(microsecond=0)
        changed = min(max(changed, history.updated, period.wanted), at)
        if not ready:
            _stop_ready(history, period, changed)
        else:
            period.ready_since = changed
            if period.ready is None:
                period.ready = changed
                took = max(changed - max(period.wanted, facts.requested or period.wanted), timedelta()) // _SECOND
                _count(history, changed, Totals(longest_start=0 if period.late_start else took))
    if not wanted:
        period.unwanted = period.unwanted or at
    elif not facts.leaving:
        period.unwanted = None
    tearing_down = period.unwanted is not None and facts.leaving and not facts.draining
    period.teardown = (period.teardown or at) if tearing_down else None
    if facts.late == NOT_READY_IN_TIME and not period.late_start and period.unwanted is None:
        period.late_start = True
        _count(history, at, Totals(late_starts=1))
    elif facts.late in _LATE_HANDBACK and not period.late_handback:
        _overdue(period, facts, at)
        _count(history, at, Totals(handbacks=1, late_handbacks=1))


def _stop_ready(history: History, period: Period, at: datetime) -> None:
    if period.ready_since is not None:
        for month, seconds in _by_month(period.ready_since, at):
            _add(history, month, Totals(seconds), at)
        period.ready_since, period.ready_until = None, at


def _count(history: History, at: datetime, more: Totals) -> None:
    _add(history, f"{at.year:04}-{at.month:02}", more, at)


def _add(history: History, month: str, more: Totals, at: datetime) -> None:
    lines = {line[:7]: line for line in history.months.splitlines()}
    totals = _totals(lines[month]).plus(more) if month in lines else more
    lines[month] = f"{month} {' '.join(map(str, map(min, totals, _LARGEST)))}"
    kept = sorted(lines.values())[-MONTHS:]
    if len(lines) > MONTHS:
        oldest = datetime(max(int(kept[0][:4]), _EPOCH.year), int(kept[0][5:7]), 1, tzinfo=UTC)
        history.since = max(history.since, min(oldest, at))
    history.months = "\n".join(kept) + "\n"


def _totals(line: str) -> Totals:
    return Totals(*map(int, line[8:].split()))


def _by_month(start: datetime, end: datetime) -> Iterator[tuple[str, int]]:
    if end - start > _KEPT:
        start = end - _KEPT
    while start < end:
        following = datetime(start.year + start.month // 12, start.month % 12 + 1, 1, tzinfo=UTC)
        yield f"{start.year:04}-{start.month:02}", (min(following, end) - start) // _SECOND
        start = following
