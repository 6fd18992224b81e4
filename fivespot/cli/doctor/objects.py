"""Checks of schedules and ScheduledMachines by what their controllers report."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime
from typing import Final

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.cli.cluster.fleet import fleet_objects
from fivespot.cli.cluster.schedules import list_schedules
from fivespot.cli.console import count
from fivespot.contract.late import NODE_LOST, NOT_READY_IN_TIME
from fivespot.lending.health import WORKLOAD_CONDITIONS
from fivespot.lending.status import items_at, read_instant, text_at, value_at
from fivespot.providers.registry import SHIPPED
from fivespot.runtime import Key, Object
from fivespot.runtime.objects import rfc3339
from fivespot.views.summaries import PATIENCE, condition, summarize_machine, summarize_schedule

from .findings import Cause, CheckResult
from .hosts import check_servers
from .installation import Installation
from .sets import check_members, check_set

_NOT_UP: Final = (NOT_READY_IN_TIME, NODE_LOST)
_LISTED: Final = 3


async def check_providers(installation: Installation, result: CheckResult) -> None:
    """Check that every schedule has a current verdict."""
    listed, now = await list_schedules(installation.session, installation.namespace), installation.now
    for error in listed.errors.values():
        result.unreadable(error)
    for schedule, obj in listed.objects.items():
        summary = summarize_schedule(schedule.kind, obj)
        kind, problem = schedule.kind, summary.problem(now)
        if (summary.outdated or not summary.reported) and _just_edited(obj, now):
            continue
        if summary.reported and summary.active is None:
            advice = "Its machines keep the last verdict meanwhile. For what to do:"
            result.error(
                "ScheduleNotReady",
                f"{schedule} {problem}",
                advice,
                f"fivespot why {schedule}",
                cause=Cause((kind, problem), schedule),
            )
        elif problem:
            advice = (
                f"Check that a manager runs {kind.lower()} (--controllers) in that namespace (--namespaces)."
                if kind in SHIPPED
                else f"{kind} has a controller of its own. Check that it runs, and may write the status."
            )
            result.error("ProviderSilent", f"{schedule} {problem}", advice, cause=Cause(kind, schedule))
        elif summary.warnings:
            advice = "Check that it does what you mean:"
            result.warning(
                "ScheduleWarning",
                f"{schedule}: {summary.warnings}",
                advice,
                f"fivespot timeline {schedule}",
                cause=Cause(summary.warnings, schedule),
            )
    kinds = {schedule.kind for schedule in listed.objects}
    result.summary = f"{count(len(listed.objects), 'schedule')} of {count(len(kinds), 'kind')}, none failing or late"


async def check_machines(installation: Installation, result: CheckResult) -> None:
    """Find machines that have failed, are ignored or late, would not come up, share a host, or are kept for ever."""
    machines, now = await installation.session.machines(installation.namespace), installation.now
    reclaimed: list[str] = []
    for obj in machines:
        machine, status = summarize_machine(obj), obj.decode(truncate=True).get("status")
        key, ready = machine.key, condition(status, ConditionType.READY)
        explain = ("For the cause and what to do:", f"fivespot why {key}")
        since = read_instant(value_at(ready, "lastTransitionTime")) or now
        coming = machine.phase in (Phase.PENDING, Phase.ACTIVE) and not machine.as_wanted and not machine.paused
        if value_at(status, "observedGeneration") != obj.head.generation:
            if not obj.head.deleting and not _just_edited(obj, now):
                advice = "Check that a manager runs, and serves that namespace (--namespaces)."
                problem = f"no controller has reported on the current spec of {key}"
                result.error("MachineIgnored", problem, advice, cause=Cause("", key))
        elif machine.failed:
            message = text_at(ready, "message") or machine.message
            problem = f"{key} is {machine.phase} ({machine.reason}): {message}"
            result.error("MachineFailed", problem, *explain, cause=_cause(key, message))
        elif machine.late:
            code = "MachineStuck" if machine.late in _NOT_UP else "HandbackLate"
            problem = f"{key} is late ({machine.late}): {machine.lateness}"
            result.error(code, problem, *explain, cause=_cause(key, machine.lateness))
        elif coming and installation.up_within is not None and now - since >= installation.up_within:
            problem = f"{key} is not ready since {rfc3339(since)}: {machine.message}"
            result.error("MachineStuck", problem, *explain, cause=_cause(key, machine.message))
        elif machine.lateness:
            problem = f"{key} will be late: {machine.lateness}"
            result.warning("HandbackAtRisk", problem, *explain, cause=_cause(key, machine.lateness))
        elif coming and machine.phase == Phase.PENDING and machine.reason != Reason.WAITING_FOR_TURN:
            problem = f"{key} is Pending ({machine.reason}): {machine.message}"
            result.warning("MachinePending", problem, *explain, cause=_cause(key, machine.message))
        elif machine.obstacle and not obj.head.deleting:
            # A field that is dropped does not keep the machine from being created.
            dropped = text_at(condition(status, ConditionType.LAUNCHABLE), "reason") == Reason.UNKNOWN_FIELDS
            report = result.warning if dropped else result.error
            problem = f"{key} is not launchable: {machine.obstacle}"
            report("NotLaunchable", problem, *explain, cause=_cause(key, machine.obstacle))
        for type_ in WORKLOAD_CONDITIONS:
            # The first is the cause of the others.
            if text_at(found := condition(status, type_), "status") == "False":
                message = text_at(found, "message")
                problem = f"{key} has {type_}=False ({text_at(found, 'reason')}): {message}"
                advice = "Until that is repaired, emergency reclaim, kata or edits of nodeTaints may not take effect."
                result.error("WorkloadAccessFailed", problem, advice, cause=_cause(key, message))
                break
        if machine.pause is not None and machine.pause.until is None:
            advice = "It does not follow its schedule, and uninstalling would hang. If the hold was forgotten:"
            result.warning("HeldForever", f"{key} is {machine.pause}", advice, f"fivespot release {key} --force")
        if (reclaim := machine.reclaimed(now)) is not None:
            reclaimed.append(f"{key} is {reclaim}")
            if reclaim.until is None and not reclaim.until_opening:
                advice = "It stays down whatever its schedule says. If the reclaim was forgotten:"
                result.warning("ReclaimedForever", reclaimed[-1], advice, f"fivespot reclaim {key} --end --force")
    await _check_fleet(installation, machines, result)
    check_servers(machines, result)
    if len(reclaimed) > _LISTED:
        reclaimed[_LISTED:] = [f"{len(reclaimed) - _LISTED} more reclaimed"]
    result.summary = "; ".join([f"{count(len(machines), 'machine')}, none failed or stuck", *reclaimed])


async def _check_fleet(installation: Installation, machines: Sequence[Object], result: CheckResult) -> None:
    found, refusals = await fleet_objects(installation.session, installation.namespace)
    if not refusals:
        check_members(machines, found, result)
    foreign = await installation.foreign_kinds()
    for each in (each for each in found if each.resource not in foreign):
        summary, kind = each.summary, each.resource.kind
        explain = ("For the cause and what to do:", f"fivespot why {summary.key}")
        if not each.reported:
            if not each.obj.head.deleting and not _just_edited(each.obj, installation.now):
                problem = f"no controller has reported on the current spec of {summary.key}"
                advice = "Check that the fleet Deployment runs, and serves that namespace (--namespaces)."
                result.error("FleetObjectIgnored", problem, advice, cause=Cause(kind, summary.key))
        elif kind == names.SET_KIND:
            check_set(each, result)
        elif summary.failed or summary.late or summary.phase == Phase.PENDING:
            report = result.error if summary.failed or summary.late else result.warning
            problem = f"{summary.key} is {summary.phase} ({summary.late or summary.reason}): {summary.headline}"
            report("FleetObjectInTrouble", problem, *explain, cause=Cause((kind, summary.headline), summary.key))


def _cause(key: Key, message: str) -> Cause:
    """Messages have one cause if they differ only in the machine's name, which its objects have too."""
    return Cause(re.sub(rf"(?<![\w.-]){re.escape(key.name)}(?![\w-])", "", message), key)


def _just_edited(obj: Object, now: datetime) -> bool:
    """Whether the object was written so recently that its controller may not have reported yet."""
    writes = items_at(obj.decode(truncate=True), "metadata", "managedFields")
    times = [
        obj.head.creation_timestamp,
        *(text_at(each, "time") for each in writes if not text_at(each, "subresource")),
    ]
    return any(instant and now - instant < PATIENCE for instant in map(read_instant, times))
