"""Puts an evaluation in words. Nothing is decided here, and nothing of an embedded spec is shown."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Any, Final

from fivespot.api import ConditionType, Reason
from fivespot.contract import PROVIDER_UNREADABLE, Unreadable, Unresolved, clean
from fivespot.contract.late import late_reason
from fivespot.contract.reclaim import Reclaim
from fivespot.controllers.scheduledmachine import (
    ChildRole,
    CreateChildren,
    CreateReleasingMachine,
    DeleteChildren,
    DeleteMachine,
    DropFinalizer,
    Known,
    PatchMachine,
    Snapshot,
    Step,
)
from fivespot.lending.controls import Want
from fivespot.lending.health import WORKLOAD_CONDITIONS
from fivespot.lending.status import read_instant
from fivespot.runtime import find_condition
from fivespot.views.explanation.coming import Next, coming
from fivespot.views.explanation.judge import Evaluated
from fivespot.views.explanation.live import Unread
from fivespot.views.explanation.remedies import Remedy, remedies
from fivespot.views.wording import verdict_word

_TEXT: Final = 2048
"""Bytes of the longest text that is shown; a status message may have half of it."""


class Settled(StrEnum):
    """The answer in one word."""

    AS_WANTED = "AsWanted"
    NOT_AS_WANTED = "NotAsWanted"
    CANNOT_TELL = "CannotTell"


@dataclass(frozen=True, slots=True)
class Rung:
    """One of the parties that may decide, in order of precedence."""

    name: str
    state: str
    decides: bool


@dataclass(frozen=True, slots=True)
class ScheduleFacts:
    """The visible facts about the schedule.

    :param resolved: None when it could not be read.
    :param since: the last change of its verdict, by its status.
    :param next_change: the next change, by its status.
    """

    name: str
    resolved: bool | None
    active: bool | None
    reason: str
    message: str
    since: datetime | None
    next_change: datetime | None


@dataclass(frozen=True, slots=True)
class Said:
    """A condition, or another statement of status."""

    type: str
    status: str
    reason: str
    message: str
    since: datetime | None = None


@dataclass(frozen=True, slots=True)
class Explanation:
    """The reasoning for one machine.

    :param up: whether the machine is wanted; None if unknown.
    :param since: the time from which that holds, if status has it.
    :param due: the controller's next steps; phase, reason and message are those that it reports then.
    :param reported: its last report, if that differs from the evaluation of the current objects, or if that is
        unknown.
    :param also: other relevant conditions.
    :param late: condition Late as the controller reported it, which alone knows the manager's default timeout.
    :param drain_start: with a deadline, when the drain begins or began; ``gone_by`` is the deadline.
    """

    machine: str
    settled: Settled
    headline: str
    up: bool | None
    decided_by: str
    because: str
    since: datetime | None
    precedence: tuple[Rung, ...]
    schedule: ScheduleFacts
    phase: str
    reason: str
    message: str
    node: str
    due: tuple[str, ...]
    next: tuple[Next, ...]
    reported: Said | None
    also: tuple[Said, ...]
    remedies: tuple[Remedy, ...]
    unread: tuple[Unread, ...]
    at: datetime
    late: Said | None = None
    reclaim: Reclaim | None = None
    drain_start: datetime | None = None
    gone_by: datetime | None = None


def explain(j: Evaluated) -> Explanation:
    """Explain a judgement."""
    s, plan = j.snapshot, j.plan
    ready, scheduled = _said(j.status, ConditionType.READY), _said(j.status, ConditionType.SCHEDULED)
    schedule = _schedule(j)
    settled = _settled(j, ready)
    doubt = settled is Settled.CANNOT_TELL
    reported = not plan.quiet and not j.unanswered
    message = plan.message if reported else (j.unanswered or _unreadable(s) or plan.why_waiting)
    machine, late = s.machine, _late(j, settled)
    headline = clean(_headline(j, settled, message, late), _TEXT)
    return Explanation(
        machine=f"{s.head.namespace}/{s.head.name}",
        settled=settled,
        headline=headline,
        up=None
        if doubt and plan.want.by_schedule and isinstance(s.world.resolution, Unreadable)
        else not plan.want.down,
        decided_by="Deletion" if s.head.deleting else plan.want.value,
        because="the ScheduledMachine is being deleted" if s.head.deleting else scheduled.message,
        since=read_instant(s.head.deletion_timestamp) if s.head.deleting else _earlier(scheduled.since, s.now),
        precedence=tuple(_precedence(j, schedule)),
        schedule=schedule,
        phase=plan.phase.value if reported else "",
        reason=ready.reason if reported else "",
        message=clean(message, _TEXT),
        node=clean(machine.node, _TEXT) if machine is not None else "",
        due=tuple(_step(s, step) for step in plan.steps),
        next=tuple(coming(j)),
        reported=_reported(j, ready, settled),
        also=(*([late] if late is not None and late.message not in headline else []), *_also(j.status)),
        remedies=tuple(Remedy(clean(each.problem, _TEXT), each.command) for each in remedies(j)),
        unread=j.unread,
        at=s.now,
        late=late,
        reclaim=s.reclaim,
        drain_start=read_instant(j.status.get("handbackStart")),
        gone_by=read_instant(j.status.get("handbackDeadline")),
    )


def _late(j: Evaluated, settled: Settled) -> Said | None:
    """Return the stored condition, unless the machine has since become what is wanted."""
    late = _said(j.snapshot.stored.raw, ConditionType.LATE)
    return late if late.status == "False" or (late.status == "True" and settled is not Settled.AS_WANTED) else None


def _settled(j: Evaluated, ready: Said) -> Settled:
    s, plan = j.snapshot, j.plan
    unsure = isinstance(s.world.resolution, Unreadable) and plan.want.by_schedule and not s.head.deleting
    if j.unanswered or plan.quiet or unsure:
        return Settled.CANNOT_TELL
    if s.head.deleting or late_reason(j.status):
        return Settled.NOT_AS_WANTED
    return Settled.AS_WANTED if ready.status == "True" else Settled.NOT_AS_WANTED


def _headline(j: Evaluated, settled: Settled, message: str, late: Said | None) -> str:
    s, plan = j.snapshot, j.plan
    name = f"{s.head.namespace}/{s.head.name}"
    wanted = "down" if plan.want.down else "up"
    resolution = s.world.resolution
    if settled is Settled.CANNOT_TELL:
        return f"cannot tell whether {name} is as wanted: {message or _unreadable(s)}"
    if settled is Settled.AS_WANTED:
        node = f", and its node {s.machine.node} is ready" if s.machine is not None else f": {plan.message}"
        state = f"{wanted}{node}" if s.machine else f"{wanted}, {plan.message}"
        launch = _said(j.status, ConditionType.LAUNCHABLE)
        if launch.status == "False":
            return f"{name} is not launchable: {launch.message} (it is {state})"
        if late is not None:
            return f"{name} will be late: {late.message} (it is {state})"
        return f"{name} is as wanted: {state}"
    if s.head.deleting:
        return f"{name} is being deleted: {message}"
    if late is not None and late.status == "True":
        return f"{name} is late ({late.reason}): {late.message}; now: {message}"
    if plan.want is Want.RECLAIMED:
        wanted = f"{wanted} ({s.reclaim})"
    elif s.others.taken_back is not None and plan.want is Want.TAKEN_BACK:
        wanted = f"{wanted} ({s.others.taken_back.words})"
    if plan.stalled:
        return f"{name} is stuck on the way {wanted}: {message}"
    if isinstance(resolution, Unresolved) and plan.want.by_schedule:
        held = f"the last verdict is held ({wanted})" if plan.verdict.known else "there has never been a verdict"
        if plan.want is Want.HANDING_BACK:
            held = "spec.handback keeps to the close that was announced"
        return f"{name} is {_where(s)}, and its schedule gives no verdict; {held}: {resolution.message}"
    if isinstance(resolution, Unresolved):
        return f"{name} is {_where(s)} whatever its schedule says, which gives no verdict: {resolution.message}"
    if plan.steps:
        return f"{name} is on the way {wanted}: now to {', '.join(_step(s, step) for step in plan.steps)}"
    return f"{name} is on the way {wanted}: {message}"


def _earlier(instant: datetime | None, now: datetime) -> datetime | None:
    """A condition that status does not have yet would be of this moment, which says nothing."""
    return instant if instant is not None and instant < now.replace(microsecond=0) else None


def _where(s: Snapshot) -> str:
    return "down" if s.machine is None else "up"


def _unreadable(s: Snapshot) -> str:
    resolution = s.world.resolution
    return resolution.why if isinstance(resolution, Unreadable) else ""


# Parts ----------------------------------------------------------------------------------------------------------------


def _schedule(j: Evaluated) -> ScheduleFacts:
    resolution = j.snapshot.world.resolution
    name = str(j.snapshot.spec.schedule)
    if isinstance(resolution, Unreadable):
        return ScheduleFacts(name, None, None, PROVIDER_UNREADABLE, clean(resolution.why, _TEXT), None, None)
    display = resolution.display
    since = read_instant(display.last_transition_time)
    if isinstance(resolution, Unresolved):
        return ScheduleFacts(name, False, None, resolution.reason, clean(resolution.message, _TEXT), since, None)
    return ScheduleFacts(name, True, resolution.active, display.reason, display.message, since, j.announced)


def _precedence(j: Evaluated, schedule: ScheduleFacts) -> Iterator[Rung]:
    s, want = j.snapshot, j.plan.want
    deleting = s.head.deleting
    if deleting:
        yield Rung("deletion of the ScheduledMachine", "asked for", True)
    yield Rung("spec.killSwitch", "on" if s.spec.kill_switch else "off", not deleting and want is Want.KILLED)
    cluster = s.world.cluster
    state = {Known.NO: "does not exist", Known.UNKNOWN: "not read", Known.YES: "exists"}[cluster.exists]
    state = "is being deleted" if cluster.deleting else "is paused" if cluster.paused else state
    if s.reclaim is not None:
        yield Rung("a reclaim", str(s.reclaim).removeprefix("reclaimed "), not deleting and want is Want.RECLAIMED)
    if s.others.taken_back is not None:
        yield Rung("another name of the server", s.others.taken_back.words, not deleting and want is Want.TAKEN_BACK)
    yield Rung(f"Cluster {s.spec.cluster}", state, not deleting and want is Want.CLUSTER_DELETING)
    yield Rung("spec.enabled", "true" if s.spec.enabled else "false", not deleting and want is Want.DISABLED)
    early = want is Want.HANDING_BACK
    if early:
        yield Rung("spec.handback", "no more time before the close", not deleting)
    if schedule.resolved:
        state = verdict_word(schedule.active, schedule.reason, "not active")
    elif schedule.resolved is None:
        state = "not read"
    elif j.plan.verdict.known:
        state = f"no verdict; held: {'active' if j.plan.verdict.active else 'not active'}"
    else:
        state = "no verdict, and never was one: not active"
    yield Rung(schedule.name, state, not deleting and want.by_schedule and not early)


def _step(s: Snapshot, step: Step) -> str:
    match step:
        case CreateChildren():
            bootstrap = ["the bootstrap object"] if ChildRole.BOOTSTRAP in step.roles else []
            infrastructure = ["the infrastructure object"] if ChildRole.INFRASTRUCTURE in step.roles else []
            return f"create {', '.join([*bootstrap, *([] if step.machine else ['the Machine']), *infrastructure])}"
        case CreateReleasingMachine():
            return f"create a Machine, so that {step.leftover} is released"
        case PatchMachine():
            what = "the drain timeout" if step.drain_seconds is not None else "labels" if step.labels else "annotations"
            return f"set {'the bootstrap data' if step.no_bootstrap_data else what} of Machine {step.machine.head.name}"
        case DeleteMachine():
            return f"delete Machine {step.machine.head.name}"
        case DeleteChildren():
            return f"delete {', '.join(str(child) for child in step.children)}"
        case DropFinalizer():
            return f"remove the finalizer of ScheduledMachine {s.head.name}"


def _reported(j: Evaluated, ready: Said, settled: Settled) -> Said | None:
    """Return the controller's last report if it differs from its present evaluation, or if that is unknown."""
    s, stored = j.snapshot, j.snapshot.stored.raw
    if not s.stored.phase:
        return Said("", "", "", "no controller has reported on it yet")
    before = _said(stored, ConditionType.READY)
    same = s.stored.phase == j.plan.phase.value and (before.status, before.reason) == (ready.status, ready.reason)
    if same and settled is not Settled.CANNOT_TELL:
        return None
    message = stored.get("message")
    shown = clean(message, _TEXT) if isinstance(message, str) else ""
    return Said(clean(s.stored.phase, 64), before.status, before.reason, shown or before.message, before.since)


def _also(status: Mapping[str, Any]) -> Iterator[Said]:
    said = {status.get("message")}
    for type_, news in (
        (ConditionType.PAUSED, ("True",)),
        (ConditionType.LAUNCHABLE, ("False", "Unknown")),
        (ConditionType.CALENDAR_ENDING, ("True",)),
        (ConditionType.UP_TO_DATE, ("False", "Unknown")),
        (ConditionType.UNSUPPORTED_FIELDS, ("True",)),
        *((type_, ("False",)) for type_ in WORKLOAD_CONDITIONS),
    ):
        found = _said(status, type_)
        if found.status in news and found.reason != Reason.NOT_CHECKED and found.message not in said:
            said.add(found.message)
            yield found


def _said(status: Mapping[str, Any], type_: str) -> Said:
    found: Mapping[str, Any] = find_condition(status.get("conditions"), type_) or {}

    def text(name: str) -> str:
        value = found.get(name)
        return clean(value, _TEXT) if isinstance(value, str) else ""

    return Said(type_, text("status"), text("reason"), text("message"), read_instant(found.get("lastTransitionTime")))
