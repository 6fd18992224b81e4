"""Repeats the controller's decision for one machine in another process, for ``why``, ``doctor`` and the UI.

The controller's in-memory state, such as a back-off or a rate limit, is inferred from the status that it wrote.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any, Final, NamedTuple

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.contract import due_wait
from fivespot.controllers.large_objects import abridged
from fivespot.lending.status import StatedCondition, Status, read_shortest_grace
from fivespot.runtime import Client, Clock, ForbiddenError, Head, Object
from fivespot.runtime.objects import replace

from .decide.decision import decide
from .decide.down import is_limited
from .decide.launchable import launch_inputs
from .decide.plan import CreateChildren, DeleteMachine, Plan
from .evaluation import MachineEvaluation, evaluate
from .observe.booking import reported_booking
from .observe.live_lookup import LiveLookup
from .observe.protocols import Inputs
from .observe.siblings import reported_siblings
from .observe.snapshot import Answers, CreationDelay, Question, Refusal, Snapshot
from .observe.spec import SpecView, read_spec
from .observe.stored_status import StoredStatus, read_stored_status
from .observe.workload import with_access
from .observe.world import observe_machine
from .report.status import build_status
from .timings import Timings

_DELAYS: Final = (
    Reason.ACTIVATION_RATE_LIMITED,
    Reason.NAMESPACE_LIMIT_REACHED,
    Reason.ADMISSION_POLICY_MISSING,
    Reason.WAITING_FOR_RESTORE,
)


class Replay(NamedTuple):
    """The decision, with the status that the controller would write for it.

    :param status: the computed status. The one on the API server is ``snapshot.stored``.
    :param body: the ScheduledMachine as stored.
    :param unanswered: the question that could not be answered, with the reason.
    :param remembered: the plan waits because of a refusal or a limit that the controller reported.
    """

    snapshot: Snapshot
    plan: Plan
    status: Status
    body: Mapping[str, Any]
    unanswered: str
    remembered: bool


async def replay_decision(
    client: Client, clock: Clock, obj: Object, inputs: Inputs, *, capi_version: str | None, answers: Answers
) -> Replay:
    """Observe and decide as the controller would at this moment. Nothing is written.

    :param answers: the results of live requests that need not be repeated.
    """
    body = abridged(obj).decode(truncate=True)
    stored = read_stored_status(body)
    # The controller reports an invalid spec in this condition, before any other obstacle.
    launchable = Status(stored.raw).condition(ConditionType.LAUNCHABLE)
    spec = read_spec(body, validated=launchable.is_true and launchable.observed_generation == obj.head.generation)
    snapshot_now = partial(_snapshot, clock, inputs, obj.head, spec, stored, capi_version)
    evaluation = await evaluate(inputs, LiveLookup(client, inputs), snapshot_now, answers=answers)
    error = evaluation.unanswered.error if evaluation.unanswered is not None else None
    if error is not None and not isinstance(error, ForbiddenError):
        raise error
    snapshot, plan = _with_reported_stop_or_delay(evaluation.snapshot, evaluation.plan)
    plan, delayed = _with_reported_backoff(snapshot, plan)
    return Replay(snapshot, plan, Status(build_status(snapshot, plan)), body, _unanswered(evaluation), delayed)


def _has_access(spec: SpecView, status: Status) -> bool:
    """Tell from status whether the namespace has workload access, because the manager's settings cannot be read."""
    if status.condition(ConditionType.CHILD_CLUSTER_REACHABLE):
        return True
    # A lack of access would keep this machine down, so it is not assumed before the manager has reported it.
    return spec.protected and not status.condition(ConditionType.UNSUPPORTED_FIELDS)


def _snapshot(
    clock: Clock, inputs: Inputs, head: Head, spec: SpecView, stored: StoredStatus, capi_version: str | None
) -> Snapshot:
    if _has_access(spec, Status(stored.raw)):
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
        siblings=reported_siblings(stored),
        booking=reported_booking(head.annotations, stored.raw, clock.now()),
        pool_problem=_reported_pool_problem(spec, Status(stored.raw)),
    )
    if stored.launch_check is not None and stored.raw.get("observedGeneration") == head.generation:
        # The controller's dry runs count, although it may see other details of the CRDs than this user.
        snapshot = replace(snapshot, launch_check=replace(stored.launch_check, inputs=launch_inputs(snapshot)))
    # Without a finalizer the controller has not seen the object yet, and nothing was created for it.
    unseen = not head.deleting and names.FINALIZER not in head.finalizers and not stored.phase
    waits = due_wait(snapshot.world.resolution, snapshot.now)
    return replace(snapshot, fresh=unseen and not snapshot.paused, due_wait=waits)


def _reported_pool_problem(spec: SpecView, status: Status) -> str:
    launchable = status.condition(ConditionType.LAUNCHABLE)
    return launchable.message if spec.pool_reset and launchable.reason == Reason.NO_CLEAN_UP else ""


def _with_reported_backoff(snapshot: Snapshot, plan: Plan) -> tuple[Plan, bool]:
    """Decide again with the back-off or deletion rate limit that status reports; also return whether one applies."""
    reported = Status(snapshot.stored.raw)
    if not plan.steps or not (cause := _cause(reported)):
        return plan, False
    reason, message, stalled = cause.reason, cause.message, cause.type == ConditionType.STALLED
    deletes = any(isinstance(step, DeleteMachine) for step in plan.steps)
    if reason == Reason.DELETION_RATE_LIMITED and deletes and is_limited(snapshot, plan.want):
        slot_time = reported.next_cleanup or snapshot.now
        return decide(replace(snapshot, deletion_wait=max(1.0, (slot_time - snapshot.now).total_seconds()))), True
    current, request = reported.observed_generation == snapshot.head.generation, reported.refusal
    # Observed problems are found again; refusals by the server are taken from status.
    by_server = reason == Reason.NODE_TAINTS_UNSUPPORTED or request is not None
    if not by_server or snapshot.stored.phase != Phase.ERROR or not current:
        return plan, False
    due = snapshot.monotonic + snapshot.timings.refusal_cap
    refusal = Refusal("", attempt=1, due=due, reason=reason, message=message, stalled=stalled, request=request)
    refused = decide(replace(snapshot, refusal=refusal))
    return (refused, True) if refused.phase is Phase.ERROR else (plan, False)


def _with_reported_stop_or_delay(snapshot: Snapshot, plan: Plan) -> tuple[Snapshot, Plan]:
    """Add the administrator's stop or the delay of a creation, as the controller reported it."""
    reported = Status(snapshot.stored.raw)
    paused, cause = reported.condition(ConditionType.PAUSED), _cause(reported)
    if paused.reason == Reason.STOPPED:
        snapshot = replace(snapshot, stopped=paused.message, stop_lease=reported.stop_lease)
        return snapshot, decide(snapshot)
    if cause.reason in _DELAYS and any(isinstance(step, CreateChildren) for step in plan.steps):
        snapshot = replace(snapshot, creation_delay=CreationDelay(cause.reason, cause.message))
        return snapshot, decide(snapshot)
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
