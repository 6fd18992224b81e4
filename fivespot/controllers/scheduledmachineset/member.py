"""What a set needs to know of one of its ScheduledMachines, read once per change. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta
from enum import Enum
from typing import Any, Final, Literal

import msgspec

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.contract import clean
from fivespot.contract.history import read_history
from fivespot.contract.late import READY_TIMEOUT
from fivespot.contract.reclaim import Reclaim, read_emergency, read_reclaims
from fivespot.controllers.scheduledmachine import read_pause
from fivespot.lending.servers import Server, server_of
from fivespot.lending.status import read_instant
from fivespot.runtime.objects import UNDECODABLE, Head, Object
from fivespot.schedule.durations import whole_seconds

from .health import Health, health_of
from .hosts import digest, stops_of, without_stops

_MESSAGE_BYTES: Final = 400
_DOWN: Final = (Phase.DISABLED, Phase.TERMINATED, Phase.INACTIVE)


class Applied(msgspec.Struct, frozen=True, omit_defaults=True):
    """What the set last wrote to a member, kept in an annotation there.

    :param spec: the hash of the spec, without its stops.
    :param labels: keys; ``annotations`` too.
    :param stops: the fields by which the set, and nobody before it, stopped the machine.
    :param removed: the member is on its way out, because its ``host`` has left the list or its ``set`` is deleted.
    """

    revision: str = ""
    spec: str = ""
    labels: tuple[str, ...] = ()
    annotations: tuple[str, ...] = ()
    stops: tuple[str, ...] = ()
    removed: Literal["", "host", "set"] = ""

    def encode(self) -> str:
        return msgspec.json.encode(self).decode()


class Note(msgspec.Struct, frozen=True):
    """Why a host needs attention."""

    reason: str
    message: str


class Stage(Enum):
    """Where a member stands with respect to ``maxStarting``."""

    IDLE = "idle"
    """It would start as soon as its schedule opens."""
    DUE = "due"
    """It is wanted and has no Machine yet."""
    STARTING = "starting"
    """It has a Machine whose node is not ready, wanted or not."""
    FAILING = "failing"
    """Its Machine could not be created, for a reason of its own, and it would ask for a turn again at once."""
    ASIDE = "aside"
    """It needs no turn now: it is ready, stopped, paused, stalled, in Error, or kept from its server."""


class Member(msgspec.Struct, frozen=True, kw_only=True):
    """A ScheduledMachine of a set.

    :param gated: it may not start before it is given a turn.
    :param start_limit: the instant from which a start that goes on no longer counts against ``maxStarting``.
    :param failed_start: when its last Machine was created, if that one never became ready.
    :param blocked: why it cannot have its server, if another ScheduledMachine is the cause.
    :param settled: its status is current, and says that it is as wanted.
    :param down: its status is current, and says that nothing is left of its machine.
    :param outdated: its Machine was made from an earlier spec.
    """

    obj: Object
    applied: Applied
    spec_hash: str
    schedule: object
    cluster: str
    server: Server | None
    stops: frozenset[str]
    gated: bool
    stage: Stage
    start_limit: datetime | None
    failed_start: datetime | None
    blocked: Note | None
    wanted: bool
    ready: bool
    waiting: bool
    settled: bool
    health: Health
    down: bool
    late: bool
    outdated: bool
    launchable: bool
    trouble: Note | None

    @property
    def name(self) -> str:
        return self.obj.head.name

    @property
    def admission(self) -> str:
        """That of the set which last wrote it. A set that was moved or restored has another."""
        return self.obj.head.annotations.get(names.ANNOTATION_SET_ADMISSION, "")

    @property
    def edited(self) -> bool:
        """Whether somebody has changed its spec since the set wrote it; stops do not count."""
        return self.applied.spec not in ("", self.spec_hash)

    def claimed(self, now: datetime) -> bool:
        """Whether it blocks its server or will: by a reclaim of any kind, or a kill switch that is not the set's."""
        killed = "killSwitch" in self.stops and "killSwitch" not in self.applied.stops
        return killed or bool(self._reclaims(now))

    def held_until(self, now: datetime) -> datetime | None:
        """Return the end of its last hold, reclaim or booking; for one without an end, a day from now."""
        claims = (read_pause(self.obj.head.annotations), *self._reclaims(now))
        ends = [claim.until or now + timedelta(days=1) for claim in claims if claim is not None]
        return max((end for end in ends if end > now), default=None)

    def _reclaims(self, now: datetime) -> list[Reclaim]:
        found = (read_emergency(self.obj.head.annotations), *read_reclaims(self.obj.head.annotations))
        return [each for each in found if each is not None and not each.expired(now)]


def read_member(obj: Object, ready_timeout: timedelta = READY_TIMEOUT) -> Member:
    """Read a ScheduledMachine that the schema has accepted.

    :param ready_timeout: the default of ``spec.readyTimeout``.
    """
    body, head = obj.decode(truncate=True), obj.head
    spec, status = body.get("spec") or {}, body.get("status") or {}
    conditions = {entry.get("type"): entry for entry in status.get("conditions") or ()}

    def says(type_: str, value: str = "True") -> bool:
        return bool(conditions.get(type_, {}).get("status") == value)

    current = status.get("observedGeneration") == head.generation
    wanted, created = says(ConditionType.SCHEDULED), read_instant(status.get("lastScheduledTime"))
    patience = timedelta(seconds=whole_seconds(spec.get("readyTimeout") or "") or 0) or ready_timeout
    # Ready has the schedule's trouble for its reason while there is any.
    reason = conditions.get(ConditionType.RECONCILING, {}).get("reason")
    gated = names.ANNOTATION_AWAIT_TURN in head.annotations
    # B1.17: an unwanted machine reports an invalid spec only once nothing is left of it, in place of that phase.
    invalid = conditions.get(ConditionType.STALLED, {}).get("reason") == Reason.REFERENCES_INVALID
    at_rest = status.get("phase") in _DOWN or (invalid and not wanted)
    blocked, launchable = _blocked(conditions), not says(ConditionType.LAUNCHABLE, "False")
    doomed = not launchable and conditions[ConditionType.LAUNCHABLE].get("reason") != Reason.UNKNOWN_FIELDS
    stage = Stage.ASIDE if head.deleting or blocked else _stage(status, conditions, reason, gated=gated)
    return Member(
        obj=obj,
        applied=_applied(head),
        spec_hash=digest(without_stops(spec)),
        schedule=spec.get("schedule"),
        cluster=spec.get("clusterName", ""),
        server=server_of(spec),
        stops=stops_of(spec),
        gated=gated,
        stage=stage,
        start_limit=created + patience if created is not None else None,
        failed_start=created if stage in (Stage.IDLE, Stage.DUE) and _never_ready(status, created) else None,
        blocked=blocked,
        wanted=wanted,
        ready=wanted and status.get("ready") is True,
        waiting=reason == Reason.WAITING_FOR_TURN,
        settled=current and says(ConditionType.READY) and not head.deleting,
        health=health_of(status.get("phase"), conditions, current=current, doomed=doomed),
        down=current and at_rest and not status.get("machineRef"),
        late=says(ConditionType.LATE),
        outdated=says(ConditionType.UP_TO_DATE, "False"),
        launchable=launchable,
        trouble=_trouble(status, conditions),
    )


def stopped_by_set(head: Head) -> bool:
    """Whether a member was disabled or killed by its set."""
    return bool(_applied(head).stops)


def left_by_set(head: Head) -> bool:
    """Whether a member's set was deleted, and the member goes as soon as it is down and blocks no server."""
    return _applied(head).removed == "set"


def _never_ready(status: Mapping[str, Any], created: datetime | None) -> bool:
    """Whether the period in which the last Machine was created had no ready node."""
    if created is None or (history := read_history(status.get("history"))) is None:
        return False
    periods = [*history.past(), *filter(None, [history.current])]
    # By their ends, because the manager may note a period's beginning after it has created the Machine.
    since = [period for period in periods if (period.unwanted or created) >= created]
    return bool(since) and all(period.ready is None for period in since)


def _blocked(conditions: Mapping[str, Any]) -> Note | None:
    for type_ in (ConditionType.RECONCILING, ConditionType.READY, ConditionType.SCHEDULED):
        if (found := conditions.get(type_, {})).get("reason") in (Reason.WAITING_FOR_SERVER, Reason.SERVER_TAKEN_BACK):
            return Note(found["reason"], clean(found.get("message") or "", _MESSAGE_BYTES))
    return None


def _applied(head: Head) -> Applied:
    try:
        return msgspec.json.decode(head.annotations.get(names.ANNOTATION_SET_APPLIED, "{}"), type=Applied)
    except UNDECODABLE:
        return Applied()


def _stage(status: Mapping[str, Any], conditions: Mapping[str, Any], reason: str | None, *, gated: bool) -> Stage:
    scheduled = conditions.get(ConditionType.SCHEDULED)
    if scheduled is None:
        return Stage.IDLE
    blocked = (conditions.get(type_, {}).get("status") for type_ in (ConditionType.PAUSED, ConditionType.STALLED))
    if "True" in blocked or status.get("phase") == Phase.ERROR:
        return Stage.ASIDE
    kept = status.get("phase") == Phase.ACTIVE or reason in (Reason.GRACE_PERIOD_ACTIVE, Reason.DELETION_RATE_LIMITED)
    if status.get("machineRef") and kept and not status.get("ready"):
        return Stage.STARTING
    if scheduled.get("status") != "True":
        resolved = (status.get("spotSchedule") or {}).get("resolved")
        return Stage.IDLE if resolved and scheduled.get("reason") == Reason.SCHEDULE_INACTIVE else Stage.ASIDE
    if status.get("machineRef"):
        return Stage.ASIDE
    if reason in (Reason.MACHINE_CREATION_FAILED, Reason.ACTIVATION_RATE_LIMITED):
        return Stage.FAILING
    # Behind the gate it asks for a turn once nothing else holds it back. With a turn it may meet a limit that holds
    # for all hosts, which is consulted last; it keeps the turn then, or would ask for it again at once.
    due = reason == Reason.WAITING_FOR_TURN if gated else reason != Reason.WAITING_FOR_DELETION
    return Stage.DUE if due else Stage.ASIDE


def _trouble(status: Mapping[str, Any], conditions: Mapping[str, Any]) -> Note | None:
    bad = (
        (ConditionType.LATE, "True"),
        (ConditionType.STALLED, "True"),
        *([(ConditionType.READY, "False")] if status.get("phase") == Phase.ERROR else []),
        (ConditionType.LAUNCHABLE, "False"),
        (ConditionType.SPOT_SCHEDULE_RESOLVED, "False"),
        (ConditionType.CHILD_CLUSTER_REACHABLE, "False"),
        (ConditionType.RECLAIM_ARMED, "False"),
    )
    for type_, value in bad:
        if (found := conditions.get(type_, {})).get("status") == value:
            return Note(clean(found.get("reason") or type_, 64), clean(found.get("message") or "", _MESSAGE_BYTES))
    return None
