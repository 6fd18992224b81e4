"""Evaluates one machine as the controller would at this moment."""

from __future__ import annotations

import re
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
from fivespot.lending.status import read_instant
from fivespot.runtime import (
    Client,
    Clock,
    ForbiddenError,
    GroupKind,
    Head,
    Key,
    Object,
    find_condition,
)
from fivespot.runtime.objects import replace
from fivespot.views.explanation.live import LiveInputs, Unread

REQUEST: Final = re.compile(r"(create|delete|patch) ([a-z0-9.-]+) ")
"""The beginning of a refusal's message: the verb and the resource of the request."""
_HELD: Final = (
    Reason.ACTIVATION_RATE_LIMITED,
    Reason.NAMESPACE_LIMIT_REACHED,
    Reason.ADMISSION_POLICY_MISSING,
    Reason.WAITING_FOR_RESTORE,
)
_TRIED: Final = (Reason.MACHINE_CREATION_FAILED, Reason.MACHINE_DELETION_FAILED, Reason.NODE_TAINTS_UNSUPPORTED)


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
    status: Mapping[str, Any]
    body: Mapping[str, Any]
    provider: Object | None
    plurals: Mapping[GroupKind, str]
    unread: tuple[Unread, ...]
    unanswered: str = ""
    remembered: bool = False

    @property
    def announced(self) -> datetime | None:
        """``status.nextTransitionTime`` of the schedule, also while it gives no verdict."""
        status = self.provider.decode(truncate=True).get("status") if self.provider is not None else None
        return read_instant(status.get("nextTransitionTime")) if isinstance(status, Mapping) else None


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
    snapshot, plan = _as_held(found.snapshot, found.plan)
    plan, remembered = _as_remembered(snapshot, plan)
    return Evaluated(
        snapshot=snapshot,
        plan=plan,
        status=build_status(snapshot, plan),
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
    if find_condition(stored.raw.get("conditions"), ConditionType.CHILD_CLUSTER_REACHABLE):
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


def _as_remembered(s: Snapshot, plan: Plan) -> tuple[Plan, bool]:
    """Add the controller's memory: a refused write that is not retried at once, and the administrator's
    brake. The controller runs in another process, but status shows both."""
    problem = _reported_problem(s.stored)
    if not plan.steps or problem is None:
        return plan, False
    reason, message, stalled = problem
    deletes = any(isinstance(step, DeleteMachine) for step in plan.steps)
    if reason == Reason.DELETION_RATE_LIMITED and deletes and is_limited(s, plan.want):
        turn = read_instant(s.stored.raw.get("nextCleanup")) or s.now
        return decide_machine(replace(s, deletion_wait=max(1.0, (turn - s.now).total_seconds()))), True
    current = s.stored.raw.get("observedGeneration") == s.head.generation
    # Observed problems are found again; refusals by the server are taken from status.
    by_server = reason == Reason.NODE_TAINTS_UNSUPPORTED or REQUEST.match(message) is not None
    if reason not in _TRIED or not by_server or s.stored.phase != Phase.ERROR or not current:
        return plan, False
    due = s.monotonic + s.timings.refusal_cap
    refusal = Refusal(fingerprint="", attempt=1, due=due, reason=reason, message=message, stalled=stalled)
    refused = decide_machine(replace(s, refusal=refusal))
    return (refused, True) if refused.phase is Phase.ERROR else (plan, False)


def _provider(inputs: Inputs, head: Head, spec: SpecView) -> Object | None:
    kind = inputs.schedules(GroupKind(names.PROVIDER_GROUP, spec.schedule.kind))
    key = Key(head.namespace, spec.schedule.name)
    return kind.informer.get(key) if kind is not None else None


def _as_held(s: Snapshot, plan: Plan) -> tuple[Snapshot, Plan]:
    """Add what administrators hold back, as the controller reported it."""
    stopped = find_condition(s.stored.raw.get("conditions"), ConditionType.PAUSED)
    if stopped is not None and stopped.get("reason") == Reason.STOPPED:
        s = replace(s, stopped=str(stopped.get("message", "")))
        return s, decide_machine(s)
    problem = _reported_problem(s.stored)
    if problem is not None and problem[0] in _HELD and any(isinstance(step, CreateChildren) for step in plan.steps):
        s = replace(s, creation_delay=CreationDelay(problem[0], problem[1]))
        return s, decide_machine(s)
    return s, plan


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


def _reported_problem(stored: StoredStatus) -> tuple[str, str, bool] | None:
    """Return the reason of the problem that status reports, and whether only a person can help."""
    conditions = stored.raw.get("conditions")
    for type_ in ("Stalled", "Reconciling"):
        found = find_condition(conditions, type_)
        if found is not None and found.get("status") == "True":
            return str(found.get("reason", "")), str(found.get("message", "")), type_ == "Stalled"
    return None
