"""Turns a plan and the results of its steps into status. Pure."""

from __future__ import annotations

from typing import Any, Final

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.contract import (
    PROVIDER_UNREADABLE,
    Resolved,
    Unreadable,
    Unresolved,
)
from fivespot.contract.verdict_status import resolved_condition, shown_verdict
from fivespot.lending.cluster_api import Known, MachineView
from fivespot.lending.controls import CAUSES, Want
from fivespot.lending.health import WORKLOAD_CONDITIONS
from fivespot.lending.pause import Pause
from fivespot.lending.servers import read_server
from fivespot.runtime import Condition, find_condition, set_conditions
from fivespot.runtime.objects import ConditionStatus, replace, rfc3339

from ..decide.down import in_words, reference_changed
from ..decide.late import Timeliness, timeliness
from ..decide.launchable import launchable, shown_check
from ..decide.plan import Plan
from ..observe.snapshot import Child, Snapshot
from .calendar_end import calendar_warning
from .history import with_history

MESSAGE_LIMIT: Final = 1024


def build_status(snapshot: Snapshot, plan: Plan, times: Timeliness | None = None) -> dict[str, Any]:
    """Return the whole ``status`` that is true once the plan is carried out.

    :param times: the timeliness of the plan, for a caller that has it already.
    """
    times = times or timeliness(snapshot, plan)
    machine, unreadable = plan.machine, _machine_unreadable(snapshot, plan)
    check = shown_check(snapshot, plan)
    status: dict[str, Any] = {
        "phase": plan.phase.value,
        "message": _message(plan, unreadable),
        "observedGeneration": snapshot.head.generation,
        "inSchedule": plan.verdict.active,
        "ready": None if unreadable else machine is not None and machine.ready,
        "lastScheduledTime": snapshot.stored.raw.get("lastScheduledTime"),
        "shortestGraceSeconds": int(snapshot.shortest_grace.total_seconds()) or None,
        "spotSchedule": _spot_schedule(snapshot, plan),
        "launchCheckHash": check.inputs if check is not None else None,
        "kataHash": snapshot.stored.raw.get("kataHash") if snapshot.spec.access else None,
        "kubeconfig": snapshot.stored.raw.get("kubeconfig") if snapshot.spec.access else None,
    }
    if status["kubeconfig"] is not None:
        # F8: noted in a write that is sent anyway.
        status["lastNode"] = (machine is not None and machine.node) or snapshot.stored.raw.get("lastNode")
    if snapshot.stored.blocks_server(CAUSES[plan.want]):
        status |= {"blocksServer": True, "stoppedOn": _stopped_on(snapshot)}
    if (booking := snapshot.booking) is not None:
        status |= booking.to_status()
    if refused := plan.refused if plan.phase is Phase.ERROR else check and check.refused:
        status["refusal"] = refused._asdict()
    if plan.want is Want.TAKEN_BACK and snapshot.others.taken_back is not None:
        status["takenBackBy"] = snapshot.others.taken_back.by or None
    if plan.stopped:
        status["stopLease"] = snapshot.stop_lease or None
    if machine is not None:
        status["machineRef"] = {
            "apiVersion": machine.api_version,
            "kind": "Machine",
            "name": machine.head.name,
            "namespace": machine.head.namespace,
            "uid": machine.head.uid,
        }
        status["lastScheduledTime"] = machine.head.creation_timestamp or status["lastScheduledTime"]
        status["providerID"] = machine.provider_id or None
        if machine.node:
            status["nodeRef"] = {"apiVersion": "v1", "kind": "Node", "name": machine.node}
            if machine.node_uid:
                status["nodeRef"]["uid"] = machine.node_uid
    elif plan.undecided or (snapshot.world.machine_known is Known.UNKNOWN and not plan.nothing_left):
        status["machineRef"] = snapshot.stored.raw.get("machineRef")
        if unreadable:
            status |= {field: snapshot.stored.raw.get(field) for field in ("providerID", "nodeRef")}
    # B5.2: Cluster API deletes the other two while the Machine goes; reporting each would cost two more writes.
    # B1.6: until the Machine has started, only the reference tells a lost object from one that was never created.
    starting = machine is not None and not machine.provisioned and machine.head.uid == snapshot.stored.machine_uid
    kept = starting or (machine is not None and machine.deleting)
    for field, child in (("bootstrapRef", plan.bootstrap), ("infrastructureRef", plan.infrastructure)):
        if child is not None:
            status[field] = _reference(snapshot, child)
        elif kept or plan.undecided or (snapshot.world.children_known is Known.UNKNOWN and not plan.nothing_left):
            status[field] = snapshot.stored.raw.get(field)
    for field, instant in (
        ("startRequestedTime", times.start_requested),
        ("shutdownRequestedTime", plan.shutdown_requested),
        ("nextCleanup", plan.next_cleanup),
        ("handbackClose", times.close),
        ("handbackStart", times.drain_start),
        ("handbackDeadline", times.deadline),
    ):
        if instant is not None:
            status[field] = rfc3339(instant)
    if plan.replaced.count and plan.replaced.last is not None:
        status["replacements"] = {
            "count": plan.replaced.count,
            "lastTime": rfc3339(plan.replaced.last),
            "uid": plan.replaced.uid,
        }
    status["conditions"] = _conditions(snapshot, plan, unreadable, times.condition)
    return with_history(snapshot, plan, times, {name: value for name, value in status.items() if value is not None})


def _stopped_on(snapshot: Snapshot) -> str | None:
    """B15.3: return the server that a stop was meant for: that of its machine, whatever the spec says by now."""
    made_for = snapshot.machine.head.annotations.get(names.ANNOTATION_SERVER) if snapshot.machine is not None else None
    server = read_server(snapshot.stored.raw.get("stoppedOn")) or read_server(made_for) or snapshot.spec.server
    return server.encode() if server is not None else None


def _machine_unreadable(snapshot: Snapshot, plan: Plan) -> str:
    """B8.5: return why the state of the Machine that status names is not known; "" if it is, or if there is none."""
    if plan.machine is not None:
        return snapshot.machines_outage
    unknown = snapshot.world.machine_known is Known.UNKNOWN and not plan.nothing_left
    return snapshot.world.machine_why if unknown and snapshot.stored.machine_uid else ""


def _message(plan: Plan, unreadable: str) -> str:
    message = f"{unreadable}; as last seen: {plan.message}" if unreadable and plan.machine else plan.message
    # The suffix changes the status, so that the event of an overdue deletion is sent with it.
    return message[:MESSAGE_LIMIT] + ("; the deletion takes longer than it should" if plan.overdue else "")


def _reference(snapshot: Snapshot, child: Child) -> dict[str, Any]:
    api_version = child.resource.api_version
    for template in (snapshot.spec.bootstrap, snapshot.spec.infrastructure):
        if template is not None and template.group_kind == child.group_kind:
            api_version = f"{template.group_kind.group}/{template.version}"
    return {
        "apiVersion": api_version,
        "kind": child.group_kind.kind,
        "name": child.head.name,
        "namespace": child.head.namespace,
        "uid": child.head.uid,
    }


def _quiet(snapshot: Snapshot) -> bool:
    """A15: whether the provider is unreadable, but not for long enough to report it."""
    return (
        isinstance(snapshot.world.resolution, Unreadable)
        and snapshot.unreadable_for < snapshot.timings.unreadable_limit
    )


def _spot_schedule(snapshot: Snapshot, plan: Plan) -> dict[str, Any] | None:
    resolution, before = snapshot.world.resolution, snapshot.stored.raw.get("spotSchedule")
    if _quiet(snapshot):
        return before if isinstance(before, dict) else None
    shown = shown_verdict(resolution, plan.verdict, snapshot.spec.schedule)
    if not plan.verdict.known and (changed := reference_changed(snapshot)) is not None:
        shown["referenceChangedTime"] = rfc3339(changed)
    return shown


def _conditions(snapshot: Snapshot, plan: Plan, unreadable: str, late: Condition | None) -> list[dict[str, Any]]:
    existing = snapshot.stored.raw.get("conditions")
    wanted = [_ready(snapshot, plan), _machine_ready(plan)]
    if unreadable:
        unknown = Condition(ConditionType.MACHINE_READY, "Unknown", Reason.MACHINE_UNREADABLE, unreadable)
        wanted = [replace(unknown, type=ConditionType.READY) if wanted[0].status == "True" else wanted[0], unknown]
    absent: list[str] = [] if snapshot.spec.access else [*WORKLOAD_CONDITIONS]
    wanted += _schedule_conditions(snapshot, plan)
    if (condition := launchable(snapshot, plan)) is not None:
        wanted.append(condition)
    moving = not plan.settled and not plan.stalled
    optional = {
        ConditionType.RECONCILING: Condition("Reconciling", "True", plan.reason, plan.message) if moving else None,
        ConditionType.STALLED: Condition("Stalled", "True", plan.reason, plan.message) if plan.stalled else None,
        ConditionType.UP_TO_DATE: _up_to_date(snapshot, plan.machine),
        ConditionType.PAUSED: _paused(snapshot, plan),
        ConditionType.LATE: late,
        ConditionType.CALENDAR_ENDING: calendar_warning(snapshot, plan),
        ConditionType.UNSUPPORTED_FIELDS: (
            Condition("UnsupportedFields", "True", "NotActedOn", _unsupported(snapshot))
            if snapshot.spec.unsupported
            else None
        ),
    }
    for type_, condition in optional.items():
        if condition is None:
            absent.append(type_)
        else:
            wanted.append(condition)
    wanted = [c if len(c.message) <= MESSAGE_LIMIT else replace(c, message=c.message[:MESSAGE_LIMIT]) for c in wanted]
    return set_conditions(existing, wanted, absent=absent, generation=snapshot.head.generation, now=snapshot.now)


def _schedule_conditions(snapshot: Snapshot, plan: Plan) -> list[Condition]:
    resolution = snapshot.world.resolution
    existing = snapshot.stored.raw.get("conditions")
    conditions = (
        _kept(existing, ConditionType.SPOT_SCHEDULE_RESOLVED) if _quiet(snapshot) else [resolved_condition(resolution)]
    )
    if not isinstance(resolution, Resolved) and plan.want in (Want.ACTIVE, Want.INACTIVE):
        who = (
            "the last known verdict is held"
            if plan.verdict.known
            else f"{snapshot.spec.schedule} has never given a verdict"
        )
    else:
        who = in_words(CAUSES[plan.want].says, snapshot, plan.want)
    status: ConditionStatus = "False" if plan.want.down else "True"
    scheduled = Condition(ConditionType.SCHEDULED, status, plan.want.value, who)
    # A15: while the schedule cannot be read, the last message stays.
    kept = _kept(existing, ConditionType.SCHEDULED) if isinstance(resolution, Unreadable) else []
    if any((c.status, c.reason) == (scheduled.status, scheduled.reason) for c in kept):
        scheduled = kept[0]
    return [*conditions, scheduled]


def _ready(snapshot: Snapshot, plan: Plan) -> Condition:
    resolution = snapshot.world.resolution
    if plan.undecided and not plan.stalled:
        return Condition(ConditionType.READY, "Unknown", plan.reason, plan.message)
    if isinstance(resolution, Unresolved):
        return Condition(ConditionType.READY, "False", resolution.reason, resolution.message)
    if isinstance(resolution, Unreadable):
        if not _quiet(snapshot):
            return Condition(ConditionType.READY, "Unknown", PROVIDER_UNREADABLE, resolution.why)
        unresolved = find_condition(snapshot.stored.raw.get("conditions"), ConditionType.SPOT_SCHEDULE_RESOLVED)
        kept = _kept(snapshot.stored.raw.get("conditions"), ConditionType.READY)
        if kept and unresolved is not None and unresolved.get("status") != "True":
            return kept[0]
    return Condition(ConditionType.READY, "True" if plan.settled else "False", plan.reason, plan.message)


def _machine_ready(plan: Plan) -> Condition:
    machine = plan.machine
    if machine is None:
        return Condition(ConditionType.MACHINE_READY, "False", "NoMachine", "there is no machine")
    if machine.ready:
        return Condition(ConditionType.MACHINE_READY, "True", Reason.MACHINE_READY, "the machine's node is ready")
    details = machine.ready_message or "the machine's node is not ready yet"
    return Condition(ConditionType.MACHINE_READY, "False", machine.ready_reason or "MachineNotReady", details)


def _up_to_date(snapshot: Snapshot, machine: MachineView | None) -> Condition | None:
    if machine is None:
        return None
    made_from = machine.head.annotations.get(names.ANNOTATION_TEMPLATE_HASH)
    if made_from is None:
        message = "the Machine was not created by this controller and does not say from which template"
        return Condition(ConditionType.UP_TO_DATE, "Unknown", Reason.NO_TEMPLATE_HASH, message)
    if made_from == snapshot.spec.template_hash:
        return Condition(ConditionType.UP_TO_DATE, "True", "UpToDate")
    edited = "the spec or the source of spec.kata" if snapshot.spec.kata else "the spec"
    message = f"{edited} was edited since; the change takes effect with the next activation"
    return Condition(ConditionType.UP_TO_DATE, "False", Reason.TEMPLATE_CHANGED, message)


def _paused(snapshot: Snapshot, plan: Plan) -> Condition | None:
    if plan.stopped:
        return Condition(ConditionType.PAUSED, "True", Reason.STOPPED, snapshot.stopped)
    return Condition(ConditionType.PAUSED, "True", "Paused", _pause_message(snapshot)) if plan.paused else None


def _pause_message(snapshot: Snapshot) -> str:
    if snapshot.world.cluster.paused:
        return f"Cluster {snapshot.spec.cluster} is paused"
    if snapshot.own_pause not in (None, Pause()):
        return str(snapshot.own_pause)
    return "annotation cluster.x-k8s.io/paused is set"


def _unsupported(snapshot: Snapshot) -> str:
    return (
        f"not acted on without access to the workload cluster: {', '.join(snapshot.spec.unsupported)} "
        f"(an administrator adds {snapshot.head.namespace} to --workload-namespaces; "
        "in the chart, workloadAccess.namespaces)"
    )


def _kept(existing: object, type_: str) -> list[Condition]:
    found = find_condition(existing, type_)
    if found is None:
        return []
    return [Condition(type_, found.get("status", "Unknown"), found.get("reason", ""), found.get("message", ""))]
