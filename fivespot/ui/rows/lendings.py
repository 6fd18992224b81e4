"""Converts a ScheduledMachine or ScheduledCapacity to its row in the web UI.

:class:`MachineRow` describes the fields. The state and the problems come from :func:`health_of`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from functools import lru_cache, partial
from typing import Any, Final, Literal

import msgspec

from fivespot.api import ConditionType, names
from fivespot.contract.reclaim import Reclaim, deciding
from fivespot.controllers.scheduledmachine import server_named
from fivespot.forecast.lending import usual_shutdown
from fivespot.forecast.situation import Situation, read_situation
from fivespot.lending.bookings import MAX_RECLAIMS, first_booking, list_reclaims
from fivespot.lending.control_inputs import OwnControls, Switches
from fivespot.lending.controls import Want
from fivespot.lending.deadline import DeadlineTerms
from fivespot.lending.health import OUTRANK_SCHEDULE, Health, State, health_of
from fivespot.lending.kinds import Children, LendableKind
from fivespot.lending.owners import owners_of
from fivespot.lending.problems import Code, Problem
from fivespot.lending.server_view import ServerBinding, binding_from
from fivespot.lending.servers import Server
from fivespot.lending.status import Status, read_instant
from fivespot.runtime import Head, Key, Object
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects import share
from fivespot.views.plain_words import plain
from fivespot.views.shown_problems import server_to_check, with_changed_host_id
from fivespot.views.whereabouts import unreachable_since
from fivespot.views.wording import address_of

from .model import CapacityRow, MachineRow, RowProblem, RowReclaim, seconds, shortened, stamp, text
from .overdue import first_missed_deadline
from .past import past

_LABELS: Final[dict[str, str]] = {
    Want.KILLED: "Kill switch",
    Want.DISABLED: "Disabled",
    Want.CLUSTER_DELETING: "Cluster deleting",
    Want.TAKEN_BACK: "Taken back",
    Want.STOPPED_ON_HOST: "Stopped on the host",
}
"""Labels for the values of ``Want`` whose code does not read well."""
_REFERENCE_TIME: Final = datetime(2000, 1, 1, tzinfo=UTC)
_NO_GRACE_OR_DRAIN: Final = DeadlineTerms(handback=None, grace=timedelta(), drain=timedelta())


class _Spec(Switches, frozen=True, rename="camel"):
    schedule: Any = None
    cluster_name: Any = None
    graceful_shutdown_timeout: Any = None
    node_drain_timeout: Any = None
    handback: Any = None
    owners: Any = None


class _Body(msgspec.Struct):
    spec: _Spec = msgspec.field(default_factory=_Spec)
    status: dict[str, Any] = {}


_body: Final = msgspec.json.Decoder(_Body)


def lending_id(kind: LendableKind, key: Key) -> str:
    """Return the id of the row of a machine or capacity."""
    return f"{key.namespace}/{kind.label(key.name)}"


def read_lending(obj: Object, kind: LendableKind, now: datetime) -> tuple[MachineRow, Situation, ServerBinding | None]:
    """Return the row of a machine or capacity, the input of its forecast, and a machine's server binding.

    Never raises for malformed content.

    :param now: reclaims that are over by then are left out.
    """
    try:
        body = obj.decode_as(_body, truncate=True)
    except ProtocolError:
        body = _Body()
    head = obj.head
    spec = body.spec
    status = Status(body.status)
    health = health_of(status, head.generation)
    spec_fields = dict(zip(_Spec.__struct_encode_fields__, msgspec.structs.astuple(spec), strict=True))
    situation = read_situation(spec_fields, head.annotations, status, health, now, deleting=head.deleting)

    binding = None
    if kind.children is Children.MACHINE:
        binding = binding_from(head, server_named(obj), situation.own.switches, status)
        server = server_to_check(status, health, binding.server)
        make_row = _machine(spec, situation.terms, _reclaims(head.annotations, status, now), server)
        health = with_changed_host_id(health, status.unconfirmed, binding.server)
    else:
        make_row = _capacity(kind, status)
        # A capacity is resized as soon as the window ends, and has neither reclaims nor holds.
        own = OwnControls(switches=situation.own.switches)
        situation = Situation(terms=_NO_GRACE_OR_DRAIN, own=own, external=situation.external, running=health.lent)

    cause = _outranking_cause(head, status)
    pause = health.problem(Code.HELD)
    pause_or_unresolved = pause or (None if cause else health.problem(Code.NO_VERDICT))
    reference = spec.schedule if isinstance(spec.schedule, dict) else {}
    due_back = _due_back(situation, status, health, now)
    row = make_row(
        id=lending_id(kind, obj.key),
        namespace=head.namespace,
        name=head.name,
        cluster=share(text(spec.cluster_name)),
        schedule=share(f"{text(reference.get('kind'))}/{text(reference.get('name'))}"),
        set=head.labels.get(names.LABEL_SET, ""),
        past=past(status.raw.get("history")),
        message=shortened(plain(_message(kind, status, health, pause_or_unresolved))),
        disabled=not spec.enabled or "keptFor" in status.raw,
        cause=share(cause),
        pinned="Paused" if pause and not head.deleting else share(_LABELS.get(cause, cause)),
        paused=pause is not None,
        held=pause_or_unresolved is not None,
        held_since=stamp(pause_or_unresolved and pause_or_unresolved.since),
        held_until=stamp(_end_of_hold(situation)) if pause else None,
        overdue_since=stamp(first_missed_deadline(status, health)),
        due_back=stamp(due_back),
        guard_knows=health.guard_meets_deadline(due_back),
        shutdown_end=stamp(_shutdown_end(situation, status, health)),
        **_state_fields(head, status, health),
        **_problem_fields(health),
        **_handback_fields(status, cause),
        **_reclaim_fields(situation, status, now),
    )
    return row, situation, binding


def _outranking_cause(head: Head, status: Status) -> str:
    """Return what outranks the schedule, such as the kill switch or a reclaim; "" if the schedule decides."""
    if head.deleting:
        return Want.DELETED
    want = status.decided_by
    return want if want in OUTRANK_SCHEDULE else ""


def _message(kind: LendableKind, status: Status, health: Health, held: Problem | None) -> str:
    if health.problem(Code.FAILED):
        return status.message
    if held is not None:
        return held.message
    state_says_all = kind.children is Children.MACHINE and (health.state is State.UP or health.back)
    return "" if state_says_all else status.message


def _state_fields(head: Head, status: Status, health: Health) -> dict[str, Any]:
    fields = {
        "phase": share(text(status.phase)),
        "state": health.state.value,
        "wanted": health.wanted,
        "lent": health.lent,
        "back": health.back,
        "vacated": stamp(health.vacated),
        "silent_since": stamp(unreachable_since(status, health)),
        "not_joined": _has_not_joined(status, health),
        "ready": status.ready,
        "cleanup": stamp(status.next_cleanup),
        "verdict": health.awaited.verdict,
        "since": stamp(_since(status, health)),
        "entered": stamp(_state_entered_at(status, health)),
    }
    if (failure := health.problem(Code.FAILED)) is not None:
        fields.update(state="error", since=None, entered=stamp(failure.since))
    elif health.state is State.UNKNOWN and not health.problems:
        # No controller has reported on it yet.
        fields.update(phase="Unknown", since=seconds(head.creation_timestamp))
    return fields


def _has_not_joined(status: Status, health: Health) -> bool:
    if status.node or status.target:
        return False
    if health.state is State.DRAINING:
        return health.teardown_due is not None and health.vacated is None
    broke_off = (host := status.host) is not None and bool(host.unconfirmed_reason)
    return health.state is State.STARTING and not broke_off and any(map(health.problem, (Code.LATE, Code.FAILED)))


def _problem_fields(health: Health) -> dict[str, Any]:
    if not health.problems:
        return {}
    late = health.problem(Code.LATE)
    lateness = late or health.problem(Code.AT_RISK)
    obstacle = health.problem(Code.NOT_LAUNCHABLE)
    by_urgency = dict.fromkeys((*health.needing_attention, *health.problems))
    return {
        "problems": tuple(map(RowProblem.of, by_urgency)),
        "obstacle": shortened(obstacle.message) if obstacle else "",
        "late": text(late.reason) if late else "",
        "late_since": stamp(lateness and lateness.since),
        "lateness": shortened(lateness.message) if lateness else "",
    }


def _handback_fields(status: Status, cause: str) -> dict[str, Any]:
    # The deadline at the end of a window does not apply to a machine that is removed in the middle of it.
    if cause and status.in_schedule and not _deadline_is_booking(status):
        return {}
    return {
        "handback_close": stamp(status.handback_close),
        "handback_start": stamp(status.handback_start),
        "handback_deadline": stamp(status.handback_deadline),
    }


def _reclaim_fields(situation: Situation, status: Status, now: datetime) -> dict[str, Any]:
    reclaim = deciding(situation.own.reclaims, now) if status.decided_by == Want.RECLAIMED else None
    return {} if reclaim is None else {"reclaim": str(reclaim), "reclaim_end": _reclaim_end(reclaim)}


def _due_back(situation: Situation, status: Status, health: Health, now: datetime) -> datetime | None:
    """Return when the owner must have the server: the reported deadline, or the start of an earlier booking."""
    if health.vacated is not None:
        return None
    booking = first_booking(situation.own.reclaims, now) if situation.own.reclaims and status.has_objects else None
    if booking is None or booking.start is None or health.is_free_by(booking.start):
        return health.deadline.gone_by
    return min(booking.start, health.deadline.gone_by or booking.start)


def _shutdown_end(situation: Situation, status: Status, health: Health) -> datetime | None:
    """Return when the drain of a shutdown in progress times out."""
    drain_start = status.next_cleanup if health.state is State.GRACE else None
    if health.state is State.DRAINING and status.shutdown_requested is not None and not situation.running:
        # Status dates a shutdown from before its grace period. The Machine ceased to be ready when it was deleted.
        deleted = status.condition(ConditionType.MACHINE_READY).since
        drain_start = max(status.shutdown_requested, deleted or status.shutdown_requested)
    return None if drain_start is None else drain_start + situation.terms.drain


def _machine(
    spec: _Spec, terms: DeadlineTerms, reclaims: tuple[RowReclaim, ...], server: Server | None
) -> Callable[..., MachineRow]:
    """Return the row's constructor, with the fields filled in that only machines have."""
    return partial(
        MachineRow,
        grace=int(max(terms.grace, terms.shortest_grace).total_seconds()),
        drain=int(terms.drain.total_seconds()),
        handback=_shutdown_offsets(terms) if terms.handback is not None else (),
        reclaims=reclaims,
        booking_lead=int((_REFERENCE_TIME - terms.unwanted_for_booking(_REFERENCE_TIME)).total_seconds())
        if reclaims
        else 0,
        owners=owners_of({"owners": spec.owners}) or None,
        address=address_of(server),
    )


def _end_of_hold(situation: Situation) -> datetime | None:
    """Return the end of the machine's hold, unless the administrator's stop or Cluster API's pause applies too."""
    hold = situation.own.hold
    return None if hold is None or situation.external.stopped or situation.external.paused else hold.until


def _reclaims(annotations: Mapping[str, str], status: Status, now: datetime) -> tuple[RowReclaim, ...]:
    # MAX_RECLAIMS is checked only by the clients that add a reclaim, so an object can have more.
    own = list_reclaims(annotations, now)[: 4 * MAX_RECLAIMS]
    found = [RowReclaim(each.name, each.by, each.reason, stamp(each.start), stamp(each.until)) for each in own]
    if status.raw.get("bookedOn") and (start := seconds(status.raw.get("bookedFrom"))):
        found.append(RowReclaim(start=start, until=seconds(status.raw.get("bookedUntil"))))
    return tuple(found)


def _deadline_is_booking(status: Status) -> bool:
    return status.handback_deadline == read_instant(status.raw.get("bookedFrom"))


def _capacity(kind: LendableKind, status: Status) -> Callable[..., MachineRow]:
    target = text(f"{status.target.kind}/{status.target.name}") if status.target else ""
    return partial(CapacityRow, grace=0, drain=0, kind=kind.resource.kind, target=target)


def _reclaim_end(reclaim: Reclaim) -> int | Literal["opening"] | None:
    return "opening" if reclaim.until_opening else stamp(reclaim.until)


@lru_cache(maxsize=128)
def _shutdown_offsets(terms: DeadlineTerms) -> tuple[int, ...]:
    return tuple(
        int((at - _REFERENCE_TIME).total_seconds()) for at in usual_shutdown(terms, _REFERENCE_TIME) if at is not None
    )


def _since(status: Status, health: Health) -> datetime | None:
    """Return the beginning of the start or the drain that is under way."""
    if health.state is State.DRAINING:
        return status.shutdown_requested
    if health.state is not State.STARTING:
        return None
    changes = (status.condition(each).since for each in (ConditionType.SCHEDULED, ConditionType.MACHINE_READY))
    return max(filter(None, changes), default=None)


def _state_entered_at(status: Status, health: Health) -> datetime | None:
    if health.state is State.GRACE:
        return status.shutdown_requested
    return _since(status, health) or status.condition(ConditionType.MACHINE_READY).since
