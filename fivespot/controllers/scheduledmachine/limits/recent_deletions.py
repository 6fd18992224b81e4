"""Finds the deletions that a new leader counts against the deletion rate limit (contract B8.6)."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from datetime import datetime, timedelta
from typing import Final

from fivespot.history.record import History, read_history
from fivespot.lending.status import read_instant
from fivespot.runtime import Object

from ..observe.stored_status import stored_status_of

_MINUTE: Final = timedelta(minutes=1)


def recent_deletions(
    machines: Collection[Object], scheduled_machines: Iterable[Object], now: datetime
) -> list[datetime]:
    """Return the times of the last minute's deletions. For a Machine that is gone, ``status.history`` has the time."""
    since = now - _MINUTE
    times = [read_instant(machine.head.deletion_timestamp) for machine in machines]
    existing = {machine.head.uid for machine in machines}
    for status in map(stored_status_of, scheduled_machines):
        history = read_history(status.history)
        if history is not None and history.updated > since:
            times.append(_last_removal(history, has_machine=status.machine_uid in existing))
    return [at for at in times if at is not None and since < at <= now]


def _last_removal(history: History, *, has_machine: bool) -> datetime | None:
    """Return the latest instant that is recorded of the removal of a Machine that is gone."""
    current = history.current
    if current is not None and not has_machine and (current.unwanted is not None or current.inherits_removal):
        # No leader has seen this removal end. Its start is recorded, because status is written before a deletion.
        return history.updated
    return next((period.gone for period in reversed(history.past()) if period.existed), None)
