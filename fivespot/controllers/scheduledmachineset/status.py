"""Builds the status of a set from its members. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.runtime.objects import Condition, set_conditions

from .decide import Action, Plan, Snapshot, is_kept
from .hosts import Host
from .member import Member, Note

__all__ = ["build_status"]

_NOTES: Final = 20


def build_status(s: Snapshot, plan: Plan, stored: Mapping[str, Any], generation: int) -> dict[str, Any]:
    """Return the whole status."""
    listed = [(host, s.members[name]) for name, host in s.hosts.items() if name in s.members]
    unlisted = [member for name, member in s.members.items() if name not in s.hosts]
    kept = [member for member in unlisted if member.down and is_kept(s, member)]
    failed = [(step, s.obstacles[key]) for step in plan.needed if (key := (step.action, step.name)) in s.obstacles]
    counts = {
        "hosts": len(s.hosts),
        "wanted": sum(member.wanted for _, member in listed),
        "ready": sum(member.ready for _, member in listed),
        "waiting": sum(member.waiting for _, member in listed),
        "late": sum(member.late for member in s.members.values()),
        "outdated": sum(_outdated(host, member) for host, member in listed),
        "notLaunchable": sum(not member.launchable for _, member in listed)
        + sum(step.action is Action.CREATE for step, _ in failed),
        "removing": len(unlisted),
    }
    by_urgency = sorted(s.members.values(), key=lambda member: (not member.late, member.name))
    troubled = [
        (each.name, each.trouble) for each in by_urgency if each.trouble and (each.name in s.hosts or not each.down)
    ]
    notes: dict[str, Note] = {}
    for name, note in (*((step.name, obstacle.note) for step, obstacle in failed), *troubled, *_remarks(listed, kept)):
        notes.setdefault(name, note)
    message = _message(counts, unwanted=len(listed) - counts["wanted"])
    stalled = next((obstacle.note for _, obstacle in failed if obstacle.lasting), None)
    if stalled is not None:
        ready = Condition(ConditionType.READY, "False", stalled.reason, stalled.message)
    elif not plan.needed and len(kept) == len(unlisted) and all(member.settled for _, member in listed):
        ready = Condition(ConditionType.READY, "True", Reason.HOSTS_SETTLED, message)
    else:
        # Health checks let a sync pass on GracePeriodActive, which may last for hours.
        unsettled = [member for _, member in listed if not member.settled]
        unsettled += [member for member in unlisted if not member.down]
        in_grace = unsettled and not plan.needed and all(member.in_grace for member in unsettled)
        reason = Reason.GRACE_PERIOD_ACTIVE if in_grace else Reason.HOSTS_CHANGING
        reason = Reason.HOSTS_IN_TROUBLE if troubled or failed else reason
        ready = Condition(ConditionType.READY, "False", reason, s.hold if s.hold and plan.needed else message)
    conditions = [ready]
    if ready.status == "False":
        type_ = ConditionType.RECONCILING if stalled is None else ConditionType.STALLED
        conditions.append(Condition(type_, "True", ready.reason, ready.message))
    absent = [each for each in (ConditionType.RECONCILING, ConditionType.STALLED) if each != conditions[-1].type]
    phase = Phase.ERROR if stalled else Phase.SHUTTING_DOWN if s.deleting else Phase.ACTIVE
    phase = Phase.INACTIVE if phase is Phase.ACTIVE and not counts["wanted"] else phase
    status: dict[str, Any] = {"phase": phase.value, "message": message, "observedGeneration": generation, **counts}
    status["conditions"] = set_conditions(
        stored.get("conditions"), conditions, absent=absent, generation=generation, now=s.now
    )
    if notes:
        shown = list(notes.items())[:_NOTES]
        status["trouble"] = [{"name": name, "reason": note.reason, "message": note.message} for name, note in shown]
    return status


def _outdated(host: Host, member: Member) -> bool:
    return member.outdated or member.applied.revision != host.revision or member.spec_hash != host.spec_hash


def _remarks(listed: list[tuple[Host, Member]], kept: list[Member]) -> Iterator[tuple[str, Note]]:
    for _, member in listed:
        if member.edited:
            message = (
                "its spec was edited, which lasts until the set changes this host; copy the edit into the set, or "
                f"undo it by removing annotation {names.ANNOTATION_SET_APPLIED}"
            )
            yield member.name, Note(Reason.MEMBER_EDITED, message)
    for member in sorted(kept, key=lambda member: member.name):
        message = (
            "it is off the list and down, and is kept because somebody stopped, held or reclaimed it; "
            f"to forget that: kubectl delete sm {member.name} -n {member.obj.head.namespace}"
        )
        yield member.name, Note(Reason.MEMBER_KEPT, message)


def _message(counts: Mapping[str, int], *, unwanted: int) -> str:
    words = {
        "late": "late",
        "notLaunchable": "not launchable",
        "waiting": "waiting for a turn",
        "outdated": "outdated",
        "removing": "off the list",
    }
    wanted, hosts = counts["wanted"], counts["hosts"]
    parts = [f"{counts['ready']} of {wanted} ready" if wanted else f"0 of {hosts} wanted"]
    parts += [f"{unwanted} not wanted"] if wanted and unwanted else []
    return ", ".join(parts + [f"{counts[field]} {text}" for field, text in words.items() if counts[field]])
