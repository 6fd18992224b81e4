"""Updates ``status.history`` of a ScheduledCapacity (contract E9, E11). Pure.

The history has one period for each time that the target was scaled up (lent) and down again (handed back).
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from fivespot.api.names import CapacityReason
from fivespot.contract.late import NODE_LOST, NOT_READY_IN_TIME
from fivespot.history.record import Period, read_history
from fivespot.history.replica_time import advance_replica_time, read_replica_time
from fivespot.history.update import Facts, advance
from fivespot.history.windows import announced_change, lacks_announcement

from .decide import Plan, Snapshot
from .target import Target
from .timeliness import Timeliness


def with_history(snapshot: Snapshot, plan: Plan, times: Timeliness, status: dict[str, Any]) -> dict[str, Any]:
    """Return the new status with its history brought up to date.

    To save writes, the history advances only if the status changes anyway, or if it lacks the replica count or the
    schedule's next transition.
    """
    stored = dict(snapshot.stored.get("history") or {})
    # A period that was stored without its replicas begins to count them.
    lacks_replicas = "current" in stored and "replicas" not in stored
    next_change = announced_change(snapshot.resolution)
    if status == snapshot.stored and not lacks_replicas and not lacks_announcement(stored, next_change, snapshot.now):
        return status
    replicas = read_replica_time(stored)
    stored.pop("replicas", None)
    before = read_history(stored)
    facts = _facts(snapshot, plan, times, before.current if before else None)
    history = advance(stored, replace(facts, next_change=next_change, in_parts=True))
    ready = _ready_replicas(snapshot, plan) if "current" in history else 0
    history["replicas"] = advance_replica_time(replicas, ready, snapshot.now)
    return {**status, "history": history}


def _facts(snapshot: Snapshot, plan: Plan, times: Timeliness, period: Period | None) -> Facts:
    """Translate the target's state into the input of :func:`advance`. ``period`` is the open period, if any."""
    if snapshot.rival:
        # The older capacity counts the target's hours, and sees it go back.
        return Facts(now=snapshot.now, wanted=False, ready=False, exists=False, unwatched=True)
    # Scaling down counts as a hand-back only if this ScheduledCapacity has scaled the target up before.
    leaving = not plan.up and times.deadline is not None and period is not None
    scaled_up = plan.up and (plan.blocker is None or times.ready is not False)
    late = times.late
    if late == NOT_READY_IN_TIME and period is not None and period.ready is not None:
        # Late has one reason for replicas that never came and for those that were lost. The history tells them apart.
        late = NODE_LOST
    return Facts(
        now=snapshot.now,
        wanted=plan.up or times.lent,
        ready=times.ready,
        exists=leaving or times.lent or scaled_up,
        late=late,
        deadline=times.missed,
        promised=times.deadline,
        missed=times.missed is not None,
        leaving=leaving and plan.blocker is None,
        unwatched=times.unwatched,
        offered=plan.up and (times.lent or not snapshot.stopped),
    )


def _ready_replicas(snapshot: Snapshot, plan: Plan) -> int | None:
    if not isinstance(snapshot.target, Target):
        return None if snapshot.target.reason is CapacityReason.TARGET_UNREACHABLE else 0
    return plan.value if snapshot.target.ready is None and plan.blocker is None else snapshot.target.ready_or_written
