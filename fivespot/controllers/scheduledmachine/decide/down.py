"""Decisions while the machine is not wanted (contract B1.9-B1.17, B3)."""

from __future__ import annotations

from datetime import datetime, timedelta

from fivespot.api import Phase, Reason
from fivespot.contract import EffectiveVerdict, Unreadable, Unresolved
from fivespot.contract.reclaim import EMERGENCY_DRAIN
from fivespot.lending.controls import CAUSES, Drain, Want
from fivespot.runtime.objects import replace, rfc3339
from fivespot.runtime.telemetry import EventNote

from ..observe.cluster_api import Known, MachineView
from ..observe.instants import read_instant, whole_second
from ..observe.snapshot import Question, Slot, Snapshot
from .adoption import left_alone
from .common_plans import (
    ask,
    child_in,
    error,
    invalid,
    known_refusal,
    removal_phase,
    search_needed,
    unreadable,
    waiting,
    waking,
)
from .drain import drain_message, drain_patch
from .handback import close_of, cut_off, early_message
from .plan import DeleteChildren, DeleteMachine, DropFinalizer, Plan
from .release import name_bootstrap_data, releasing, with_release
from .stalls import while_removing

FINALIZER_TIMEOUT = "FinalizerCleanupTimeout"

_ORPHAN = "orphan"
"""The garbage collector's finalizer for deletion with ``--cascade=orphan``, which keeps the dependents."""


def decide_down(s: Snapshot, verdict: EffectiveVerdict, want: Want) -> Plan:
    """Return the plan for a machine that should not exist, or whose ScheduledMachine is being deleted."""
    plan = while_removing(s, _take_away(s, verdict, want))
    if not s.head.deleting or any(isinstance(step, DropFinalizer) for step in plan.steps):
        return plan
    return overdue(s, plan)


def _take_away(s: Snapshot, verdict: EffectiveVerdict, want: Want) -> Plan:
    if s.head.deleting and _ORPHAN in s.head.finalizers:
        # Decided when the deletion is first seen: later the collector has removed the owner reference from the
        # Machine, or is about to, and a cache cannot tell which.
        return replace(_settled(s, verdict, want), message="deleted with --cascade=orphan; the machine stays")
    capi = s.world.capi
    if capi.installed is Known.NO:
        # B3.4: without Cluster API there can be no children.
        return _settled(s, verdict, want)
    if capi.installed is Known.YES and not capi.version:
        return error(s, verdict, want, Reason.MACHINE_DELETION_FAILED, capi.why, stalled=True)
    if capi.installed is Known.UNKNOWN or s.world.machine_known is Known.UNKNOWN:
        return waiting(s, verdict, want, capi.why or s.world.machine_why or "Machines are not listed yet")
    if s.releasing_machine is not None:
        return releasing(s, _removing_leftovers(s, verdict, want), s.releasing_machine)
    machine = s.machine
    if machine is None:
        return left_alone(s, verdict, want) or _leftovers(s, verdict, want)
    if machine.deleting:
        return _delete(s, verdict, want, machine, s.shutdown_begun or whole_second(s.now))
    refused = known_refusal(s, verdict, want)
    if refused is not None:
        return refused
    if not is_limited(s, want) and not s.ruling().grace:
        return _delete(s, verdict, want, machine, s.shutdown_begun or whole_second(s.now))
    return _grace(s, verdict, want, machine)


def _must_not_begin(s: Snapshot, verdict: EffectiveVerdict, want: Want) -> bool:
    """A15: a shutdown that has begun goes on, but an unreadable schedule begins none."""
    return want is Want.INACTIVE and not verdict.may_begin and s.stored.shutdown_requested is None


def _not_read_yet(s: Snapshot, want: Want) -> bool:
    """A15, B5.3: whether the schedule may become readable in a moment, as after a start.

    A verdict from before a restart may be outdated, and the Machine may be wanted again.
    """
    resolution = s.world.resolution
    soon = isinstance(resolution, Unreadable) and s.unreadable_for < s.timings.unreadable_limit
    return want.by_schedule and soon


def _grace(s: Snapshot, verdict: EffectiveVerdict, want: Want, machine: MachineView) -> Plan:
    """B1.9, B1.20, B1.21: grace counts from the first decision to shut down."""
    if _must_not_begin(s, verdict, want):
        return replace(unreadable(s, _base(s, verdict, want, machine)), phase=Phase.ACTIVE)
    begun = s.shutdown_begun or whole_second(s.now)
    events: tuple[EventNote, ...] = ()
    never_resolved = want is Want.INACTIVE and not verdict.known
    due = grace_end(s, verdict, want, begun)
    if due <= begun or due <= s.now:
        if _not_read_yet(s, want):
            return replace(unreadable(s, _base(s, verdict, want, machine)), shutdown_requested=begun)
        if want.by_schedule and s.schedule_relisting:
            # After a restore of etcd the caches list again one by one, and this verdict may be from the lost history.
            plan = waiting(s, verdict, want, "the schedules are being listed again")
            return replace(plan, wake=s.now + timedelta(seconds=1))
        return (_rate_limited if s.deletion_wait > 0 else _delete)(s, verdict, want, machine, begun)
    if never_resolved:
        events = (_unresolved_event(s, machine, due),)
    grace, what = grace_period(s)
    if due != begun + grace and not never_resolved:
        what = "the manager's --shortest-grace" if due == begun + s.shortest_grace else "spec.handback"
    return replace(
        _base(s, verdict, want, machine),
        reason=Reason.GRACE_PERIOD_ACTIVE,
        message=f"the machine is kept until {rfc3339(due)} ({what}), then drained",
        shutdown_requested=begun,
        next_cleanup=due,
        events=events,
        wake=due,
    )


def grace_end(s: Snapshot, verdict: EffectiveVerdict, want: Want, begun: datetime) -> datetime:
    """Return when the Machine is to be deleted, for a shutdown that began at ``begun``."""
    if not s.ruling().grace:
        return begun
    handback, close, grace = s.spec.handback, close_of(s, verdict), grace_period(s)[0]
    usual = (max(begun, close) if want is Want.HANDING_BACK and close is not None else begun) + grace
    if want is Want.INACTIVE and not verdict.known:
        # B1.22: grace that began for another cause does not shorten the time since the reference was changed.
        usual = max(usual, (reference_changed(s) or begun) + timedelta(seconds=s.timings.reference_grace))
    if handback is None or close is None:
        return usual
    # B11.3: grace gives way first, but never the administrator's.
    return max(min(usual, handback.latest_start(close, s.spec.drain_timeout)), begun + s.shortest_grace)


def grace_period(s: Snapshot) -> tuple[timedelta, str]:
    """Return the length of the grace period, and the setting that it comes from."""
    if s.shortest_grace > s.spec.grace:
        return s.shortest_grace, "the manager's --shortest-grace"
    return s.spec.grace, "gracefulShutdownTimeout"


def reference_changed(s: Snapshot) -> datetime | None:
    """Return the time at which ``spec.schedule`` changed to a schedule that has never resolved, from status."""
    held = s.stored.schedule
    if held is None or held.reference is None:
        return None
    if held.reference != s.spec.schedule:
        return whole_second(s.now)
    changed = s.stored.reference_changed
    return changed if changed is None or changed <= s.now + timedelta(seconds=1) else whole_second(s.now)


def is_limited(s: Snapshot, want: Want) -> bool:
    """B8.3: whether the administrator's limit applies. It does not to what a person asks of one machine."""
    if s.machine is None or not want.down or not CAUSES[want].grace or s.head.deleting or s.world.cluster.deleting:
        return False
    return all(reclaim.limited for reclaim in (s.reclaim, s.others.taken_back) if reclaim is not None)


def _rate_limited(s: Snapshot, verdict: EffectiveVerdict, want: Want, machine: MachineView, begun: datetime) -> Plan:
    turn = _expected_turn(s)
    message = (
        f"the deletion is expected to begin at {rfc3339(turn)}: the manager limits deletions per minute "
        "(--max-deletions-per-minute)"
    )
    return replace(
        _base(s, verdict, want, machine),
        reason=Reason.DELETION_RATE_LIMITED,
        message=message,
        shutdown_requested=begun,
        next_cleanup=turn,
        wake=s.now + timedelta(seconds=s.deletion_wait),
    )


def _expected_turn(s: Snapshot) -> datetime:
    """Return the time already shown in status, unless it is off by more than a few seconds."""
    turn = whole_second(s.now + timedelta(seconds=s.deletion_wait))
    shown = read_instant(s.stored.raw.get("nextCleanup"))
    return shown if shown is not None and abs(shown - turn) <= timedelta(seconds=5) else turn


def _unresolved_event(s: Snapshot, machine: MachineView, due: datetime) -> EventNote:
    message = (
        f"spec.schedule now names {s.spec.schedule}, which has never resolved, so nothing wants the machine: "
        f"it is deleted at {rfc3339(due)} unless that schedule appears"
    )
    token = f"{machine.head.uid}/{s.spec.schedule}"
    return EventNote(reason=Reason.SCHEDULE_REFERENCE_UNRESOLVED, message=message, warning=True, once=token)


def _delete(s: Snapshot, verdict: EffectiveVerdict, want: Want, machine: MachineView, begun: datetime) -> Plan:
    """B1.10: delete the Machine alone; deleting the others with it would prevent Cluster API's drain.

    What could not be set before the deletion is set during it: Cluster API rereads it at each step of the drain.
    """
    ends = cut_off(s, verdict, machine) if s.spec.handback is not None else None
    if s.ruling().drain is Drain.BRIEF:
        # F13: a drain that was under way has had its time.
        limit = (read_instant(machine.head.deletion_timestamp) or s.now) + EMERGENCY_DRAIN
        ends = min(ends or limit, limit)
    patch = drain_patch(s, want, machine, ends)
    deletion = () if machine.deleting else (DeleteMachine(machine),)
    return replace(
        _base(s, verdict, want, machine),
        message=drain_message(s, want, machine, patch),
        steps=(*patch, *name_bootstrap_data(s, machine), *deletion),
        shutdown_requested=begun,
        wake=ends if ends is not None and s.now < ends else None,
    )


def _leftovers(s: Snapshot, verdict: EffectiveVerdict, want: Want) -> Plan:
    world = s.world
    may_exist = not s.fresh and (bool(s.stored.bootstrap or s.stored.infrastructure) or search_needed(s))
    if world.children_error and may_exist and not s.ours:
        reason = Reason.MACHINE_DELETION_FAILED
        return error(s, verdict, want, reason, world.children_why, stalled=True)
    if world.children_known is Known.UNKNOWN and not world.children_error:
        return waiting(s, verdict, want, world.children_why)
    if search_needed(s):
        return ask(s, verdict, want, Question.LEFTOVERS)
    if not s.ours:
        if s.head.deleting and s.creation_in_doubt and not world.children_error and not s.answers.templates_listed:
            # B3.2: once the finalizer is gone, an object that a watch brings late is an orphan.
            return ask(s, verdict, want, Question.UNSEEN_CHILDREN)
        return _settled(s, verdict, want)
    refused = known_refusal(s, verdict, want)
    if refused is not None:
        return refused
    begun = tuple(child for child in s.ours if not child.deleting)
    if begun and _must_not_begin(s, verdict, want):
        return unreadable(s, _base(s, verdict, want, None))
    if s.may_be_in_use(begun):
        return ask(s, verdict, want, Question.MACHINE_GONE)
    plan = _removing_leftovers(s, verdict, want)
    return with_release(s, replace(plan, steps=(DeleteChildren(begun),) if begun else ()))


def _removing_leftovers(s: Snapshot, verdict: EffectiveVerdict, want: Want) -> Plan:
    listed = ", ".join(str(child) for child in s.ours)
    return replace(
        _base(s, verdict, want, None),
        reason=Reason.KILL_SWITCH_ACTIVATED if want is Want.KILLED else Reason.DELETING_LEFTOVERS,
        message=f"the Machine is gone; waiting until {listed} is gone too",
        shutdown_requested=s.shutdown_begun or whole_second(s.now),
    )


def _settled(s: Snapshot, verdict: EffectiveVerdict, want: Want) -> Plan:
    if not s.head.deleting and want is not Want.KILLED:
        refused = invalid(s, verdict, want)
        if refused is not None:
            return refused
    cause = CAUSES[want]
    # When a reclaim ends, a disabled machine stays down.
    phase = Phase.DISABLED if want in (Want.RECLAIMED, Want.TAKEN_BACK) and not s.spec.enabled else cause.rests_in
    unknown = want is Want.INACTIVE and not verdict.known
    message = _without_verdict(s) if unknown else in_words(cause.rests, s, verdict, want)
    if s.others.in_use and not s.head.deleting and s.stored.blocks_server(cause):
        # B15.3: the owner has asked for the server, and does not have it yet.
        waits = Plan(want, verdict, Phase.SHUTTING_DOWN, Reason.WAITING_FOR_SERVER, s.others.in_use)
        return replace(waits, nothing_left=True, replaced=s.stored.replaced)
    return Plan(
        want,
        verdict,
        phase,
        want.value,
        message,
        steps=(DropFinalizer(),) if s.head.deleting else (),
        settled=True,
        nothing_left=True,
        replaced=s.stored.replaced,
    )


def in_words(text: str, s: Snapshot, verdict: EffectiveVerdict, want: Want) -> str:
    """Fill in a text of the cause's row in the table of controls."""
    if want is Want.HANDING_BACK:
        details = early_message(s, verdict)
    else:
        details = str(s.reclaim or (s.others.taken_back and s.others.taken_back.words))
    return text.format(schedule=s.spec.schedule, cluster=s.spec.cluster, details=details)


def _without_verdict(s: Snapshot) -> str:
    resolution = s.world.resolution
    if isinstance(resolution, Unresolved):
        return f"not created, because the schedule has never given a verdict: {resolution.message}"
    return f"down, because {s.spec.schedule} has never given a verdict"


def _base(s: Snapshot, verdict: EffectiveVerdict, want: Want, machine: MachineView | None) -> Plan:
    phase = removal_phase(s, want)
    draining = Reason.EMERGENCY_RECLAIM if phase is Phase.EMERGENCY_REMOVE else Reason.NODE_DRAINING
    return Plan(
        want,
        verdict,
        phase,
        Reason.KILL_SWITCH_ACTIVATED if want is Want.KILLED else draining,
        "",
        machine=machine,
        bootstrap=child_in(s, Slot.BOOTSTRAP),
        infrastructure=child_in(s, Slot.INFRASTRUCTURE),
        shutdown_requested=s.stored.shutdown_requested,
        replaced=s.stored.replaced,
    )


def deletion_limit(s: Snapshot) -> datetime:
    """B3.3: return the time from which the deletion of the ScheduledMachine is overdue."""
    return (read_instant(s.head.deletion_timestamp) or s.now) + allowance(s)


def allowance(s: Snapshot) -> timedelta:
    """Return the time that drain, volumes and the provider together may take before somebody is told."""
    drain = EMERGENCY_DRAIN if s.ruling().drain is Drain.BRIEF else 2 * s.spec.drain_timeout
    return timedelta(seconds=s.timings.deletion_limit) + drain


def overdue(s: Snapshot, plan: Plan) -> Plan:
    """B3.3: report an overdue deletion once, and force it only when the administrator asked for that."""
    due = deletion_limit(s)
    if s.now < due:
        return waking(plan, due)
    minutes = round(allowance(s).total_seconds() / 60)
    what = plan.message or plan.why_waiting
    message = f"deletion has taken more than {minutes} min and still waits: {what}"
    event = EventNote(reason=FINALIZER_TIMEOUT, message=message, warning=True, once=s.head.uid)
    plan = replace(plan, events=(*plan.events, event), overdue=True)
    if not s.force_finalizer or any(isinstance(step, DropFinalizer) for step in plan.steps):
        return plan
    # Removing the finalizer must not depend on any step or answer of the plan.
    return replace(plan, ask=None, recheck=True, steps=(*plan.steps, DropFinalizer(forced=True)))
