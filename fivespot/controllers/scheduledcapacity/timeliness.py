"""Whether a capacity is there, and back, in time (contract E6, E9). Pure."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta

from fivespot.api import Reason, duration_seconds
from fivespot.api.scheduledcapacity import CapacityHandback, CapacityReason
from fivespot.contract import late
from fivespot.contract.provider import strict_instant
from fivespot.lending.controls import Want

from .decide import Plan, Snapshot
from .target import Unusable

__all__ = ["Timeliness", "timeliness"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Timeliness:
    """How far the target has come.

    :param ready: it has the active capacity; None where that is not known.
    :param back: nothing above the inactive capacity is asked for or in use; None where that is not known.
    :param requested: since when the active capacity has been awaited.
    :param deadline: by when it has to be ready, or back; None once it is.
    :param late: the reason of condition Late; "" while it is on time.
    """

    ready: bool | None = False
    back: bool | None = None
    requested: datetime | None = None
    deadline: datetime | None = None
    late: str = ""


def timeliness(s: Snapshot, plan: Plan) -> Timeliness:
    """Judge the target as it is once the plan is carried out."""
    held = plan.obstacle is not None and plan.obstacle.reason == Reason.STOPPED
    if plan.up:
        return _start(s, plan, held=held)
    if plan.want is Want.INACTIVE and not plan.verdict.known:
        return Timeliness()
    deadline, back = strict_instant(s.stored.get("handbackDeadline")), _is_back(s, plan)
    if back or (back is None and deadline is None and s.stored.get("writtenValue", 0) <= plan.high):
        return Timeliness(back=back)
    timeout = duration_seconds((s.spec.handback or CapacityHandback()).timeout)
    deadline = deadline or s.now.replace(microsecond=0) + timedelta(seconds=timeout)
    reason = late.HELD_PAST_CLOSE if held else late.HANDBACK_OVERDUE
    return Timeliness(back=back, deadline=deadline, late=reason if s.now >= deadline else "")


def _start(s: Snapshot, plan: Plan, *, held: bool) -> Timeliness:
    target = s.target
    ready: bool | None
    if isinstance(target, Unusable):
        ready = None if target.reason is CapacityReason.TARGET_UNREACHABLE else False
    elif target.ready is None:
        ready = plan.obstacle is None or not plan.changes
    else:
        ready = target.ready >= plan.low
    if ready or held:
        return Timeliness(ready=ready)
    requested = strict_instant(s.stored.get("startRequestedTime")) or s.now.replace(microsecond=0)
    timeout = timedelta(seconds=duration_seconds(s.spec.ready_timeout)) if s.spec.ready_timeout else s.ready_timeout
    deadline = requested + timeout
    reason = late.NOT_READY_IN_TIME if s.now >= deadline else ""
    return Timeliness(ready=ready, requested=requested, deadline=deadline, late=reason)


def _is_back(s: Snapshot, plan: Plan) -> bool | None:
    target = s.target
    if isinstance(target, Unusable):
        return target.reason in (CapacityReason.TARGET_NOT_FOUND, CapacityReason.TARGET_CRD_NOT_INSTALLED) or None
    if plan.obstacle is not None and (target.value or 0) > plan.high:
        return False
    counted = s.spec.scale_target_ref is not None or (s.spec.handback and s.spec.handback.drained_path)
    if target.head is None or not counted:
        return True
    return target.in_use is not None and target.in_use <= plan.high
