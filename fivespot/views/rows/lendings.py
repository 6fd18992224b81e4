"""The row of a machine or a capacity. Its state and its problems are those of :func:`health_of`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from functools import lru_cache, partial
from hashlib import blake2b
from typing import Any, Final, Literal

import msgspec

from fivespot.api import ConditionType, names
from fivespot.contract.reclaim import Reclaim, reclaim_in_force
from fivespot.controllers.scheduledmachine import read_duration, read_handback, read_shortest_grace, server_named
from fivespot.forecast.lending import ShutdownTerms
from fivespot.lending.bookings import MAX_RECLAIMS, list_reclaims
from fivespot.lending.controls import Want
from fivespot.lending.deadline import booking_terms
from fivespot.lending.health import OUTRANK_SCHEDULE, Code, Health, State, health_of
from fivespot.lending.kinds import MACHINES, Children, LendableKind
from fivespot.lending.owners import owners_of
from fivespot.lending.pause import read_pause
from fivespot.lending.servers import Server
from fivespot.lending.status import Status, read_instant
from fivespot.runtime import Key, Object
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects import share

from .model import CapacityRow, MachineRow, RowProblem, RowReclaim, seconds, stamp, text
from .past import past

_LABELS: Final[dict[str, str]] = {
    Want.KILLED: "Kill switch",
    Want.DISABLED: "Disabled",
    Want.CLUSTER_DELETING: "Cluster deleting",
    Want.TAKEN_BACK: "Taken back",
}
"""For the causes whose code does not read well."""
_ANY_CLOSE: Final = datetime(2000, 1, 1, tzinfo=UTC)


class _Spec(msgspec.Struct, rename="camel"):
    schedule: Any = None
    cluster_name: Any = None
    enabled: Any = None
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


def lending_row(obj: Object, kind: LendableKind = MACHINES, now: datetime = _ANY_CLOSE) -> MachineRow:
    """Read an object of a kind that has no members. Never raises for what the object holds.

    :param now: reclaims that are over by then are left out.
    """
    try:
        body = obj.decode_as(_body, truncate=True)
    except ProtocolError:
        body = _Body()
    head, spec, status = obj.head, body.spec, Status(body.status)
    health = health_of(status, head.generation)
    failed, late, paused = health.problem(Code.FAILED), health.problem(Code.LATE), health.problem(Code.HELD)
    lateness, obstacle = late or health.problem(Code.AT_RISK), health.problem(Code.NOT_LAUNCHABLE)
    cause = Want.DELETED if head.deleting else status.decided_by if status.decided_by in OUTRANK_SCHEDULE else ""
    held = paused or (None if cause else health.problem(Code.NO_VERDICT))
    state: Any = "error" if failed else health.state.value
    reported = health.state is not State.UNKNOWN or bool(health.problems)
    since = read_instant(head.creation_timestamp) if not reported else None if failed else _since(status, health)
    reclaim = reclaim_in_force(head.annotations, now) if status.decided_by == Want.RECLAIMED else None
    # A machine that is taken away in the middle of a window does not go for that window's close.
    times = Status(None) if cause and status.in_schedule and not _goes_for_booking(status) else status
    reference = spec.schedule if isinstance(spec.schedule, dict) else {}
    row = (
        _machine(spec, status, _reclaims(head.annotations, status, now), server_named(obj))
        if kind.children is Children.MACHINE
        else _capacity(kind, status)
    )
    quiet = state in (State.UP, State.DOWN) and kind.children is Children.MACHINE
    return row(
        id=lending_id(kind, obj.key),
        namespace=head.namespace,
        name=head.name,
        cluster=share(text(spec.cluster_name)),
        schedule=share(f"{text(reference.get('kind'))}/{text(reference.get('name'))}"),
        phase=share(text(status.phase)) if reported else "Unknown",
        state=state,
        problems=tuple(
            RowProblem(each.code, each.severity.name.lower(), _shortened(each.message)) for each in health.problems
        ),
        wanted=health.wanted,
        lent=health.lent,
        back=health.back,
        since=stamp(since),
        cleanup=stamp(status.next_cleanup),
        ready=status.ready,
        held=held is not None,
        paused=paused is not None,
        disabled=spec.enabled is False,
        cause=share(cause),
        pinned="Paused" if paused and not head.deleting else share(_LABELS.get(cause, cause)),
        obstacle=_shortened(obstacle.message) if obstacle else "",
        message=_shortened(held.message if held and not failed else "" if quiet else status.message),
        verdict=health.awaited.verdict,
        late=text(late.reason) if late else "",
        late_since=stamp(lateness and lateness.since),
        lateness=_shortened(lateness.message) if lateness else "",
        handback_close=stamp(times.handback_close),
        handback_start=stamp(times.handback_start),
        handback_deadline=stamp(times.handback_deadline),
        reclaim=str(reclaim or ""),
        reclaim_end=_reclaim_end(reclaim) if reclaim is not None else None,
        set=head.labels.get(names.LABEL_SET, ""),
        entered=stamp(failed.since if failed else _entered(status, health)),
        held_since=stamp(held and held.since),
        held_until=stamp(_end_of_hold(head.annotations, paused.message)) if paused else None,
        past=past(status.raw.get("history")),
    )


def _machine(
    spec: _Spec, status: Status, reclaims: tuple[RowReclaim, ...], server: Server | None
) -> Callable[..., MachineRow]:
    terms = ShutdownTerms(
        read_duration(spec.graceful_shutdown_timeout),
        read_duration(spec.node_drain_timeout),
        read_shortest_grace(status.raw),
        read_handback({"handback": spec.handback}),
    )
    return partial(
        MachineRow,
        grace=int(max(terms.grace, terms.shortest_grace).total_seconds()),
        drain=int(terms.drain.total_seconds()),
        handback=_offsets(terms) if terms.handback is not None else (),
        reclaims=reclaims,
        booking_lead=-_offsets(replace(terms, handback=booking_terms(terms.handback)))[0] if reclaims else 0,
        owners=owners_of({"owners": spec.owners}) or None,
        server_keys=_digests(server.keys) if server else (),
        server_searches=_digests(server.searches) if server else (),
    )


def _end_of_hold(annotations: Mapping[str, str], reported: str) -> datetime | None:
    # A hold and the Cluster's pause have one reason. The message describes the hold only if nothing outranks it.
    hold = read_pause(annotations)
    return hold.until if hold is not None and str(hold) == reported else None


def _digests(values: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(share(blake2b(each.encode(), digest_size=6).hexdigest()) for each in values)


def _reclaims(annotations: Mapping[str, str], status: Status, now: datetime) -> tuple[RowReclaim, ...]:
    # The limit is checked by those who add one, so an object can hold more.
    own = list_reclaims(annotations, now)[: 4 * MAX_RECLAIMS]
    found = [RowReclaim(each.name, each.by, each.reason, stamp(each.start), stamp(each.until)) for each in own]
    if status.raw.get("bookedOn") and (start := seconds(status.raw.get("bookedFrom"))):
        found.append(RowReclaim(start=start, until=seconds(status.raw.get("bookedUntil"))))
    return tuple(found)


def _goes_for_booking(status: Status) -> bool:
    return status.handback_deadline == read_instant(status.raw.get("bookedFrom"))


def _capacity(kind: LendableKind, status: Status) -> Callable[..., MachineRow]:
    target = text(f"{status.target.kind}/{status.target.name}") if status.target else ""
    return partial(CapacityRow, grace=0, drain=0, kind=kind.resource.kind, target=target)


def _reclaim_end(reclaim: Reclaim) -> int | Literal["opening"] | None:
    return "opening" if reclaim.until_opening else stamp(reclaim.until)


@lru_cache(maxsize=128)
def _offsets(terms: ShutdownTerms) -> tuple[int, ...]:
    return tuple(int((at - _ANY_CLOSE).total_seconds()) for at in terms.shutdown(_ANY_CLOSE) if at is not None)


def _since(status: Status, health: Health) -> datetime | None:
    """Return the beginning of the start or the drain that is under way."""
    if health.state is State.DRAINING:
        return status.shutdown_requested
    if health.state is not State.STARTING:
        return None
    changes = (status.condition(each).since for each in (ConditionType.SCHEDULED, ConditionType.MACHINE_READY))
    return max(filter(None, changes), default=None)


def _entered(status: Status, health: Health) -> datetime | None:
    if health.state is State.GRACE:
        return status.shutdown_requested
    return _since(status, health) or status.condition(ConditionType.MACHINE_READY).since


def _shortened(message: str) -> str:
    """Return a message as one line; a long one loses its middle, because the cause comes last."""
    return message if len(message) <= 320 else f"{message[:120]} … {message[-197:]}"
