"""The state of schedules and machines as their objects report it. Pure.

Tenants and third-party providers write these objects, so every text is shortened and freed of control characters, and
a value of the wrong type counts as absent.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import islice
from typing import Final

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.contract import Resolved, read_provider
from fivespot.contract.reclaim import Reclaim, read_reclaim
from fivespot.controllers.scheduledmachine import Pause, read_pause
from fivespot.lending.kinds import ScheduleId
from fivespot.lending.status import read_instant, text_at, value_at
from fivespot.runtime import Key, Object, find_condition
from fivespot.runtime.objects import group_of, rfc3339
from fivespot.views.wording import verdict_word

PATIENCE: Final = timedelta(seconds=60)
"""The time that a working controller may take to report a change."""
_WARNINGS: Final = (
    "SpecWarnings",
    "FeedWarnings",
    "MemberWarnings",
    "CalendarEnding",
    "CalendarChanged",
    "CalendarProvisional",
)
"""Conditions that ask for attention while they are True."""
_MOST_REFERENCES: Final = 256
_DEEPEST_REFERENCE: Final = 8


def condition(status: object, type_: str) -> object:
    """Return a condition of a status, to be read with :func:`text_at`; None if there is none."""
    return find_condition(value_at(status, "conditions"), type_)


@dataclass(frozen=True, slots=True)
class ScheduleSummary:
    """A schedule of any kind, read by the contract.

    :param active: its verdict; None if it gives none, so that its machines hold the last one.
    :param reported: whether a controller has written a verdict or a Ready condition.
    :param outdated: whether the status is that of an earlier spec.
    :param sources: the schedules that its spec refers to.
    """

    id: ScheduleId
    active: bool | None
    reported: bool
    outdated: bool
    reason: str
    message: str
    since: datetime | None
    next: datetime | None
    warnings: str
    sources: tuple[ScheduleId, ...]

    @property
    def state(self) -> str:
        return "no verdict" if self.active is None else verdict_word(self.active, self.reason)

    def problem(self, now: datetime) -> str:
        """The reason why machines cannot rely on it, as the rest of a sentence; "" if they can."""
        if not self.reported:
            return "has no verdict: its controller does not run, or fails"
        if self.active is None:
            return f"gives no verdict ({self.reason or 'not Ready'})" + (f": {self.message}" if self.message else "")
        if self.next is not None and self.next < now - PATIENCE:
            return f"was to change at {rfc3339(self.next)} and has not: its controller does not run, or fails"
        return "was edited, and its controller has not reported on the new spec" if self.outdated else ""


def summarize_schedule(kind: str, obj: Object) -> ScheduleSummary:
    """Read a schedule."""
    head, body = obj.head, obj.decode(truncate=True)
    status = body.get("status")
    resolution = read_provider(obj.raw, name=head.name, generation=head.generation)
    display, warnings = resolution.display, [condition(status, type_) for type_ in _WARNINGS]
    sources = islice(_references(body.get("spec"), head.namespace, _DEEPEST_REFERENCE), _MOST_REFERENCES)
    return ScheduleSummary(
        id=ScheduleId(head.namespace, kind, head.name),
        active=resolution.active if isinstance(resolution, Resolved) else None,
        reported=isinstance(value_at(status, "active"), bool) or condition(status, "Ready") is not None,
        outdated=display.observed_generation is not None and display.observed_generation < head.generation,
        reason=display.reason,
        message=text_at(condition(status, "Ready"), "message"),
        since=read_instant(display.last_transition_time),
        next=read_instant(value_at(status, "nextTransitionTime")),
        warnings="; ".join(text_at(each, "message") for each in warnings if text_at(each, "status") == "True"),
        sources=tuple(dict.fromkeys(sources)),
    )


def _references(value: object, namespace: str, depth: int) -> Iterator[ScheduleId]:
    """Find references by their shape, ``{kind, name}``, which works for kinds that this program does not know."""
    kind, name = text_at(value, "kind"), text_at(value, "name")
    if kind and name:
        if group_of(text_at(value, "apiVersion") or names.PROVIDER_API_VERSION) == names.PROVIDER_GROUP:
            yield ScheduleId(text_at(value, "namespace") or namespace, kind, name)
    elif depth and isinstance(value, Mapping | list):
        for member in value.values() if isinstance(value, Mapping) else value:
            yield from _references(member, namespace, depth - 1)


@dataclass(frozen=True, slots=True)
class MachineSummary:
    """A ScheduledMachine, without its embedded specs.

    :param as_wanted: whether condition Ready is True.
    :param failed: whether it is in Error, is stalled, or its schedule gives no verdict.
    :param paused: whether the controller reports a pause, of whatever origin.
    :param pause: its own paused annotation, which may have expired.
    :param obstacle: why it is not launchable, if condition Launchable is False.
    :param reclaim: its reclaim annotation, which may have expired.
    :param taken_back: by whom, until when and why, while the controller reports that a reclaim decides.
    :param node: the name of its node, or of the one that it had when it was reclaimed.
    :param late: the reason of condition Late, if that is True.
    :param lateness: the message of that condition; without ``late`` it warns of a deadline that will be missed.
    :param drain_start: when the drain for its deadline begins.
    """

    key: Key
    uid: str
    schedule: ScheduleId
    phase: str
    reason: str
    message: str
    as_wanted: bool
    failed: bool
    kill_switch: bool
    paused: bool
    pause: Pause | None
    next_cleanup: datetime | None
    obstacle: str = ""
    reclaim: Reclaim | None = None
    taken_back: str = ""
    node: str = ""
    late: str = ""
    lateness: str = ""
    drain_start: datetime | None = None

    @property
    def headline(self) -> str:
        """What is late, else the message with any reclaim, or the obstacle where nothing else is amiss."""
        if self.lateness and not self.failed:
            return f"{'late' if self.late else 'will be late'}: {self.lateness}"
        if self.taken_back not in self.message:
            return f"{self.taken_back}; {self.message}"
        return f"not launchable: {self.obstacle}" if self.obstacle and self.as_wanted else self.message

    def reclaimed(self, now: datetime) -> Reclaim | None:
        """Return the reclaim that is in force."""
        return self.reclaim if self.reclaim is not None and self.reclaim.in_force(now) else None


def summarize_machine(obj: Object) -> MachineSummary:
    """Read a ScheduledMachine."""
    body = obj.decode(truncate=True)
    status, schedule = body.get("status"), value_at(body, "spec", "schedule")

    def state_of(type_: str) -> str:
        return text_at(condition(status, type_), "status")

    phase = text_at(status, "phase")
    launch, late = condition(status, ConditionType.LAUNCHABLE), condition(status, ConditionType.LATE)
    reclaim = read_reclaim(obj.head.annotations)
    wanted = text_at(condition(status, ConditionType.SCHEDULED), "reason")
    unresolved = state_of(ConditionType.SPOT_SCHEDULE_RESOLVED) in ("False", "Unknown")
    return MachineSummary(
        key=obj.key,
        uid=obj.head.uid,
        schedule=ScheduleId(obj.head.namespace, text_at(schedule, "kind"), text_at(schedule, "name")),
        phase=phase,
        reason=text_at(condition(status, ConditionType.READY), "reason"),
        message=text_at(status, "message"),
        as_wanted=state_of(ConditionType.READY) == "True",
        failed=phase == Phase.ERROR or state_of(ConditionType.STALLED) == "True" or unresolved,
        kill_switch=value_at(body, "spec", "killSwitch") is True,
        paused=state_of(ConditionType.PAUSED) == "True",
        pause=read_pause(obj.head.annotations),
        next_cleanup=read_instant(value_at(status, "nextCleanup")),
        obstacle=text_at(launch, "message") if text_at(launch, "status") == "False" else "",
        reclaim=reclaim,
        taken_back=str(reclaim) if reclaim is not None and wanted == Reason.RECLAIMED else "",
        node=text_at(status, "nodeRef", "name") or (reclaim.node if reclaim is not None else ""),
        late=text_at(late, "reason") if text_at(late, "status") == "True" else "",
        lateness=text_at(late, "message"),
        drain_start=read_instant(value_at(status, "handbackStart")),
    )


@dataclass(frozen=True, slots=True)
class ClusterMachineSummary:
    """A Machine of Cluster API, and its Node as Cluster API reports it: the Node itself is in the workload cluster.

    :param owner: the uid of its controller; "" if it has none.
    :param node_state: ``ready``, ``not ready`` or ``unknown``; "" without a Node.
    """

    owner: str
    phase: str
    node: str
    node_state: str


def summarize_cluster_machine(obj: Object) -> ClusterMachineSummary:
    """Read a Machine at v1beta1 or v1beta2."""
    status, owner = obj.decode(truncate=True).get("status"), obj.head.controller
    node = text_at(status, "nodeRef", "name")
    health = text_at(condition(status, "NodeReady") or condition(status, "NodeHealthy"), "status")
    return ClusterMachineSummary(
        owner=owner.uid if owner is not None else "",
        phase="Deleting" if obj.head.deleting else text_at(status, "phase") or "Pending",
        node=node,
        node_state={"True": "ready", "False": "not ready"}.get(health, "unknown") if node else "",
    )
