"""Parses the ``status`` of a ScheduledMachine, which carries the controller's state between reconciliations.

Parsing is lenient: invalid fields count as absent. The status may come from an older version, from a person, or from
5-Spot, the project whose API this one implements.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any, Final, TypedDict

import msgspec

from fivespot.api import ConditionType, Phase, Reason
from fivespot.contract import HeldVerdict, Reference
from fivespot.contract.late import late_reason
from fivespot.contract.verdict_status import last_verdict
from fivespot.controllers.large_objects import with_status_only
from fivespot.lending.cluster_api import ChildRef
from fivespot.lending.controls import Cause, Want
from fivespot.lending.deadline import Remembered
from fivespot.lending.host import NO_EVIDENCE, Host
from fivespot.lending.host_status import read_host, read_unconfirmed
from fivespot.lending.status import RefusedRequest, read_instant, read_refusal
from fivespot.runtime import Condition, GroupKind, Head, Key, Object, find_condition
from fivespot.runtime.errors import ProtocolError
from fivespot.runtime.objects import group_of, replace

MISSED_REASONS: Final = (Reason.MISSED_ONCE, Reason.MISSED_TWICE, Reason.MISSED_REPEATEDLY)
"""The reasons of condition StartMissed after one, two, and three or more missed windows."""


class ReplacementCount(msgspec.Struct, frozen=True):
    """The replacements so far: their number, the time of the last, and the Machine for which it was counted."""

    count: int = 0
    last: datetime | None = None
    uid: str = ""


class LaunchCheck(msgspec.Struct, frozen=True):
    """The result of the dry runs of a machine's objects, and the hash of their inputs."""

    inputs: str
    condition: Condition
    refused: RefusedRequest | None = None


class StoredStatus(msgspec.Struct, frozen=True):
    """The ``status`` from the previous reconciliation: parsed fields, and the whole of it in ``raw``.

    After a status write that failed, most fields hold what was to be written. ``raw``, and the properties that read
    it, always say what the API server has.

    :param unwritten_want: the reason of condition Scheduled in a later status that could not be written.
    :param schedule: the schedule's last known ``status.active``, and which schedule that was.
    :param reference_changed: when ``spec.schedule`` was changed to a schedule that has never resolved.
    :param handback_close: the end of the schedule's window, from which the deadline for removing the Machine counts.
    :param handback_start: when the Machine is, or was, deleted to meet that deadline.
    :param missed_windows: how many windows in a row the machine has missed.
    :param host: what is known of the physical server, such as whether its Pods have stopped.
    """

    raw: Mapping[str, Any] = msgspec.field(default_factory=dict)
    phase: str = ""
    schedule: HeldVerdict | None = None
    reference_changed: datetime | None = None
    machine_uid: str = ""
    bootstrap: ChildRef | None = None
    infrastructure: ChildRef | None = None
    shutdown_requested: datetime | None = None
    replaced: ReplacementCount = msgspec.field(default_factory=ReplacementCount)
    history: object = None
    start_requested: datetime | None = None
    handback_close: datetime | None = None
    handback_start: datetime | None = None
    missed_windows: int = 0
    unwritten_want: str = ""
    host: Host = NO_EVIDENCE

    def remembered(self, schedule: Reference) -> Remembered:
        """Return the stored inputs for computing the deadline. ``schedule`` is the current ``spec.schedule``."""
        last_known = self.schedule or HeldVerdict()
        return Remembered(
            close=self.handback_close,
            drain_start=self.handback_start,
            want=self.last_want,
            same_schedule=last_known.reference == schedule,
            schedule_active=last_known.active,
        )

    def condition(self, type_: str) -> Condition | None:
        """Return a condition word for word, so that reporting it again changes nothing."""
        found = find_condition(self.raw.get("conditions"), type_)
        if found is None:
            return None
        return Condition(type_, found.get("status", "Unknown"), _text(found.get("reason")), _text(found.get("message")))

    def condition_since(self, type_: str) -> datetime | None:
        """Return the ``lastTransitionTime`` of a condition."""
        found = find_condition(self.raw.get("conditions"), type_) or {}
        return read_instant(found.get("lastTransitionTime"))

    @property
    def late_reason(self) -> str:
        """The reason of condition Late; "" unless it is true."""
        return late_reason(self.raw)

    @property
    def node_ready(self) -> bool | None:
        """None if the Machine could not be read, or nothing was reported yet."""
        ready = self.raw.get("ready")
        return ready if isinstance(ready, bool) else None

    @property
    def has_node(self) -> bool:
        return "nodeRef" in self.raw

    @property
    def last_node(self) -> str:
        """The Node of the present or last Machine; noted only with access to the workload cluster."""
        return _text(self.raw.get("lastNode"))

    @property
    def next_cleanup(self) -> datetime | None:
        return read_instant(self.raw.get("nextCleanup"))

    @property
    def handback_deadline(self) -> datetime | None:
        return read_instant(self.raw.get("handbackDeadline"))

    @property
    def booked_from(self) -> datetime | None:
        """The start of the first booking: a period for which the server is reserved and must not be lent."""
        return read_instant(self.raw["bookedFrom"]) if "bookedFrom" in self.raw else None

    @property
    def former_names(self) -> tuple[str, ...]:
        listed = self.raw.get("formerNames")
        return tuple(map(_text, listed)) if isinstance(listed, list) else ()

    @property
    def kept_for(self) -> str:
        """``status.keptFor``: the object that would lend the server if this terminating ScheduledMachine were gone."""
        return _text(self.raw.get("keptFor"))

    def is_copy(self, machine: Head) -> bool:
        """B16.4: whether a Machine came from a backup: it has no controller and is newer than the last one we created.

        Once it is adopted, ``status.restoredMachineUID`` identifies it.
        """
        if machine.uid == self.raw.get("restoredMachineUID"):
            return True
        if machine.controller is not None:
            return False
        last_made = read_instant(self.raw.get("lastScheduledTime"))
        created = read_instant(machine.creation_timestamp)
        return last_made is not None and created is not None and last_made < created

    @property
    def schedule_resolved(self) -> bool:
        return _mapping(self.raw.get("spotSchedule")).get("resolved") is True

    @property
    def names_schedule(self) -> bool:
        """Whether status says which schedule its verdict came from, which a status of 5-Spot does not."""
        return bool(_mapping(_mapping(self.raw.get("spotSchedule")).get("reference")))

    @property
    def launch_check(self) -> LaunchCheck | None:
        """The dry runs that condition Launchable reports, if it does."""
        inputs = _text(self.raw.get("launchCheckHash"))
        found = find_condition(self.raw.get("conditions"), ConditionType.LAUNCHABLE) if inputs else None
        if found is None or found.get("status") not in ("True", "False", "Unknown"):
            return None
        texts = _text(found.get("reason")), _text(found.get("message"))
        refused = read_refusal(self.raw) if found["status"] == "False" and self.phase != Phase.ERROR else None
        return LaunchCheck(inputs, Condition(ConditionType.LAUNCHABLE, found["status"], *texts), refused)

    @property
    def scheduled_reason(self) -> str:
        """The reason of condition Scheduled as last written."""
        return self.reason_of("Scheduled")

    @property
    def last_want(self) -> str:
        """Why the Machine should exist or not: the latest reason of condition Scheduled, even if its write failed."""
        return self.unwritten_want or self.reason_of("Scheduled")

    @property
    def problem_reason(self) -> str:
        """The reason of condition Stalled, or else Reconciling: why the desired state is not reached."""
        return self.reason_of("Stalled") or self.reason_of("Reconciling")

    def blocks_server(self, cause: Cause) -> bool:
        """B15.4: whether a cause of shutdown, such as the kill switch, applies to all ScheduledMachines of the server.

        It does not if the status already reports that cause, but without ``blocksServer``.
        """
        return cause.blocks_server and (self.raw.get("blocksServer") is True or self.scheduled_reason != cause.want)

    def reason_of(self, type_: str) -> str:
        """Return the reason of a condition as last written; "" if it is absent."""
        conditions = self.raw.get("conditions")
        for condition in conditions if isinstance(conditions, list) else ():
            if isinstance(condition, dict) and condition.get("type") == type_:
                return _text(condition.get("reason"))
        return ""


class _StatusOnly(TypedDict, total=False):
    status: Any


_status_decoder: msgspec.json.Decoder[Mapping[str, Any]] = msgspec.json.Decoder(_StatusOnly)


def stored_status_of(obj: Object) -> StoredStatus:
    """Read ``status`` of a ScheduledMachine, and decode nothing else of it."""
    return read_stored_status(with_status_only(obj).decode_as(_status_decoder, truncate=True))


def readable_statuses(objects: Iterable[Object]) -> Iterator[tuple[Key, StoredStatus]]:
    """Yield the status of each ScheduledMachine. One that cannot be decoded is left out, so that it stops no other."""
    for obj in objects:
        with suppress(ProtocolError):
            yield obj.key, stored_status_of(obj)


def read_stored_status(body: Mapping[str, Any]) -> StoredStatus:
    """Read ``status`` of a stored ScheduledMachine. Never raises for what it holds."""
    status = _mapping(body.get("status"))
    if not status:
        return StoredStatus()
    has_host = "host" in status or "unconfirmedHandbacks" in status
    stored = StoredStatus(
        raw=status,
        host=Host(read_host(status), read_unconfirmed(status)) if has_host else NO_EVIDENCE,
        phase=_text(status.get("phase")),
        schedule=last_verdict(status.get("spotSchedule")),
        reference_changed=read_instant(_mapping(status.get("spotSchedule")).get("referenceChangedTime")),
        machine_uid=_text(_mapping(status.get("machineRef")).get("uid")),
        bootstrap=_child(status.get("bootstrapRef")),
        infrastructure=_child(status.get("infrastructureRef")),
        shutdown_requested=read_instant(status.get("shutdownRequestedTime")),
        replaced=_read_replacements(status.get("replacements")),
        history=status.get("history"),
        start_requested=read_instant(status["startRequestedTime"]) if "startRequestedTime" in status else None,
        handback_close=read_instant(status["handbackClose"]) if "handbackClose" in status else None,
        handback_start=read_instant(status["handbackStart"]) if "handbackStart" in status else None,
        missed_windows=_read_missed_windows(status),
    )
    if stored.start_requested is None and _awaits_node(stored):
        return replace(stored, start_requested=_unready_since(stored))
    return stored


def read_stored_children(body: Mapping[str, Any]) -> StoredStatus:
    """Read only the children that ``status`` names; cheap enough for every event."""
    status = _mapping(body.get("status"))
    return StoredStatus(
        bootstrap=_child(status.get("bootstrapRef")), infrastructure=_child(status.get("infrastructureRef"))
    )


def _awaits_node(stored: StoredStatus) -> bool:
    if stored.host.taken_back:
        return False
    return stored.node_ready is False and bool(stored.machine_uid) and stored.scheduled_reason == Want.ACTIVE


def _unready_since(stored: StoredStatus) -> datetime | None:
    """Date a start by the conditions, for a status without ``startRequestedTime``."""
    changes = map(stored.condition_since, (ConditionType.SCHEDULED, ConditionType.MACHINE_READY))
    return max(filter(None, changes), default=None)


def _read_missed_windows(status: Mapping[str, Any]) -> int:
    """Read ``missedWindows``. A status without that field has the count in the reason of condition StartMissed."""
    in_a_row = status.get("missedWindows")
    if isinstance(in_a_row, int) and 0 < in_a_row < 1_000_000:
        return in_a_row
    condition = find_condition(status.get("conditions"), ConditionType.START_MISSED) or {}
    reason = condition.get("reason")
    return MISSED_REASONS.index(reason) + 1 if reason in MISSED_REASONS else 0


def _read_replacements(value: object) -> ReplacementCount:
    """Read the replacement count as a whole or not at all: without its time it could never be reset."""
    replaced = _mapping(value)
    count, last = replaced.get("count"), read_instant(replaced.get("lastTime"))
    if not isinstance(count, int) or not 0 < count < 1_000_000 or last is None:
        return ReplacementCount()
    return ReplacementCount(count, last, _text(replaced.get("uid")))


def _child(value: object) -> ChildRef | None:
    ref = _mapping(value)
    if not ref:
        return None
    group, kind, name = group_of(_text(ref.get("apiVersion"))), _text(ref.get("kind")), _text(ref.get("name"))
    if not group or not kind or not name:
        return None
    return ChildRef(GroupKind(group, kind), name, _text(ref.get("uid")))


def _mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _text(value: object) -> str:
    return value if isinstance(value, str) else ""
