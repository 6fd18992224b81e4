"""The status that is true once a plan is carried out. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any, Final

from fivespot.api import ConditionType, Reason
from fivespot.api.scheduledcapacity import CapacityCondition, CapacityPhase, CapacityReason
from fivespot.contract import RESOLVED, clean
from fivespot.contract.precedence import Want
from fivespot.contract.verdict_status import resolved_condition, shown_verdict
from fivespot.runtime import Condition, Head, set_conditions
from fivespot.runtime.objects import rfc3339

from .decide import Plan, Snapshot
from .target import Target, target_of

__all__ = ["build_status", "invalid_status"]

_MESSAGE_BYTES: Final = 1024
_OPTIONAL: Final = (CapacityCondition.HANDBACK_COMPLETE, CapacityCondition.HOST_GOVERNANCE_CONFLICT)
_AT_REST: Final = {Want.INACTIVE: CapacityPhase.INACTIVE, Want.DISABLED: CapacityPhase.DISABLED}
_SETTLED: Final = (CapacityPhase.ACTIVE, CapacityPhase.TERMINATED, *_AT_REST.values())


def build_status(s: Snapshot, plan: Plan, created_uid: str = "") -> dict[str, Any]:
    """Return the whole status.

    :param created_uid: of an owned target that the plan has just created.
    """
    phase, reason, message = _phase(s, plan)
    message = clean(message, _MESSAGE_BYTES)
    target = s.target if isinstance(s.target, Target) else Target()
    type_, name = target_of(s.spec, s.head.name)
    uid = target.head.uid if target.head else created_uid or s.stored.get("targetRef", {}).get("uid")
    conditions = [*_summary(s, phase, reason, message), *_about_schedule(s, plan), *_about_target(s, plan)]
    absent = [each for each in _OPTIONAL if all(condition.type != each for condition in conditions)]
    status = {
        **s.stored,
        "phase": phase,
        "message": message,
        "ready": phase is CapacityPhase.ACTIVE,
        "corrections": plan.corrections or None,
        "targetRef": {"apiVersion": type_.api_version, "kind": type_.kind, "name": name}
        | ({"uid": uid} if uid else {}),
        "governedNode": s.spec.node_name,
        "observedDrainedValue": target.in_use,
        "readyReplicas": target.ready,
        "handbackDeadline": plan.handback_deadline and rfc3339(plan.handback_deadline),
        "observedGeneration": s.head.generation,
        "spotSchedule": shown_verdict(s.resolution, plan.verdict, s.reference),
        "conditions": set_conditions(
            s.stored.get("conditions"), conditions, absent=absent, generation=s.head.generation, now=s.now
        ),
    }
    if plan.obstacle is None:
        status["writtenValue"] = plan.value
        if plan.changes:
            status["lastWriteTime"] = rfc3339(s.now)
    return {field: value for field, value in status.items() if value is not None}


def invalid_status(head: Head, stored: Mapping[str, Any], problem: str, now: datetime) -> dict[str, Any]:
    """Return the status of an object whose spec was stored under another schema."""
    message = clean(f"the target is left alone, because the spec is invalid: {problem}", _MESSAGE_BYTES)
    wanted = [
        Condition(type_, "True" if type_ is ConditionType.STALLED else "False", Reason.REFERENCES_INVALID, message)
        for type_ in (ConditionType.READY, ConditionType.RECONCILING, ConditionType.STALLED)
    ]
    conditions = set_conditions(stored.get("conditions"), wanted, generation=head.generation, now=now)
    shown = {"phase": CapacityPhase.ERROR, "message": message, "ready": False, "conditions": conditions}
    return {**stored, **shown, "observedGeneration": head.generation}


def _phase(s: Snapshot, plan: Plan) -> tuple[CapacityPhase, str, str]:
    if s.governor:
        problem = f"Node {s.spec.node_name} belongs to ScheduledMachine {s.governor}, so no capacity of it is lent"
        also = f"; {plan.obstacle.message}" if plan.obstacle else ""
        return CapacityPhase.ERROR, CapacityReason.ALSO_GOVERNED, problem + also
    if plan.obstacle is not None:
        return plan.obstacle.phase, plan.obstacle.reason, plan.obstacle.message
    size = f"{s.target_name} is at {plan.value}"
    if s.spec.capacity.active_range is not None:
        size += f", in the autoscaler's range of {plan.low} to {plan.high}"
    if plan.up or plan.want is Want.KILLED:
        return CapacityPhase.ACTIVE if plan.up else CapacityPhase.TERMINATED, plan.want, size
    if plan.handback_deadline is None:
        return _AT_REST[plan.want], plan.want, size
    handback = _handback(s, plan)
    timed_out = handback.reason == CapacityReason.HANDBACK_TIMED_OUT
    phase = CapacityPhase.HANDBACK_TIMED_OUT if timed_out else CapacityPhase.HANDING_BACK
    return phase, handback.reason, f"{size}; {handback.message}"


def _summary(s: Snapshot, phase: CapacityPhase, reason: str, message: str) -> Iterator[Condition]:
    """The conditions by which Helm, Flux and Argo CD judge an object (B4.1)."""
    resolved = resolved_condition(s.resolution)
    if resolved.status != "True" and (phase in _SETTLED or reason == Reason.AWAITING_SCHEDULE):
        yield Condition(ConditionType.READY, resolved.status, resolved.reason, resolved.message)
    else:
        yield Condition(ConditionType.READY, "True" if phase in _SETTLED else "False", reason, message)
    stalled = phase in (CapacityPhase.ERROR, CapacityPhase.HANDBACK_TIMED_OUT)
    yield Condition(ConditionType.STALLED, "True" if stalled else "False", reason)
    yield Condition(ConditionType.RECONCILING, "False" if stalled or phase in _SETTLED else "True", reason)


def _about_schedule(s: Snapshot, plan: Plan) -> Iterator[Condition]:
    yield resolved_condition(s.resolution)
    if s.governor:
        yield Condition(ConditionType.SCHEDULED, "False", CapacityReason.ALSO_GOVERNED)
        yield Condition(CapacityCondition.HOST_GOVERNANCE_CONFLICT, "True", CapacityReason.ALSO_GOVERNED, s.governor)
        return
    yield Condition(ConditionType.SCHEDULED, "True" if plan.up else "False", plan.want)
    if s.spec.node_name and s.governor is not None:
        yield Condition(CapacityCondition.HOST_GOVERNANCE_CONFLICT, "False", CapacityReason.SOLE_GOVERNOR)


def _about_target(s: Snapshot, plan: Plan) -> Iterator[Condition]:
    resolved = Condition(CapacityCondition.TARGET_RESOLVED, "True", RESOLVED)
    written = Condition(CapacityCondition.CAPACITY_WRITTEN, "True", CapacityReason.WRITTEN)
    if (obstacle := plan.obstacle) is not None:
        written = Condition(written.type, "False", obstacle.reason, clean(obstacle.message, _MESSAGE_BYTES))
        if not isinstance(s.target, Target) or obstacle.reason == CapacityReason.TARGET_NOT_WRITABLE:
            resolved = Condition(resolved.type, "False", written.reason, written.message)
    yield resolved
    yield written
    if plan.back or plan.handback_deadline is not None:
        yield _handback(s, plan)


def _handback(s: Snapshot, plan: Plan) -> Condition:
    type_, path = CapacityCondition.HANDBACK_COMPLETE, s.spec.handback and s.spec.handback.drained_path
    if plan.handback_deadline is None:
        unseen = s.spec.target is not None and not path
        return Condition(type_, "True", CapacityReason.NO_DRAIN_SIGNAL if unseen else CapacityReason.DRAINED)
    in_use = s.target.in_use if isinstance(s.target, Target) else None
    left = f"{in_use} still in use" if in_use is not None else f"{path or 'what is in use'} cannot be read as a number"
    if s.now >= plan.handback_deadline:
        message = f"{left} after the deadline, {rfc3339(plan.handback_deadline)}; nothing is forced"
        return Condition(type_, "False", CapacityReason.HANDBACK_TIMED_OUT, message)
    return Condition(type_, "False", CapacityReason.WAITING_FOR_DRAIN, left)
