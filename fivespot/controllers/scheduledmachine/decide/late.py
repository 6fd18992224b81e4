"""Decides whether a machine is late, and states the times of its hand-back (contract B11, B12). Pure."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

import msgspec

from fivespot.api import ConditionType, Reason
from fivespot.contract import Resolved, Unreadable, Unresolved, clean
from fivespot.contract.handback import Handback, announced_close
from fivespot.contract.late import (
    HANDBACK_AT_RISK,
    HANDBACK_OVERDUE,
    HELD_PAST_CLOSE,
    LATE,
    NODE_LOST,
    NOT_READY_IN_TIME,
    late_reason,
)
from fivespot.lending.bookings import booking_terms
from fivespot.lending.cluster_api import Known
from fivespot.lending.controls import HOLD, PAUSE, STOP, Drain, Want
from fivespot.lending.status import read_instant
from fivespot.runtime import Condition, find_condition
from fivespot.runtime.objects import replace, rfc3339

from ..observe.instants import whole_second
from ..observe.snapshot import Snapshot
from .down import allowance, grace_end, grace_period
from .handback import SLACK, Deadline, close_of, deadline_of, no_verdict, went_early
from .plan import DeleteMachine, Plan


class Timeliness(msgspec.Struct, frozen=True):
    """What status says about being on time.

    :param condition: ``Late``; None while there is nothing to say.
    :param due: the instant at which the machine becomes late if nothing happens.
    :param start_requested: since when it has been wanted and not ready.
    :param close: the close of the schedule that ``deadline`` counts from, unless a booking comes first.
    :param drain_start: when the Machine is, or was, deleted for that deadline.
    :param missed: an earlier deadline that passed while no manager ran.
    :param returned: the last hand-back had seemed complete, and its Node is back.
    """

    condition: Condition | None = None
    due: datetime | None = None
    start_requested: datetime | None = None
    close: datetime | None = None
    drain_start: datetime | None = None
    deadline: datetime | None = None
    missed: datetime | None = None
    returned: bool = False


_ON_TIME: Final = Timeliness()


def timeliness(snapshot: Snapshot, plan: Plan) -> Timeliness:
    """Return what is true once the plan is carried out."""
    wanted, handback = plan.want is Want.ACTIVE, snapshot.spec.handback
    found = _starting(snapshot, plan) if wanted else _ON_TIME
    left = wanted or _something_left(snapshot, plan)
    close = close_of(snapshot, plan.verdict) if handback is not None else None
    if handback is not None or "bookedFrom" in snapshot.stored.raw:
        found = replace(found, missed=_missed(snapshot, close) or _missed_booking(snapshot))
    deadline = _shown_deadline(snapshot, plan, close) if left and (close or snapshot.booking) else None
    if deadline is None and handback is not None and close is not None and went_early(snapshot):
        deadline = Deadline(handback, close)
    if deadline is not None:
        start = _drain_start(snapshot, plan, deadline, close)
        found = replace(found, close=close, drain_start=start, deadline=deadline.gone_by)
        if wanted and not deadline.booked and no_verdict(snapshot) and _something_left(snapshot, plan):
            found = _without_verdict(snapshot, deadline.terms, deadline.close, found)
        if found.condition is None and left:
            found = replace(found, condition=_at_risk(snapshot, plan, deadline.terms, deadline.close, start))
    elif close is not None and plan.verdict.active and (no_verdict(snapshot) or not plan.want.by_schedule):
        # B11.7: the machine must not come back after this close, should the schedule fail in the meantime.
        found = replace(found, close=close)
    if not left and "lastNode" in snapshot.stored.raw and snapshot.spec.access:
        return _returned(snapshot, found)
    return _going(snapshot, plan, found) if left and not wanted else found


def _shown_deadline(snapshot: Snapshot, plan: Plan, close: datetime | None) -> Deadline | None:
    """Return the deadline of this lending. A booking is none if a close without a deadline ends the lending first."""
    deadline = deadline_of(snapshot, plan.verdict)
    if deadline is None or close is not None or (booking := snapshot.booking) is None:
        return deadline
    if plan.want is Want.ACTIVE:
        begun = announced_close(snapshot.world.resolution, snapshot.now)
    else:
        begun = plan.shutdown_requested or _unwanted_since(snapshot)
    unwanted = snapshot.unwanted_for(booking)
    near = begun is None or unwanted <= max(snapshot.now, begun + grace_period(snapshot)[0])
    return deadline if near else None


def _returned(snapshot: Snapshot, found: Timeliness) -> Timeliness:
    """B12.6: add that the server is not back although nothing is left, if the workload controller has seen its Node."""
    seen = find_condition(snapshot.stored.raw.get("conditions"), ConditionType.NODE_RETURNED) or {}
    if seen.get("status") != "True":
        return found
    message = clean(str(seen.get("message", "")), 768)
    return replace(found, condition=Condition(LATE, "True", HANDBACK_OVERDUE, message), returned=True)


def _missed(snapshot: Snapshot, close: datetime | None) -> datetime | None:
    """B11.8: return a deadline that the Machine has outlasted unreported, and that the schedule has replaced since."""
    if (
        close == snapshot.stored.handback_close
        or snapshot.machine is None
        or snapshot.machine.head.uid != snapshot.stored.machine_uid
    ):
        return None
    deadline = read_instant(snapshot.stored.raw.get("handbackDeadline"))
    reported = late_reason(snapshot.stored.raw) in (HANDBACK_OVERDUE, HELD_PAST_CLOSE)
    if snapshot.stored.raw.get("handbackDeadline") == snapshot.stored.raw.get("bookedFrom") and (
        deadline == snapshot.booked
    ):
        # That booking is still in force, so condition Late says it.
        return None
    replaced = close is None or snapshot.stored.handback_close is None or close > snapshot.stored.handback_close
    return deadline if deadline is not None and deadline + SLACK < snapshot.now and replaced and not reported else None


def _missed_booking(snapshot: Snapshot) -> datetime | None:
    """B11.8: return the start of a booking that the Machine has outlasted unreported, and that is over by now."""
    stored, machine = snapshot.stored, snapshot.machine
    start = read_instant(stored.raw.get("bookedFrom"))
    if start is None or start == snapshot.booked or machine is None or machine.head.uid != stored.machine_uid:
        return None
    reported = late_reason(stored.raw) in (HANDBACK_OVERDUE, HELD_PAST_CLOSE)
    return start if start + SLACK < snapshot.now and not reported else None


def _starting(snapshot: Snapshot, plan: Plan) -> Timeliness:
    machine, before = plan.machine, snapshot.stored.raw
    if snapshot.machines_outage or snapshot.world.machine_known is Known.UNKNOWN:
        # Nothing is known of the node, so what was last said of it stands.
        return Timeliness(
            _still(snapshot, NODE_LOST, NOT_READY_IN_TIME), start_requested=snapshot.stored.start_requested
        )
    # In Cluster API's v1beta1 a Machine stays ready while it is deleted.
    if _kept_down(snapshot, plan) if machine is None else (machine.ready and not machine.deleting):
        return _ON_TIME
    since = min(
        snapshot.stored.start_requested or _unready_since(snapshot) or whole_second(snapshot.now),
        whole_second(snapshot.now),
    )
    if _was_lost(snapshot, plan) or late_reason(before) == NODE_LOST:
        message = f"the machine was ready, and has not been since {rfc3339(since)}"
        return Timeliness(Condition(LATE, "True", NODE_LOST, message), start_requested=since)
    due = since + (snapshot.spec.ready_timeout or snapshot.ready_timeout)
    if snapshot.now < due:
        return Timeliness(due=due, start_requested=since)
    if (
        isinstance(snapshot.world.resolution, Unreadable)
        and snapshot.unreadable_for < snapshot.timings.unreadable_limit
    ):
        # A new leader has not read the schedule yet, which may have closed long ago.
        return Timeliness(_still(snapshot, NOT_READY_IN_TIME), start_requested=since)
    message = f"the machine has been wanted since {rfc3339(since)}, and was to be ready by {rfc3339(due)}"
    return Timeliness(Condition(LATE, "True", NOT_READY_IN_TIME, message), start_requested=since)


def _kept_down(snapshot: Snapshot, plan: Plan) -> bool:
    """B12.2: whether a person has asked that the machine waits. A pause of the Cluster has other purposes."""
    return plan.stopped or (plan.paused and snapshot.own_pause is not None) or plan.reason == Reason.WAITING_FOR_TURN


def _was_lost(snapshot: Snapshot, plan: Plan) -> bool:
    """Whether a ready machine has lost its node, or was deleted for another cause than a shutdown."""
    machine, was_ready = plan.machine, snapshot.stored.raw.get("ready") is True
    if machine is not None and not machine.deleting:
        return was_ready and bool(machine.node) and machine.head.uid == snapshot.stored.machine_uid
    if snapshot.stored.shutdown_requested is not None or plan.shutdown_requested is not None:
        return False
    if machine is not None:
        return (was_ready or machine.ready) and bool(machine.node)
    return was_ready and "nodeRef" in snapshot.stored.raw and snapshot.stored.machine_uid != snapshot.cancelled_uid


def _unready_since(snapshot: Snapshot) -> datetime | None:
    """Date a start by the conditions, for a status that an older release wrote or an older definition has pruned."""
    if (
        not snapshot.stored.machine_uid
        or snapshot.stored.scheduled_reason != Want.ACTIVE
        or snapshot.stored.raw.get("ready") is not False
    ):
        return None
    types = ConditionType.SCHEDULED, ConditionType.MACHINE_READY
    found = (find_condition(snapshot.stored.raw.get("conditions"), each) or {} for each in types)
    return max(filter(None, (read_instant(each.get("lastTransitionTime")) for each in found)), default=None)


def _something_left(snapshot: Snapshot, plan: Plan) -> bool:
    if plan.nothing_left:
        return False
    if snapshot.machine is not None or snapshot.ours or snapshot.disowned is not None:
        return True
    if snapshot.world.machine_known is Known.UNKNOWN and snapshot.stored.machine_uid:
        return True
    return snapshot.world.children_known is Known.UNKNOWN and snapshot.stored.infrastructure is not None


def _going(snapshot: Snapshot, plan: Plan, found: Timeliness) -> Timeliness:
    """Add whether a machine that is not wanted should be gone by now."""
    frozen = (plan.paused or plan.stopped) and bool(snapshot.ruling().freezes)
    if frozen and (machine := plan.machine) is not None and machine.drained:
        # After the drain only Cluster API's own pause holds anything up.
        frozen = snapshot.world.cluster.paused or machine.paused
    due = found.deadline
    if due is None or found.close is None or not plan.want.by_schedule:
        begun = plan.shutdown_requested or _unwanted_since(snapshot)
        usual = grace_end(snapshot, plan.verdict, plan.want, begun)
        if not frozen or plan.machine is None or plan.machine.deleting:
            usual += allowance(snapshot)
        due = min(usual, due or usual)
    if snapshot.now < due:
        return replace(found, due=due)
    if frozen:
        condition = Condition(
            LATE, "True", HELD_PAST_CLOSE, f"the machine is kept past {rfc3339(due)} by {_frozen_by(snapshot)}"
        )
    else:
        condition = Condition(LATE, "True", HANDBACK_OVERDUE, f"the machine was to be gone by {rfc3339(due)}")
    return replace(found, condition=condition)


def _unwanted_since(snapshot: Snapshot) -> datetime:
    """Return the start of a shutdown that could not even begin, such as one whose Machine cannot be read."""
    scheduled = find_condition(snapshot.stored.raw.get("conditions"), ConditionType.SCHEDULED) or {}
    since = scheduled.get("lastTransitionTime") if scheduled.get("status") == "False" else None
    return read_instant(snapshot.head.deletion_timestamp or since) or snapshot.now.replace(microsecond=0)


def _drain_start(snapshot: Snapshot, plan: Plan, deadline: Deadline, close: datetime | None) -> datetime | None:
    drain = snapshot.spec.drain_timeout
    latest = deadline.terms.latest_start(deadline.close, drain)
    shown, machine = snapshot.stored.handback_start, snapshot.machine
    if plan.want is Want.ACTIVE:
        start = latest if close is None else min(close + grace_period(snapshot)[0], latest)
    elif machine is None:
        return shown
    elif machine.deleting or DeleteMachine in map(type, plan.steps):
        start = read_instant(machine.head.deletion_timestamp) or whole_second(snapshot.now)
        return shown if shown is not None and abs(shown - start) <= SLACK else start
    else:
        begun = plan.shutdown_requested or whole_second(snapshot.now)
        start = plan.next_cleanup or grace_end(snapshot, plan.verdict, plan.want, begun)
    if not (plan.paused or plan.stopped):
        return start
    if (hold := snapshot.own_pause) is None or snapshot.ruling().freezes != (HOLD,):
        return None
    ends = hold.until
    if snapshot.booking is not None:
        # A booking outranks a hold, also one that has kept the machine past an earlier close.
        booked = booking_terms(snapshot.spec.handback).latest_start(snapshot.booking.start, drain)
        ends = min(ends or booked, booked)
    return ends and max(start, ends)


def _at_risk(
    snapshot: Snapshot, plan: Plan, handback: Handback, close: datetime, start: datetime | None
) -> Condition | None:
    """Say ahead that the drain cannot end before the reserve begins, and why."""
    if plan.machine is None or snapshot.ruling().drain is Drain.NONE or plan.want is Want.CLUSTER_DELETING:
        return None
    drain = min(handback.min_drain, snapshot.spec.drain_timeout)
    if start is not None and start <= handback.latest_start(close, drain) + min(SLACK, handback.reserve / 4):
        return None
    if (plan.paused or plan.stopped) and not plan.machine.deleting:
        cause = f"it is kept by {_frozen_by(snapshot)}"
    elif plan.reason == Reason.DELETION_RATE_LIMITED:
        cause = "its deletion waits for the manager's --max-deletions-per-minute"
    elif plan.reason == Reason.GRACE_PERIOD_ACTIVE and snapshot.shortest_grace > timedelta():
        cause = "the manager's --shortest-grace comes first"
    else:
        cause = "too little time is left for minDrain and the reserve"
    message = f"the machine may not be gone by {rfc3339(handback.gone_by(close))}: {cause}"
    return Condition(LATE, "False", HANDBACK_AT_RISK, message)


def _without_verdict(snapshot: Snapshot, handback: Handback, close: datetime, found: Timeliness) -> Timeliness:
    """B11.7: add that a wanted machine stays past its announced close unless the schedule gives a verdict."""
    resolution, due = snapshot.world.resolution, handback.gone_by(close)
    if snapshot.due_wait > 0 or (
        isinstance(resolution, Unreadable) and snapshot.unreadable_for < snapshot.timings.unreadable_limit
    ):
        # A new leader keeps the lateness that the last one reported. If it cleared it and set it again, the history
        # would count it twice.
        reported = _still(snapshot, HANDBACK_OVERDUE) if snapshot.stored.scheduled_reason == Want.ACTIVE else None
        return replace(found, condition=reported or found.condition or _still_at_risk(snapshot))
    if isinstance(resolution, Unresolved):
        cause, known = f"its schedule gives no verdict: {resolution.message}", snapshot.now
    elif isinstance(resolution, Resolved) and resolution.display.behind:
        # Every edit of a schedule causes this for a moment, so it is reported only once the hand-back is due.
        cause = f"the controller of {snapshot.spec.schedule} has not seen its last edit"
        known = min(handback.unwanted_from(close, snapshot.spec.drain_timeout, snapshot.shortest_grace) + SLACK, due)
    elif isinstance(resolution, Resolved):
        cause, known = f"{snapshot.spec.schedule} has not reported the close that it announced", snapshot.now
    else:
        cause, known = f"{snapshot.spec.schedule} cannot be read", snapshot.now
    if handback.despite_failure:
        return found
    if snapshot.now < known:
        return replace(found, due=min(known, found.due or known))
    if snapshot.now >= due:
        message = f"the machine was to be gone by {rfc3339(due)}: {cause}"
        return replace(found, condition=Condition(LATE, "True", HANDBACK_OVERDUE, message))
    risk = Condition(LATE, "False", HANDBACK_AT_RISK, f"the machine may not be gone by {rfc3339(due)}: {cause}")
    return replace(found, condition=found.condition or risk, due=min(due, found.due or due))


def _still_at_risk(snapshot: Snapshot) -> Condition | None:
    kept = find_condition(snapshot.stored.raw.get("conditions"), LATE) or {}
    at_risk = kept.get("reason") == HANDBACK_AT_RISK
    return Condition(LATE, "False", HANDBACK_AT_RISK, str(kept.get("message", ""))) if at_risk else None


def _still(snapshot: Snapshot, *reasons: str) -> Condition | None:
    """Return the stored condition if it is true for one of the reasons."""
    kept, reason = find_condition(snapshot.stored.raw.get("conditions"), LATE) or {}, late_reason(snapshot.stored.raw)
    return Condition(LATE, "True", reason, str(kept.get("message", ""))) if reason in reasons else None


def _frozen_by(snapshot: Snapshot) -> str:
    freezes = snapshot.ruling().freezes
    return (STOP if STOP in freezes else HOLD if HOLD in freezes else PAUSE).name
