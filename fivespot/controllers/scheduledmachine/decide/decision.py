"""Decides what is to be done for one ScheduledMachine. Pure: a snapshot goes in, a plan comes out.

The phase is never an input: it follows from what is wanted and what exists, so every phase recovers once its cause is
gone. Ids such as B1.10 in comments are those of the contract.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta

from fivespot.api import Phase, Reason, names
from fivespot.contract import (
    PROVIDER_NOT_FOUND,
    STATUS_ACTIVE_MISSING,
    EffectiveVerdict,
    Unreadable,
    Unresolved,
    effective_verdict,
)
from fivespot.contract.reclaim import may_have_reclaims
from fivespot.lending.bookings import MAX_RECLAIMS, list_reclaims
from fivespot.lending.cluster_api import Known
from fivespot.lending.controls import PAUSE, STOP, Want
from fivespot.runtime.objects import replace
from fivespot.runtime.telemetry import EventNote

from ..observe.instants import whole_second
from ..observe.snapshot import Snapshot
from .adoption import with_adoption
from .common_plans import unprepared, unreadable, waiting, waking
from .down import decide_down
from .handback import goes_early, hand_back_from
from .plan import CreateChildren, DeleteMachine, DropFinalizer, PatchMachine, Plan
from .up import decide_up

_WHILE_RECREATED = (PROVIDER_NOT_FOUND, STATUS_ACTIVE_MISSING)


def decide(snapshot: Snapshot) -> Plan:
    """Return the plan for one ScheduledMachine at the instant of its snapshot."""
    snapshot = _without_earlier_shutdown(_without_future_replacement(snapshot))
    verdict, want = wanted(snapshot)
    annotations = snapshot.head.annotations
    plan = (decide_down if want.down else decide_up)(snapshot, verdict, want)
    plan = _wait_when_unreadable(snapshot, plan)
    plan = _respect_pause(snapshot, plan)
    plan = _respect_stop(snapshot, plan)
    plan = _await_due_change(snapshot, plan)
    plan = with_adoption(snapshot, plan)
    plan = _bridge_recreation(snapshot, plan)
    plan = _retry_preparation(snapshot, plan)
    if snapshot.booking or snapshot.others.taken_back or (annotations and may_have_reclaims(annotations)):
        plan = _follow_reclaims(snapshot, plan)
    if snapshot.spec.handback is not None:
        plan = _await_hand_back(snapshot, plan)
    if plan.recheck or not isinstance(snapshot.world.resolution, Unresolved | Unreadable):
        return plan
    return replace(plan, recheck=True)


def wanted(snapshot: Snapshot) -> tuple[EffectiveVerdict, Want]:
    """Return the effective verdict, and what is wanted after precedence."""
    verdict = _effective(snapshot)
    return verdict, _want(snapshot, verdict)


def _without_future_replacement(snapshot: Snapshot) -> Snapshot:
    """B7: count a replacement delay that begins in the future (the wall clock was set back) from now."""
    replaced = snapshot.stored.replaced
    if replaced.last is None or replaced.last <= snapshot.now + timedelta(seconds=1):
        return snapshot
    return replace(
        snapshot, stored=replace(snapshot.stored, replaced=replace(replaced, last=whole_second(snapshot.now)))
    )


def _without_earlier_shutdown(snapshot: Snapshot) -> Snapshot:
    """B1.21: ignore the shutdown of an earlier Machine, which status shows if no write followed the next creation."""
    stored = snapshot.stored
    if stored.shutdown_requested is None or (machine := snapshot.machine) is None or machine.deleting:
        return snapshot
    if stored.machine_uid == machine.head.uid or not (stored.machine_uid or stored.infrastructure):
        return snapshot
    return replace(snapshot, stored=replace(stored, shutdown_requested=None))


def _effective(snapshot: Snapshot) -> EffectiveVerdict:
    made_for = None
    machine = snapshot.machine
    if machine is not None:
        made_for = machine.head.annotations.get(names.ANNOTATION_SCHEDULE_REF, "")
    return effective_verdict(
        snapshot.world.resolution, snapshot.stored.schedule, snapshot.spec.schedule, machine_made_for=made_for
    )


def _want(snapshot: Snapshot, verdict: EffectiveVerdict) -> Want:
    return snapshot.ruling(active=verdict.active, handing_back=verdict.active and goes_early(snapshot)).want


def _follow_reclaims(snapshot: Snapshot, plan: Plan) -> Plan:
    """B13.4, B13.5: wake when a reclaim or the hand-back for one begins or ends, and report those that fail."""
    own = list_reclaims(snapshot.head.annotations, snapshot.now)
    booking, other = snapshot.booking, snapshot.others.taken_back
    changes = [other.until if other else None, *(at for each in own for at in (each.start, each.until))]
    if booking is not None:
        changes += [snapshot.unwanted_for(booking), booking.start, booking.until]
    plan = waking(plan, min((at for at in changes if at is not None and at > snapshot.now), default=None))
    for each in [each for each in own if each.problem][:MAX_RECLAIMS]:
        message = f"{each}; correct it, or remove it with fivespot reclaim --end={each.name}"
        event = EventNote(
            reason=Reason.RECLAIM_MALFORMED, message=message, warning=True, once=f"{each.key}/{each.problem}"
        )
        plan = replace(plan, events=(*plan.events, event))
    for each in [each for each in own if each.name][:MAX_RECLAIMS] if snapshot.head.deleting else ():
        message = f"the deletion of this object ends a reclaim, so tell its author or make it again: {each}"
        event = EventNote(reason=Reason.RECLAIM_UNMET, message=message, warning=True, once=each.key)
        plan = replace(plan, events=(*plan.events, event))
    return plan


def _await_hand_back(snapshot: Snapshot, plan: Plan) -> Plan:
    """B11.2, B11.5: wake when the hand-back begins, at the close that it was for, and when that fails to come."""
    if plan.want is Want.ACTIVE:
        return waking(
            plan,
            snapshot.now + timedelta(seconds=snapshot.due_wait) if snapshot.due_wait > 0 else hand_back_from(snapshot),
        )
    close = snapshot.stored.handback_close
    return (
        waking(plan, close) if plan.want is Want.HANDING_BACK and close is not None and snapshot.now < close else plan
    )


def _wait_when_unreadable(snapshot: Snapshot, plan: Plan) -> Plan:
    """A15: report an unreadable schedule only once that has lasted, so that a restart writes nothing."""
    if not isinstance(snapshot.world.resolution, Unreadable) or snapshot.head.deleting:
        return plan
    lasting = snapshot.unreadable_for >= snapshot.timings.unreadable_limit
    if not lasting:
        due = snapshot.now + timedelta(seconds=snapshot.timings.unreadable_limit - snapshot.unreadable_for)
        plan = waking(plan, due)
    # B14.3: a reclaim that ended during an outage is no activation if the schedule turns out to have closed.
    wanted_anew = plan.want is Want.ACTIVE and snapshot.stored.scheduled_reason not in ("", Want.ACTIVE)
    if (plan.verdict.known and not wanted_anew) or not plan.want.by_schedule or plan.steps:
        return plan
    if not lasting:
        return replace(plan, quiet=True, why_waiting=snapshot.world.resolution.why)
    if plan.phase is Phase.INACTIVE:
        return replace(unreadable(snapshot, plan), phase=Phase.PENDING, settled=False)
    return plan


def _await_due_change(snapshot: Snapshot, plan: Plan) -> Plan:
    """A3.1: begin no creation or deletion on a verdict that is about to be replaced, as when a hold ends with it."""
    if snapshot.due_wait <= 0 or plan.want not in (Want.ACTIVE, Want.INACTIVE):
        return plan
    begins = CreateChildren if plan.want is Want.ACTIVE else DeleteMachine
    if not any(isinstance(step, begins) for step in plan.steps):
        return plan
    plan = waiting(snapshot, plan.verdict, plan.want, f"the change that {snapshot.spec.schedule} announced is due")
    return replace(plan, wake=snapshot.now + timedelta(seconds=snapshot.due_wait))


def _bridge_recreation(snapshot: Snapshot, plan: Plan) -> Plan:
    """A8: a schedule that is deleted and created again is not reported as missing in between."""
    resolution, left = snapshot.world.resolution, snapshot.timings.recreation - snapshot.unresolved_for
    if not isinstance(resolution, Unresolved) or resolution.reason not in _WHILE_RECREATED or left <= 0:
        return plan
    shown = snapshot.stored.raw.get("spotSchedule")
    reported = not isinstance(shown, Mapping) or shown.get("resolved") is not True
    if (
        reported
        or plan.steps
        or plan.events
        or plan.ask is not None
        or snapshot.head.deleting
        or not plan.verdict.known
    ):
        return plan
    due = snapshot.now + timedelta(seconds=left)
    return replace(plan, quiet=True, why_waiting=resolution.message, wake=min(plan.wake or due, due))


def _retry_preparation(snapshot: Snapshot, plan: Plan) -> Plan:
    """Wake when a refused preparation is due: a run in between replaces the wake-up that the refusal asked for."""
    refused = unprepared(snapshot)
    if refused is None:
        return plan
    return waking(plan, snapshot.now + timedelta(seconds=refused.due - snapshot.monotonic))


def _respect_pause(snapshot: Snapshot, plan: Plan) -> Plan:
    """B6.2: while paused, create, change and delete nothing; only killSwitch acts."""
    paused = snapshot.paused
    unsure = snapshot.world.cluster.exists is Known.UNKNOWN and snapshot.world.capi.installed is not Known.NO
    if (paused or unsure) and PAUSE not in snapshot.ruling().yields_to:
        return _killed_while_paused(snapshot, plan) if paused else plan
    if not paused:
        if plan.steps and unsure:
            unknown = waiting(
                snapshot, plan.verdict, plan.want, f"whether the Cluster is paused: {snapshot.world.cluster.why}"
            )
            return replace(unknown, events=plan.events, overdue=plan.overdue, wake=plan.wake)
        return plan
    postponed = tuple(step for step in plan.steps if not isinstance(step, PatchMachine))
    plan = replace(plan, steps=(), paused=True)
    if not postponed:
        return plan
    if any(isinstance(step, CreateChildren) for step in postponed):
        plan = replace(plan, phase=Phase.PENDING)
    what = "finalizer removal" if any(isinstance(step, DropFinalizer) for step in postponed) else "the next step"
    return replace(plan, reason="Paused", message=f"paused: {what} waits until the pause ends", settled=False)


def _respect_stop(snapshot: Snapshot, plan: Plan) -> Plan:
    """B8.7: while everything is stopped, create and delete nothing; only killSwitch acts."""
    if not snapshot.stopped or STOP not in snapshot.ruling().freezes:
        return plan
    postponed = [step for step in plan.steps if not isinstance(step, PatchMachine)]
    plan = replace(plan, steps=tuple(step for step in plan.steps if step not in postponed), stopped=True)
    if not postponed:
        return plan
    if any(isinstance(step, CreateChildren) for step in postponed):
        plan = replace(plan, phase=Phase.PENDING)
    # Preparing a deletion that is not sent would only disturb the machine.
    return replace(plan, steps=(), reason=Reason.STOPPED, message=snapshot.stopped, settled=False)


def _killed_while_paused(snapshot: Snapshot, plan: Plan) -> Plan:
    if snapshot.machine is None:
        return replace(plan, paused=True)
    if not snapshot.world.cluster.paused and not snapshot.machine.paused:
        # The annotation on the ScheduledMachine means nothing to Cluster API.
        return replace(plan, paused=True)
    what = (
        f"Cluster {snapshot.spec.cluster}" if snapshot.world.cluster.paused else f"Machine {snapshot.machine.head.name}"
    )
    message = f"{plan.message}; {what} is paused, so Cluster API does not remove the machine until it is resumed"
    return replace(plan, paused=True, message=message)
