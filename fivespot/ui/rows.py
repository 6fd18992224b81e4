"""The rows that the page receives, and how they are read from objects. Pure.

Only the fields that are named here leave the process; embedded specs are not even decoded. Texts are truncated and
cleaned, and instants are seconds since the epoch.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any, Final, Literal, TypeAlias

import msgspec

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.contract import Resolved, clean, cut_provider, read_provider
from fivespot.contract.late import late_reason
from fivespot.contract.reclaim import Reclaim, read_reclaim
from fivespot.controllers.scheduledmachine import read_duration, read_handback, read_shortest_grace
from fivespot.forecast.lending import ShutdownTerms
from fivespot.lending.status import read_instant
from fivespot.providers.sdk.overrides import OVERRIDDEN
from fivespot.runtime import Key, Object, Projection, find_condition
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects import share

from .past import NO_PAST, past

State: TypeAlias = Literal[
    "unknown", "down", "starting", "up", "grace", "draining", "error",
    "active", "inactive", "forced-on", "forced-off", "unresolved",
]  # fmt: skip
"""The states of machines, then those of schedules."""

_PHASES: Final = tuple(Phase)
_PINNED: Final[Mapping[str, str]] = {
    Reason.KILL_SWITCH_ACTIVATED: "Kill switch",
    Reason.SCHEDULE_DISABLED: "Disabled",
    Reason.CLUSTER_DELETING: "Cluster deleting",
    Reason.RECLAIMED: "Reclaimed",
    Reason.SERVER_TAKEN_BACK: "Taken back",
}
_ANY_CLOSE: Final = datetime(2000, 1, 1, tzinfo=UTC)


class _Row(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    id: str


class Removed(_Row, frozen=True, tag="removed"):
    """Stands in for a row whose object was deleted."""


class MachineRow(_Row, frozen=True, tag="machine"):
    """A ScheduledMachine, by its status.

    :param schedule: ``KIND/NAME``.
    :param since: the beginning of a start or a shutdown; without a status, the creation of the object.
    :param grace: ``gracefulShutdownTimeout``, or the manager's shortest grace if that is longer, in seconds.
    :param drain: ``nodeDrainTimeout`` in seconds.
    :param cleanup: the end of the grace period that is under way.
    :param held: it stays as it is, because it is paused or its schedule gives no verdict.
    :param pinned: the reason why it does not follow its schedule.
    :param obstacle: why it is not launchable.
    :param verdict: that of its schedule, as the controller last saw it.
    :param late: the reason of condition Late, if that is True.
    :param lateness: the message of that condition; without ``late`` it warns of a deadline that will be missed.
    :param handback: with a deadline, the seconds from an announced close to the instants of a
        :class:`~fivespot.forecast.lending.Shutdown`.
    :param handback_close: the close for which status has ``handback_start`` and ``handback_deadline``.
    :param reclaim: by whom, until when and why it is reclaimed; ``reclaim_end`` is None if that has no end.
    :param set: the ScheduledMachineSet that it is a member of.
    :param entered: the beginning of ``state``, for where ``past`` does not have it.
    :param seen: what no status keeps, as far as this process saw it; the feed sets it.
    """

    namespace: str
    name: str
    cluster: str
    schedule: str
    phase: str
    state: State
    grace: int
    drain: int
    since: int | None = None
    cleanup: int | None = None
    ready: bool = False
    held: bool = False
    pinned: str = ""
    obstacle: str = ""
    message: str = ""
    verdict: bool | None = None
    late: str = ""
    late_since: int | None = None
    lateness: str = ""
    handback: tuple[int, ...] = ()
    handback_close: int | None = None
    handback_start: int | None = None
    handback_deadline: int | None = None
    reclaim: str = ""
    reclaim_end: int | Literal["opening"] | None = None
    set: str = ""
    entered: int | None = None
    held_since: int | None = None
    past: msgspec.Raw = NO_PAST
    seen: tuple[tuple[int, str], ...] = ()

    @property
    def unusual(self) -> str:
        return "error" if self.state == "error" else "late" if self.late else "held" if self.held else ""


class ScheduleRow(_Row, frozen=True, tag="schedule"):
    """A schedule of any kind, by the status fields of the provider contract."""

    namespace: str
    kind: str
    name: str
    state: State
    reason: str
    message: str
    since: int | None = None
    next: int | None = None
    seen: tuple[tuple[int, str], ...] = ()

    @property
    def unusual(self) -> str:
        return "" if self.state in ("active", "inactive") else self.state


class Mark(msgspec.Struct, frozen=True, gc=False):
    """A named time of a schedule."""

    start: int
    end: int
    kind: Literal["day", "override", "horizon"]
    label: str


class RowOutlook(_Row, frozen=True, tag="outlook"):
    """The forecast of a schedule.

    :param end: the instant up to which it is known; 0 if there is no forecast.
    :param beyond: the reason why no more is known.
    :param margins: the parts of ``windows`` that are lead or lag time.
    :param overrides: the times in which an override decides, with its verdict.
    """

    end: int
    beyond: str
    windows: Sequence[tuple[int, int]]
    margins: Sequence[tuple[int, int]] = ()
    overrides: Sequence[tuple[int, int, bool]] = ()
    marks: Sequence[Mark] = ()
    zone: str = ""


Row: TypeAlias = MachineRow | ScheduleRow | RowOutlook | Removed


class _Spec(msgspec.Struct, rename="camel"):
    schedule: Any = None
    cluster_name: Any = None
    graceful_shutdown_timeout: Any = None
    node_drain_timeout: Any = None
    handback: Any = None


class _Machine(msgspec.Struct):
    spec: _Spec = msgspec.field(default_factory=_Spec)
    status: dict[str, Any] = {}


class _Announcement(msgspec.Struct, rename="camel"):
    next_transition_time: Any = None
    observed_generation: Any = None
    overrides: msgspec.Raw = msgspec.Raw()


class _Schedule(msgspec.Struct):
    spec: msgspec.Raw = msgspec.Raw()
    status: _Announcement = msgspec.field(default_factory=_Announcement)


_machine: Final = msgspec.json.Decoder(_Machine)
_schedule: Final = msgspec.json.Decoder(_Schedule)


def machine_row(obj: Object) -> MachineRow:
    """Read a ScheduledMachine. Never raises for what the object holds."""
    try:
        body = obj.decode_as(_machine, truncate=True)
    except ProtocolError:
        body = _Machine()
    head, spec, status = obj.head, body.spec, body.status
    reference = spec.schedule if isinstance(spec.schedule, dict) else {}
    state, since = _machine_state(status)
    paused = _condition(status, ConditionType.PAUSED)
    wanted = text(_condition(status, ConditionType.SCHEDULED).get("reason"))
    if head.deleting:
        pinned = "Deleting"
    elif paused.get("status") == "True":
        pinned = "Paused"
    else:
        pinned = _PINNED.get(wanted, "")
    resolved = _condition(status, ConditionType.SPOT_SCHEDULE_RESOLVED)
    held = pinned == "Paused" or (not pinned and resolved.get("status", "True") != "True")
    message = (status if state == "error" or not held else paused if pinned else resolved).get("message")
    launch, late = _condition(status, ConditionType.LAUNCHABLE), _condition(status, ConditionType.LATE)
    reclaim = read_reclaim(head.annotations) if wanted == Reason.RECLAIMED else None
    terms = ShutdownTerms(
        read_duration(spec.graceful_shutdown_timeout),
        read_duration(spec.node_drain_timeout),
        read_shortest_grace(status),
        read_handback({"handback": spec.handback}),
    )
    verdict = status.get("inSchedule")
    # A machine that is taken away in the middle of a window does not go for that window's close.
    times = {} if wanted in _PINNED and verdict is True else status
    return MachineRow(
        id=str(obj.key),
        namespace=head.namespace,
        name=head.name,
        cluster=share(text(spec.cluster_name)),
        schedule=share(f"{text(reference.get('kind'))}/{text(reference.get('name'))}"),
        phase="Unknown" if state == "unknown" else share(status["phase"]),
        state=state,
        grace=int(max(terms.grace, terms.shortest_grace).total_seconds()),
        drain=int(terms.drain.total_seconds()),
        since=seconds(head.creation_timestamp) if state == "unknown" else since,
        cleanup=seconds(status.get("nextCleanup")),
        ready=status.get("ready") is True,
        held=held,
        pinned=pinned,
        obstacle=_cause(launch.get("message")) if launch.get("status") == "False" else "",
        message=_cause(message) if held or state not in ("up", "down") else "",
        verdict=verdict if isinstance(verdict, bool) else None,
        late=text(late_reason(status)),
        late_since=seconds(late.get("lastTransitionTime")),
        lateness=_cause(late.get("message")),
        handback=_offsets(terms) if terms.handback is not None else (),
        handback_close=seconds(times.get("handbackClose")),
        handback_start=seconds(times.get("handbackStart")),
        handback_deadline=seconds(times.get("handbackDeadline")),
        reclaim=str(reclaim or ""),
        reclaim_end=_reclaim_end(reclaim) if reclaim is not None else None,
        set=head.labels.get(names.LABEL_SET, ""),
        entered=since or _entered(status, state),
        held_since=seconds((paused if pinned else resolved).get("lastTransitionTime")) if held else None,
        past=past(status.get("history")),
    )


def _reclaim_end(reclaim: Reclaim) -> int | Literal["opening"] | None:
    if reclaim.until_opening:
        return "opening"
    return int(reclaim.until.timestamp()) if reclaim.until is not None else None


@lru_cache(maxsize=128)
def _offsets(terms: ShutdownTerms) -> tuple[int, ...]:
    return tuple(int((at - _ANY_CLOSE).total_seconds()) for at in terms.shutdown(_ANY_CLOSE) if at is not None)


def _machine_state(status: Mapping[str, Any]) -> tuple[State, int | None]:
    phase = status.get("phase")
    if phase not in _PHASES:
        return "unknown", None
    if phase == Phase.ERROR or _condition(status, ConditionType.STALLED).get("status") == "True":
        return "error", None
    scheduled, machine = _condition(status, ConditionType.SCHEDULED), _condition(status, ConditionType.MACHINE_READY)
    if phase == Phase.SHUTTING_DOWN and status.get("nextCleanup"):
        return "grace", None
    if _condition(status, ConditionType.PAUSED).get("status") == "True":
        # The phase says where the machine is to go, but nothing drains or starts it meanwhile.
        if status.get("ready") is True:
            return "up", None
        if not status.get("machineRef"):
            return "down", None
    if phase in (Phase.SHUTTING_DOWN, Phase.EMERGENCY_REMOVE):
        return "draining", seconds(status.get("shutdownRequestedTime"))
    if status.get("ready") is True:
        return "up", None
    if scheduled.get("status") != "True":
        return "down", None
    since = max(seconds(each.get("lastTransitionTime")) or 0 for each in (scheduled, machine))
    return "starting", since or None


def _entered(status: Mapping[str, Any], state: State) -> int | None:
    if state == "grace":
        return seconds(status.get("shutdownRequestedTime"))
    types = (ConditionType.STALLED, ConditionType.READY) if state == "error" else (ConditionType.MACHINE_READY,)
    return next(filter(None, (seconds(_condition(status, each).get("lastTransitionTime")) for each in types)), None)


def schedule_id(kind: str, key: Key) -> str:
    """Return the id of a schedule's row."""
    return f"{key.namespace}/{kind}/{key.name}"


def schedule_row(kind: str, obj: Object) -> ScheduleRow:
    """Read a schedule as the machine controller does. Never raises for what the object holds."""
    head = obj.head
    found = read_provider(obj.raw, name=head.name, generation=head.generation)
    display = found.display
    state: State
    if not isinstance(found, Resolved):
        state, message = "unresolved", text(found.message)
    elif display.reason == OVERRIDDEN:
        state, message = "forced-on" if found.active else "forced-off", display.message
    else:
        state, message = "active" if found.active else "inactive", display.message
    return ScheduleRow(
        id=schedule_id(kind, obj.key),
        namespace=head.namespace,
        kind=kind,
        name=head.name,
        state=state,
        reason=display.reason,
        message=message,
        since=seconds(display.last_transition_time),
        next=seconds(_read_schedule(obj.raw).status.next_transition_time),
    )


def forecast_inputs(row: ScheduleRow, obj: Object) -> object:
    """Return a value that changes when a schedule's forecast may, and not with each of its transitions."""
    body = _read_schedule(obj.raw)
    # By content: after etcd is restored from a backup, a generation can come again with another spec.
    content = hash((bytes(body.spec), bytes(body.status.overrides)))
    return obj.head.uid, content, body.status.observed_generation, row.state == "unresolved"


def _read_schedule(raw: bytes | msgspec.Raw) -> _Schedule:
    try:
        return _schedule.decode(raw)
    except (msgspec.DecodeError, ValueError, RecursionError):
        return _Schedule()


def _keep_status(raw: bytes | msgspec.Raw) -> bytes:
    kept = msgspec.json.decode(cut_provider(raw))
    kept["status"]["nextTransitionTime"] = text(_read_schedule(raw).status.next_transition_time)
    return msgspec.json.encode(kept)


STATUS_ONLY: Final = Projection("schedule status", _keep_status, frozenset())
"""For the kinds of other providers, whose specs may be large or hold credentials."""


def text(value: object) -> str:
    """Return one printable line of at most 320 bytes; "" for anything but a string."""
    return clean(value, 320) if isinstance(value, str) else ""


def _cause(message: object) -> str:
    """Return a message as one line; a long one loses its middle, because the cause comes last."""
    line = clean(message, 4096) if isinstance(message, str) else ""
    return line if len(line) <= 320 else f"{line[:120]} … {line[-197:]}"


def seconds(value: object) -> int | None:
    """Convert an RFC 3339 instant to seconds since the epoch; None for anything else."""
    instant = read_instant(value)
    return int(instant.timestamp()) if instant is not None else None


def _condition(status: Mapping[str, Any], type_: str) -> Mapping[str, Any]:
    return find_condition(status.get("conditions"), type_) or {}
