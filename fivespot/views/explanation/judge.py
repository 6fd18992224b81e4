"""Evaluates one machine as the controller would at this moment."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import Any, Final, Protocol

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.contract import due_wait
from fivespot.controllers.scheduledmachine import (
    SCHEDULED_MACHINES,
    Answers,
    CreateChildren,
    CreationDelay,
    DeleteMachine,
    Inputs,
    LiveLookup,
    MachineEvaluation,
    Plan,
    Question,
    Refusal,
    Snapshot,
    SpecView,
    StoredStatus,
    Timings,
    abridged,
    build_status,
    decide_machine,
    evaluate,
    is_limited,
    launch_inputs,
    observe_machine,
    read_shortest_grace,
    read_spec,
    read_stored_status,
    reported_booking,
    reported_others,
    with_access,
)
from fivespot.lending.status import StatedCondition, Status, read_instant, value_at
from fivespot.runtime import (
    Client,
    Clock,
    ForbiddenError,
    GroupKind,
    Head,
    Key,
    Object,
)
from fivespot.runtime.objects import replace
from fivespot.views.explanation.live import LiveInputs, Unread

_DELAYS: Final = (
    Reason.ACTIVATION_RATE_LIMITED,
    Reason.NAMESPACE_LIMIT_REACHED,
    Reason.ADMISSION_POLICY_MISSING,
    Reason.WAITING_FOR_RESTORE,
)


@dataclass(frozen=True, slots=True)
class Evaluated:
    """The controller's present decision and its inputs.

    :param body: the ScheduledMachine as stored; it holds the embedded specs, so nothing of its spec may be shown.
    :param status: what the controller would report.
    :param provider: the schedule object, where it can be read.
    :param plurals: the resource of each kind that was looked up, for commands.
    :param unread: what could not be read.
    :param unanswered: the question that could not be answered, with the reason; "" when there is none.
    :param remembered: the plan is that of a refusal which the controller reported and will not try again before its
        time.
    """

    snapshot: Snapshot
    plan: Plan
    status: Status
    body: Mapping[str, Any]
    provider: Object | None
    plurals: Mapping[GroupKind, str]
    unread: tuple[Unread, ...]
    unanswered: str = ""
    remembered: bool = False

    @property
    def reported(self) -> Status:
        """What the controller last reported."""
        return Status(self.snapshot.stored.raw)

    @property
    def announced(self) -> datetime | None:
        """``status.nextTransitionTime`` of the schedule, also while it gives no verdict."""
        body = self.provider.decode(truncate=True) if self.provider is not None else None
        return read_instant(value_at(body, "status", "nextTransitionTime"))


class ExplanationInputs(Inputs, Protocol):
    """The inputs of an evaluation, with the two fields of :class:`Evaluated` that only they know."""

    @property
    def plurals(self) -> Mapping[GroupKind, str]: ...

    @property
    def unread(self) -> tuple[Unread, ...]: ...


async def judge(client: Client, clock: Clock, key: Key, *, capi_version: str | None = None) -> Evaluated:
    """Read the world of one ScheduledMachine and decide.

    :raises ApiError, TransportError: it cannot be read, or the server does not answer.
    """
    obj, inputs = await client.get(SCHEDULED_MACHINES, key), LiveInputs(client, capi_version)
    return await judge_object(client, clock, obj, inputs, capi_version=capi_version, answers=Answers())


async def judge_object(
    client: Client, clock: Clock, obj: Object, inputs: ExplanationInputs, *, capi_version: str | None, answers: Answers
) -> Evaluated:
    """Decide as :func:`judge` does, from other inputs, such as caches.

    :param answers: of live requests that need not be repeated.
    """
    body = abridged(obj).decode(truncate=True)
    spec, stored = read_spec(body), read_stored_status(body)
    snapshot_now = partial(_snapshot, clock, inputs, obj.head, spec, stored, capi_version)
    found = await evaluate(inputs, LiveLookup(client, inputs), snapshot_now, answers=answers)
    error = found.unanswered.error if found.unanswered is not None else None
    if error is not None and not isinstance(error, ForbiddenError):
        raise error
    snapshot, plan = _as_restricted(found.snapshot, found.plan)
    plan, remembered = _as_remembered(snapshot, plan)
    return Evaluated(
        snapshot=snapshot,
        plan=plan,
        status=Status(build_status(snapshot, plan)),
        body=body,
        provider=_provider(inputs, obj.head, spec),
        plurals=inputs.plurals,
        unread=inputs.unread,
        unanswered=_unanswered(found),
        remembered=remembered,
    )


def _snapshot(
    clock: Clock, inputs: Inputs, head: Head, spec: SpecView, stored: StoredStatus, capi_version: str | None
) -> Snapshot:
    if Status(stored.raw).condition(ConditionType.CHILD_CLUSTER_REACHABLE):
        # The manager's settings cannot be read, but only one with access keeps this condition.
        spec = with_access(spec, stored)
    snapshot = Snapshot(
        now=clock.now(),
        monotonic=clock.monotonic(),
        head=head,
        spec=spec,
        stored=stored,
        world=observe_machine(inputs, head, spec, stored, capi_version),
        timings=Timings(),
        shortest_grace=read_shortest_grace(stored.raw),
        others=reported_others(stored),
        booking=reported_booking(head.annotations, stored.raw, clock.now()),
    )
    if stored.launch_check is not None and stored.raw.get("observedGeneration") == head.generation:
        # The controller's dry runs count, although it may see other details of the definitions than this user.
        snapshot = replace(snapshot, launch_check=replace(stored.launch_check, inputs=launch_inputs(snapshot)))
    # Without a finalizer the controller has not seen the object yet, and nothing was created for it.
    unseen = not head.deleting and names.FINALIZER not in head.finalizers and not stored.phase
    waits = due_wait(snapshot.world.resolution, snapshot.now)
    return replace(snapshot, fresh=unseen and not snapshot.paused, due_wait=waits)


def _as_remembered(snapshot: Snapshot, plan: Plan) -> tuple[Plan, bool]:
    """Add the controller's memory: a refused write that is not retried at once, and the administrator's
    brake. The controller runs in another process, but status shows both."""
    reported = Status(snapshot.stored.raw)
    if not plan.steps or not (cause := _cause(reported)):
        return plan, False
    reason, message, stalled = cause.reason, cause.message, cause.type == ConditionType.STALLED
    deletes = any(isinstance(step, DeleteMachine) for step in plan.steps)
    if reason == Reason.DELETION_RATE_LIMITED and deletes and is_limited(snapshot, plan.want):
        turn = reported.next_cleanup or snapshot.now
        return decide_machine(replace(snapshot, deletion_wait=max(1.0, (turn - snapshot.now).total_seconds()))), True
    current, request = reported.observed_generation == snapshot.head.generation, reported.refusal
    # Observed problems are found again; refusals by the server are taken from status.
    by_server = reason == Reason.NODE_TAINTS_UNSUPPORTED or request is not None
    if not by_server or snapshot.stored.phase != Phase.ERROR or not current:
        return plan, False
    due = snapshot.monotonic + snapshot.timings.refusal_cap
    refusal = Refusal("", attempt=1, due=due, reason=reason, message=message, stalled=stalled, request=request)
    refused = decide_machine(replace(snapshot, refusal=refusal))
    return (refused, True) if refused.phase is Phase.ERROR else (plan, False)


def _provider(inputs: Inputs, head: Head, spec: SpecView) -> Object | None:
    kind = inputs.schedules(GroupKind(names.PROVIDER_GROUP, spec.schedule.kind))
    key = Key(head.namespace, spec.schedule.name)
    return kind.informer.get(key) if kind is not None else None


def _as_restricted(snapshot: Snapshot, plan: Plan) -> tuple[Snapshot, Plan]:
    """Add what administrators hold back, as the controller reported it."""
    reported = Status(snapshot.stored.raw)
    paused, cause = reported.condition(ConditionType.PAUSED), _cause(reported)
    if paused.reason == Reason.STOPPED:
        snapshot = replace(snapshot, stopped=paused.message, stop_lease=reported.stop_lease)
        return snapshot, decide_machine(snapshot)
    if cause.reason in _DELAYS and any(isinstance(step, CreateChildren) for step in plan.steps):
        snapshot = replace(snapshot, creation_delay=CreationDelay(cause.reason, cause.message))
        return snapshot, decide_machine(snapshot)
    return snapshot, plan


_QUESTIONS: Final = {
    Question.MACHINE_GONE: "whether the Machine that status or a leftover names is gone",
    Question.LEFTOVERS: "whether anything is left of an earlier machine",
    Question.UNSEEN_CHILDREN: "whether a creation that failed left objects behind",
}


def _unanswered(found: MachineEvaluation) -> str:
    if found.unanswered is None or found.plan.ask is None:
        return ""
    if found.unanswered.error is None:
        return found.unanswered.why
    return f"{_QUESTIONS[found.plan.ask]} cannot be answered: {found.unanswered.error}"


def _cause(status: Status) -> StatedCondition:
    """Return the condition that says why the machine is not as wanted; absent if it is."""
    return status.condition(ConditionType.STALLED) or status.condition(ConditionType.RECONCILING)
