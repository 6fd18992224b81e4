"""Warns when a change of overrides comes too late, or leaves too little time, for the deadlines of machines.

A deadline counts from ``close``, the end of the schedule's window. The hand-back (grace, drain, teardown) must meet it.
"""

from __future__ import annotations

from collections import defaultdict
from datetime import datetime, timedelta
from math import ceil

from fivespot.cli.cluster.session import Session
from fivespot.forecast.forecast import Period
from fivespot.forecast.lending import (
    FOREVER,
    Window,
    forecast_machine,
    usual_shutdown,
)
from fivespot.forecast.situation import situation_of
from fivespot.lending.kinds import ScheduleId
from fivespot.runtime import ApiError, ConfigError, Object
from fivespot.views.reader import list_schedules
from fivespot.views.summaries import summarize_machine, summarize_schedule
from fivespot.views.wording import count, listed


async def deadline_warning(session: Session, schedule: ScheduleId, close: datetime | None, now: datetime) -> str:
    """Name the lent machines that get too little notice of ``close`` for their hand-back; "" if there are none."""
    if close is None:
        return ""
    try:
        machines = await _machines_following(session, schedule)
    except (ApiError, ConfigError):
        # The right to override a schedule does not include the right to list machines.
        return ""
    notices = {machine.key.name: _notice_missed(machine, close, now) for machine in machines}
    hurried = [name for name, notice in notices.items() if notice is not None]
    if not hurried:
        return ""
    minutes = ceil(max(notice for notice in notices.values() if notice is not None) / timedelta(minutes=1))
    return (
        f"{count(len(hurried), 'lent machine')} may miss the deadline or get a shorter drain ({listed(hurried)}), "
        f"because spec.handback needs {minutes}m of notice before a close. "
        f"To take machines back with their whole drain, use: fivespot reclaim {schedule} --for DURATION"
    )


async def opening_warning(session: Session, schedule: ScheduleId, window: Window | None, now: datetime) -> str:
    """Name the machines that their deadline keeps down although a schedule is open in a window; "" if none."""
    if window is None:
        return ""
    try:
        machines = await session.machines(schedule.namespace)
    except (ApiError, ConfigError):
        return ""
    drained = []
    skipped = []
    for machine in machines:
        # A schedule that builds on this one may have other windows, so its machines are left out.
        if summarize_machine(machine).schedule != schedule:
            continue
        situation = situation_of(machine.decode(truncate=True), now)
        lendings = forecast_machine(situation, [window], Period(now, FOREVER)).lendings
        if any(lending.too_short and (lending.start or now) <= window.opens for lending in lendings):
            skipped.append(machine.key.name)
        elif situation.early_drain is not None and window.opens <= now:
            drained.append(machine.key.name)

    sentences = []
    if drained:
        sentences.append(
            f"{count(len(drained), 'machine')} cannot be kept ({listed(drained)}): the drain has begun, and no machine "
            "is created again before the close for which it began."
        )
    if skipped:
        sentences.append(
            f"{count(len(skipped), 'machine')} will not be created ({listed(skipped)}), because the window is too "
            "short for spec.handback. Choose a later end."
        )
    return " ".join(sentences)


async def _machines_following(session: Session, schedule: ScheduleId) -> list[Object]:
    """List the machines of a schedule, and those of the schedules in its namespace that build on it."""
    built_on = defaultdict(list)
    for other, obj in (await list_schedules(session, schedule.namespace)).objects.items():
        for source in summarize_schedule(other.kind, obj).sources:
            built_on[source].append(other)
    affected = set()
    pending = [schedule]
    while pending:
        source = pending.pop()
        affected.add(source)
        pending += built_on.pop(source, [])
    machines = await session.machines(schedule.namespace)
    return [machine for machine in machines if summarize_machine(machine).schedule in affected]


def _notice_missed(machine: Object, close: datetime, now: datetime) -> timedelta | None:
    """Return the notice that a lent machine needs before ``close``, if it gets less and so drains too late."""
    situation = situation_of(machine.decode(truncate=True), now)
    usual = usual_shutdown(situation.terms, close)
    if not situation.running or usual.gone is None or now <= usual.unwanted:
        return None
    shutdown = forecast_machine(situation, [Window(now, close)], Period(now, FOREVER)).first_shutdown
    if shutdown is not None and shutdown.drain <= situation.terms.latest_drain_start(usual.gone):
        return None
    return close - usual.unwanted
