"""Decides whether a machine is late, and states the times of its hand-back (contract B11, B12). Pure."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

import msgspec

from fivespot.api import ConditionType, Reason
from fivespot.contract import Resolved, Unreadable, Unresolved, clean
from fivespot.contract.handback import Handback
from fivespot.contract.late import (
    HANDBACK_AT_RISK,
    HANDBACK_OVERDUE,
    HELD_PAST_CLOSE,
    LATE,
    NODE_LOST,
    NOT_READY_IN_TIME,
    late_reason,
)
from fivespot.lending.controls import HOLD, PAUSE, STOP, Drain, Want
from fivespot.runtime import Condition, find_condition
from fivespot.runtime.objects import replace, rfc3339

from ..observe.cluster_api import Known
from ..observe.instants import read_instant, whole_second
from ..observe.snapshot import Snapshot
from .down import allowance, grace_end, grace_period
from .handback import SLACK, close_of, no_verdict, went_early
from .plan import DeleteMachine, Plan


class Timeliness(msgspec.Struct, frozen=True):
    """What status says about being on time.

    :param condition: ``Late``; None while there is nothing to say.
    :param due: the instant at which the machine becomes late if nothing happens.
    :param start_requested: since when it has been wanted and not ready.
    :param close: the close of the schedule that ``deadline`` counts from.
    :param drain_start: when the Machine is, or was, deleted for that close.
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


def timeliness(s: Snapshot, plan: Plan) -> Timeliness:
    """Return what is true once the plan is carried out."""
    wanted, handback = plan.want is Want.ACTIVE, s.spec.handback
    found = _starting(s, plan) if wanted else _ON_TIME
    left = wanted or _something_left(s, plan)
    close = close_of(s, plan.verdict) if handback is not None else None
    if handback is not None:
        found = replace(found, missed=_missed(s, close))
    if handback is not None and close is not None and (left or went_early(s)):
        start = _drain_start(s, plan, handback, close)
        found = replace(found, close=close, drain_start=start, deadline=handback.gone_by(close))
        if wanted and no_verdict(s) and _something_left(s, plan):
            found = _without_verdict(s, handback, close, found)
        if found.condition is None and left:
            found = replace(found, condition=_at_risk(s, plan, handback, close, start))
    elif close is not None and plan.verdict.active and (no_verdict(s) or not plan.want.by_schedule):
        # B11.7: the machine must not come back after this close, should the schedule fail in the meantime.
        found = replace(found, close=close)
    if not left and "lastNode" in s.stored.raw and s.spec.access:
        return _returned(s, found)
    return _going(s, plan, found) if left and not wanted else found


def _returned(s: Snapshot, found: Timeliness) -> Timeliness:
    """B12.6: add that the server is not back although nothing is left, if the workload controller has seen its Node."""
    seen = find_condition(s.stored.raw.get("conditions"), ConditionType.NODE_RETURNED) or {}
    if seen.get("status") != "True":
        return found
    message = clean(str(seen.get("message", "")), 768)
    return replace(found, condition=Condition(LATE, "True", HANDBACK_OVERDUE, message), returned=True)


def _missed(s: Snapshot, close: datetime | None) -> datetime | None:
    """B11.8: return a deadline that the Machine has outlasted unreported, and that the schedule has replaced since."""
    if close == s.stored.handback_close or s.machine is None or s.machine.head.uid != s.stored.machine_uid:
        return None
    deadline = read_instant(s.stored.raw.get("handbackDeadline"))
    reported = late_reason(s.stored.raw) in (HANDBACK_OVERDUE, HELD_PAST_CLOSE)
    replaced = close is None or s.stored.handback_close is None or close > s.stored.handback_close
    return deadline if deadline is not None and deadline + SLACK < s.now and replaced and not reported else None


def _starting(s: Snapshot, plan: Plan) -> Timeliness:
    machine, before = plan.machine, s.stored.raw
    if s.machines_outage or s.world.machine_known is Known.UNKNOWN:
        # Nothing is known of the node, so what was last said of it stands.
        return Timeliness(_still(s, NODE_LOST, NOT_READY_IN_TIME), start_requested=s.stored.start_requested)
    # In Cluster API's v1beta1 a Machine stays ready while it is deleted.
    if _kept_down(s, plan) if machine is None else (machine.ready and not machine.deleting):
        return _ON_TIME
    since = min(s.stored.start_requested or _unready_since(s) or whole_second(s.now), whole_second(s.now))
    if _was_lost(s, plan) or late_reason(before) == NODE_LOST:
        message = f"the machine was ready, and has not been since {rfc3339(since)}"
        return Timeliness(Condition(LATE, "True", NODE_LOST, message), start_requested=since)
    due = since + (s.spec.ready_timeout or s.ready_timeout)
    if s.now < due:
        return Timeliness(due=due, start_requested=since)
    if isinstance(s.world.resolution, Unreadable) and s.unreadable_for < s.timings.unreadable_limit:
        # A new leader has not read the schedule yet, which may have closed long ago.
        return Timeliness(_still(s, NOT_READY_IN_TIME), start_requested=since)
    message = f"the machine has been wanted since {rfc3339(since)}, and was to be ready by {rfc3339(due)}"
    return Timeliness(Condition(LATE, "True", NOT_READY_IN_TIME, message), start_requested=since)


def _kept_down(s: Snapshot, plan: Plan) -> bool:
    """B12.2: whether a person has asked that the machine waits. A pause of the Cluster has other purposes."""
    return plan.stopped or (plan.paused and s.own_pause is not None) or plan.reason == Reason.WAITING_FOR_TURN


def _was_lost(s: Snapshot, plan: Plan) -> bool:
    """Whether a ready machine has lost its node, or was deleted for another cause than a shutdown."""
    machine, was_ready = plan.machine, s.stored.raw.get("ready") is True
    if machine is not None and not machine.deleting:
        return was_ready and bool(machine.node) and machine.head.uid == s.stored.machine_uid
    if s.stored.shutdown_requested is not None or plan.shutdown_requested is not None:
        return False
    if machine is not None:
        return (was_ready or machine.ready) and bool(machine.node)
    return was_ready and "nodeRef" in s.stored.raw and s.stored.machine_uid != s.cancelled_uid


def _unready_since(s: Snapshot) -> datetime | None:
    """Date a start by the conditions, for a status that an older release wrote or an older definition has pruned."""
    if not s.stored.machine_uid or s.stored.scheduled_reason != Want.ACTIVE or s.stored.raw.get("ready") is not False:
        return None
    types = ConditionType.SCHEDULED, ConditionType.MACHINE_READY
    found = (find_condition(s.stored.raw.get("conditions"), each) or {} for each in types)
    return max(filter(None, (read_instant(each.get("lastTransitionTime")) for each in found)), default=None)


def _something_left(s: Snapshot, plan: Plan) -> bool:
    if plan.nothing_left:
        return False
    if s.machine is not None or s.ours or s.disowned is not None:
        return True
    if s.world.machine_known is Known.UNKNOWN and s.stored.machine_uid:
        return True
    return s.world.children_known is Known.UNKNOWN and s.stored.infrastructure is not None


def _going(s: Snapshot, plan: Plan, found: Timeliness) -> Timeliness:
    """Add whether a machine that is not wanted should be gone by now."""
    held = (plan.paused or plan.stopped) and bool(s.ruling().freezes)
    if held and (machine := plan.machine) is not None and machine.drained:
        # After the drain only Cluster API's own pause holds anything up.
        held = s.world.cluster.paused or machine.paused
    due = found.deadline
    if due is None or not plan.want.by_schedule:
        begun = plan.shutdown_requested or _unwanted_since(s)
        usual = grace_end(s, plan.verdict, plan.want, begun)
        if not held or plan.machine is None or plan.machine.deleting:
            usual += allowance(s)
        due = min(usual, due or usual)
    if s.now < due:
        return replace(found, due=due)
    if held:
        condition = Condition(LATE, "True", HELD_PAST_CLOSE, f"the machine is kept past {rfc3339(due)} by {_holder(s)}")
    else:
        condition = Condition(LATE, "True", HANDBACK_OVERDUE, f"the machine was to be gone by {rfc3339(due)}")
    return replace(found, condition=condition)


def _unwanted_since(s: Snapshot) -> datetime:
    """Return the start of a shutdown that could not even begin, such as one whose Machine cannot be read."""
    scheduled = find_condition(s.stored.raw.get("conditions"), ConditionType.SCHEDULED) or {}
    since = scheduled.get("lastTransitionTime") if scheduled.get("status") == "False" else None
    return read_instant(s.head.deletion_timestamp or since) or s.now.replace(microsecond=0)


def _drain_start(s: Snapshot, plan: Plan, handback: Handback, close: datetime) -> datetime | None:
    shown, machine = s.stored.handback_start, s.machine
    if plan.want is Want.ACTIVE:
        start = handback.drain_start(close, grace_period(s)[0], s.spec.drain_timeout)
    elif machine is None:
        return shown
    elif machine.deleting or DeleteMachine in map(type, plan.steps):
        start = read_instant(machine.head.deletion_timestamp) or whole_second(s.now)
        return shown if shown is not None and abs(shown - start) <= SLACK else start
    else:
        begun = plan.shutdown_requested or whole_second(s.now)
        start = plan.next_cleanup or grace_end(s, plan.verdict, plan.want, begun)
    if not (plan.paused or plan.stopped):
        return start
    ends = s.own_pause.until if s.own_pause is not None and s.ruling().freezes == (HOLD,) else None
    return ends and max(start, ends)


def _at_risk(s: Snapshot, plan: Plan, handback: Handback, close: datetime, start: datetime | None) -> Condition | None:
    """Say ahead that the drain cannot end before the reserve begins, and why."""
    if plan.machine is None or s.ruling().drain is Drain.NONE or plan.want is Want.CLUSTER_DELETING:
        return None
    drain = min(handback.min_drain, s.spec.drain_timeout)
    if start is not None and start <= handback.latest_start(close, drain) + min(SLACK, handback.reserve / 4):
        return None
    if (plan.paused or plan.stopped) and not plan.machine.deleting:
        cause = f"it is kept by {_holder(s)}"
    elif plan.reason == Reason.DELETION_RATE_LIMITED:
        cause = "its deletion waits for the manager's --max-deletions-per-minute"
    elif plan.reason == Reason.GRACE_PERIOD_ACTIVE and s.shortest_grace > timedelta():
        cause = "the manager's --shortest-grace comes first"
    else:
        cause = "too little time is left for minDrain and the reserve"
    message = f"the machine may not be gone by {rfc3339(handback.gone_by(close))}: {cause}"
    return Condition(LATE, "False", HANDBACK_AT_RISK, message)


def _without_verdict(s: Snapshot, handback: Handback, close: datetime, found: Timeliness) -> Timeliness:
    """B11.7: add that a wanted machine stays past its announced close unless the schedule gives a verdict."""
    resolution, due = s.world.resolution, handback.gone_by(close)
    if s.due_wait > 0 or (isinstance(resolution, Unreadable) and s.unreadable_for < s.timings.unreadable_limit):
        # A new leader must not take back what the last one said, or the history would count it again.
        said = _still(s, HANDBACK_OVERDUE) if s.stored.scheduled_reason == Want.ACTIVE else None
        return replace(found, condition=said or found.condition or _still_at_risk(s))
    if isinstance(resolution, Unresolved):
        cause, known = f"its schedule gives no verdict: {resolution.message}", s.now
    elif isinstance(resolution, Resolved) and resolution.display.behind:
        # Every edit passes through this state, so it matters only once the hand-back is due.
        cause = f"the controller of {s.spec.schedule} has not seen its last edit"
        known = min(handback.unwanted_from(close, s.spec.drain_timeout, s.shortest_grace) + SLACK, due)
    elif isinstance(resolution, Resolved):
        cause, known = f"{s.spec.schedule} has not reported the close that it announced", s.now
    else:
        cause, known = f"{s.spec.schedule} cannot be read", s.now
    if handback.despite_failure:
        return found
    if s.now < known:
        return replace(found, due=min(known, found.due or known))
    if s.now >= due:
        message = f"the machine was to be gone by {rfc3339(due)}: {cause}"
        return replace(found, condition=Condition(LATE, "True", HANDBACK_OVERDUE, message))
    risk = Condition(LATE, "False", HANDBACK_AT_RISK, f"the machine may not be gone by {rfc3339(due)}: {cause}")
    return replace(found, condition=found.condition or risk, due=min(due, found.due or due))


def _still_at_risk(s: Snapshot) -> Condition | None:
    kept = find_condition(s.stored.raw.get("conditions"), LATE) or {}
    at_risk = kept.get("reason") == HANDBACK_AT_RISK
    return Condition(LATE, "False", HANDBACK_AT_RISK, str(kept.get("message", ""))) if at_risk else None


def _still(s: Snapshot, *reasons: str) -> Condition | None:
    """Return the stored condition if it is true for one of the reasons."""
    kept, reason = find_condition(s.stored.raw.get("conditions"), LATE) or {}, late_reason(s.stored.raw)
    return Condition(LATE, "True", reason, str(kept.get("message", ""))) if reason in reasons else None


def _holder(s: Snapshot) -> str:
    freezes = s.ruling().freezes
    return (STOP if STOP in freezes else HOLD if HOLD in freezes else PAUSE).name
