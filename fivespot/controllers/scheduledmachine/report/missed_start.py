"""Keeps the cause of a start that never succeeded, in condition StartMissed (contract B12.8). Pure.

The cause is known only while the Machine exists, which is at night. So it is copied from the last status of the window.
The reason counts the windows in a row, because the history does not tell a failed window from a held or reclaimed one.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta
from typing import Final

from fivespot.api import ConditionType, Reason
from fivespot.contract.history import read_history
from fivespot.lending.controls import Want
from fivespot.lending.problems import Code, Problem, problems_of
from fivespot.lending.status import Status
from fivespot.runtime import Condition
from fivespot.runtime.objects import rfc3339

from ..decide.plan import Plan
from ..observe.snapshot import Snapshot

_FAIR_CHANCE: Final = timedelta(minutes=10)
"""A start that is neither late nor stalled is missed only if it had this much time."""
_NEXT_REASON: Final[dict[str, Reason]] = {
    Reason.MISSED_ONCE: Reason.MISSED_TWICE,
    Reason.MISSED_TWICE: Reason.MISSED_REPEATEDLY,
    Reason.MISSED_REPEATEDLY: Reason.MISSED_REPEATEDLY,
}
_EARLIER_WINDOWS: Final[dict[str, str]] = {
    Reason.MISSED_TWICE: ", nor in the one before",
    Reason.MISSED_REPEATEDLY: ", nor in the two before",
}


def start_missed(snapshot: Snapshot, plan: Plan) -> Condition | None:
    """Return the condition; None unless a start was missed since the last join and the last edit of the spec."""
    stored = snapshot.stored
    joined = snapshot.machine is not None and snapshot.machine.ready
    if joined or stored.raw.get("observedGeneration") != snapshot.head.generation:
        return None
    standing = stored.condition(ConditionType.START_MISSED)
    window_ends = plan.want.down and plan.want.by_schedule and stored.scheduled_reason == Want.ACTIVE
    return _judge_window(snapshot, standing) if window_ends else standing


def _judge_window(snapshot: Snapshot, standing: Condition | None) -> Condition | None:
    history = read_history(snapshot.stored.raw.get("history"))
    period = None if history is None else history.current
    if period is None or period.ready is not None:
        return standing
    status = Status(snapshot.stored.raw)
    problems = {problem.code: problem for problem in problems_of(status)}
    if not _start_has_failed(snapshot, status, problems):
        return standing
    cause = problems.get(Code.FAILED) or problems.get(Code.HELD)
    reason = _NEXT_REASON.get(standing.reason if standing else "", Reason.MISSED_ONCE)
    if (obstacle := problems.get(Code.NOT_LAUNCHABLE)) is not None:
        # That fault is reported by itself, and says nothing about the server.
        if standing is not None and standing.reason != Reason.NOT_LAUNCHABLE:
            return standing
        cause, reason = obstacle, Reason.NOT_LAUNCHABLE
    missed = f"it did not join in the window from {rfc3339(period.wanted)}{_EARLIER_WINDOWS.get(reason, '')}"
    message = f"{missed}. The cause: {cause.message if cause else status.message}"
    return Condition(ConditionType.START_MISSED, "True", reason, message)


def _start_has_failed(snapshot: Snapshot, status: Status, problems: Mapping[Code, Problem]) -> bool:
    if status.start_requested is None:
        # A hold, the stop or its turn in a set has kept it down.
        return False
    if Code.LATE in problems or Code.FAILED in problems:
        return True
    # While no manager ran, the server may have joined and left unseen.
    watched = min(snapshot.leading_for, (snapshot.now - status.start_requested).total_seconds())
    return watched >= _FAIR_CHANCE.total_seconds()
