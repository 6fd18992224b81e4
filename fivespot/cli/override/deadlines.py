"""Warns when a change of overrides closes a schedule too soon for the deadlines of its machines."""

from __future__ import annotations

from collections import defaultdict
from datetime import datetime, timedelta
from math import ceil

from fivespot.cli.cluster.session import Session
from fivespot.controllers.scheduledmachine import read_spec
from fivespot.lending.kinds import ScheduleId
from fivespot.runtime import ApiError, ConfigError, Object
from fivespot.views.reader import list_schedules
from fivespot.views.summaries import summarize_machine, summarize_schedule
from fivespot.views.wording import count, listed


async def deadline_warning(session: Session, schedule: ScheduleId, close: datetime | None, now: datetime) -> str:
    """Name the lent machines whose hand-back does not fit in before a close; "" if there are none."""
    if close is None:
        return ""
    try:
        machines = await _machines_following(session, schedule)
    except (ApiError, ConfigError):
        # The right to override a schedule does not include the right to list machines.
        return ""
    notices = {machine.key.name: _notice_needed(machine, now) for machine in machines}
    hurried = [name for name, notice in notices.items() if close - now < notice]
    if not hurried:
        return ""
    minutes = ceil(max(notices.values()) / timedelta(minutes=1))
    return (
        f"{count(len(hurried), 'lent machine')} may miss the deadline or get a shorter drain ({listed(hurried)}), "
        f"because spec.handback needs {minutes}m of notice before a close. "
        "To take machines back with their whole drain, use fivespot reclaim instead."
    )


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


def _notice_needed(machine: Object, now: datetime) -> timedelta:
    """Return how long before a close the whole drain has to begin; zero without a Machine or a deadline."""
    spec = read_spec(machine.decode(truncate=True))
    if spec.handback is None or not summarize_machine(machine).status.raw.get("machineRef"):
        return timedelta()
    return now - spec.handback.latest_start(now, spec.drain_timeout)
