"""Builds the status of a set from its members. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from fivespot.api import ConditionType, Phase, Reason, names
from fivespot.contract import PROVIDER_NOT_READY
from fivespot.lending.health import Code, Grade
from fivespot.runtime.objects import Condition, set_conditions

from .decide import Action, Plan, Snapshot, is_kept, is_pinned
from .hosts import Host
from .member import Member, Note

_NOTES: Final = 20
_CODES: Final = tuple(Code)
_REASONS: Final[Mapping[Grade, str]] = {
    Grade.IN_GRACE: Reason.GRACE_PERIOD_ACTIVE,
    Grade.PAUSED: Reason.HOSTS_PAUSED,
    Grade.NO_VERDICT: PROVIDER_NOT_READY,
    Grade.IN_TROUBLE: Reason.HOSTS_IN_TROUBLE,
    Grade.STALLED: Reason.HOSTS_IN_TROUBLE,
}
"""The reason of Ready by the worst member, from which the health checks give the set that member's health."""


def build_status(snapshot: Snapshot, plan: Plan, stored: Mapping[str, Any], generation: int) -> dict[str, Any]:
    """Return the status, without the totals of former hosts."""
    listed = [
        (host, snapshot.members[name])
        for name, host in snapshot.hosts.items()
        if name in snapshot.members and snapshot.lists(snapshot.members[name])
    ]
    unlisted = [member for member in snapshot.members.values() if not snapshot.lists(member)]
    replaced = sum(member.name in snapshot.hosts for member in unlisted)
    blocked = [(member.name, member.blocked) for _, member in listed if member.blocked]
    blocked += [(name, _awaiting(snapshot, other)) for name, other in snapshot.awaited.items()]
    kept = [member for member in unlisted if member.down and is_kept(snapshot, member)]
    failed = [
        (step, snapshot.obstacles[key])
        for step in plan.needed
        if (key := (step.action, step.name)) in snapshot.obstacles
    ]
    counts = {
        "hosts": len(snapshot.hosts),
        "wanted": sum(member.wanted for _, member in listed),
        "ready": sum(member.ready for _, member in listed),
        "waiting": sum(member.waiting for _, member in listed),
        "blocked": len(blocked),
        "late": sum(member.late for member in snapshot.members.values()),
        "outdated": sum(_outdated(host, member) for host, member in listed) + replaced,
        "notLaunchable": sum(not member.launchable for _, member in listed)
        + sum(step.action is Action.CREATE for step, _ in failed),
        "removing": len(unlisted) - replaced,
    }
    by_urgency = sorted(snapshot.members.values(), key=_urgency)
    troubled = [
        (each.name, each.trouble) for each in by_urgency if each.trouble and (snapshot.lists(each) or not each.down)
    ]
    notes: dict[str, Note] = {}
    refused = [(step.name, obstacle.note) for step, obstacle in failed]
    for name, note in (*refused, *troubled, *blocked, *_remarks(snapshot, listed, kept)):
        notes.setdefault(name, note)
    message = _message(counts, unwanted=sum(not (member.wanted or member.blocked) for _, member in listed))
    stalled = next((obstacle.note for _, obstacle in failed if obstacle.lasting), None)
    awaits = any(not (member.down and member.claimed(snapshot.now)) for member in snapshot.awaited.values())
    settled = not plan.needed and len(kept) == len(unlisted) and not awaits
    settled = settled and all(member.settled for _, member in listed)
    judged = [member for _, member in listed] + [member for member in unlisted if not member.down]
    worst = max((member.health.grade for member in judged), default=Grade.AS_WANTED)
    if failed:
        worst = max(worst, Grade.IN_TROUBLE)
    elif plan.needed or awaits:
        worst = max(worst, Grade.PAUSED if snapshot.stopped else Grade.CHANGING)
    if stalled is not None:
        ready = Condition(ConditionType.READY, "False", stalled.reason, stalled.message)
    elif settled and worst <= Grade.PAUSED:
        ready = Condition(ConditionType.READY, "True", _REASONS.get(worst, Reason.HOSTS_SETTLED), message)
    else:
        reason = _REASONS.get(worst, Reason.HOSTS_CHANGING)
        ready = Condition(
            ConditionType.READY,
            "False",
            reason,
            snapshot.restriction if snapshot.restriction and plan.needed else message,
        )
    conditions = [ready]
    if ready.status == "False":
        stuck = stalled is not None or worst is Grade.STALLED
        type_ = ConditionType.STALLED if stuck else ConditionType.RECONCILING
        conditions.append(Condition(type_, "True", ready.reason, ready.message))
    absent = [each for each in (ConditionType.RECONCILING, ConditionType.STALLED) if each != conditions[-1].type]
    phase = Phase.ERROR if stalled else Phase.SHUTTING_DOWN if snapshot.deleting else Phase.ACTIVE
    phase = Phase.INACTIVE if phase is Phase.ACTIVE and not counts["wanted"] else phase
    status: dict[str, Any] = {"phase": phase.value, "message": message, "observedGeneration": generation, **counts}
    status["conditions"] = set_conditions(
        stored.get("conditions"), conditions, absent=absent, generation=generation, now=snapshot.now
    )
    if notes:
        shown = list(notes.items())[:_NOTES]
        status["trouble"] = [{"name": name, "reason": note.reason, "message": note.message} for name, note in shown]
    return status


def _urgency(member: Member) -> tuple[int, str]:
    trouble = member.health.trouble
    return _CODES.index(trouble.code) if trouble is not None else len(_CODES), member.name


def _outdated(host: Host, member: Member) -> bool:
    return member.outdated or member.applied.revision != host.revision or member.spec_hash != host.spec_hash


def _awaiting(snapshot: Snapshot, other: Member) -> Note:
    """D7: say why a host has no member yet."""
    theirs = f"{names.KIND} {other.name} of {names.SET_KIND} {other.obj.head.labels[names.LABEL_SET]}"
    if other.claimed(snapshot.now):
        message = f"{theirs} has a reclaim, booking or kill switch; the host joins when that ends"
        return Note(Reason.SERVER_TAKEN_BACK, message)
    message = f"{theirs} has left that set; the host joins once it is down, and nobody disables or holds it"
    return Note(Reason.WAITING_FOR_SERVER, message)


def _remarks(snapshot: Snapshot, listed: list[tuple[Host, Member]], kept: list[Member]) -> Iterator[tuple[str, Note]]:
    for _, member in listed:
        if is_pinned(snapshot, member):
            message = (
                "its entry names another server; it keeps the old one, and starts on neither, until its reclaims, "
                "bookings and kill switch have ended"
            )
            yield member.name, Note(Reason.MEMBER_KEPT, message)
        elif member.edited:
            message = (
                "its spec was edited, which lasts until the set changes this host; copy the edit into the set, or "
                f"undo it by removing annotation {names.ANNOTATION_SET_APPLIED}"
            )
            if member.applied.stops:
                # Without the annotation, the set's own stop would count as a person's and stay for good.
                message = "its spec was edited, which lasts until the set changes this host; copy the edit into the set"
            yield member.name, Note(Reason.MEMBER_EDITED, message)
    for member in sorted(kept, key=lambda member: member.name):
        state = "belongs to another Cluster" if member.name in snapshot.hosts else "is off the list"
        if member.claimed(snapshot.now):
            why = "its reclaim, booking or kill switch protects the server under every name for as long as it lasts"
        else:
            delete = f"kubectl delete sm {member.name} -n {member.obj.head.namespace}"
            why = f"somebody disabled or held it; to forget that: {delete}"
        yield member.name, Note(Reason.MEMBER_KEPT, f"it {state}, is down, and is kept because {why}")


def _message(counts: Mapping[str, int], *, unwanted: int) -> str:
    words = {
        "late": "late",
        "notLaunchable": "not launchable",
        "waiting": "waiting for a turn",
        "blocked": "blocked",
        "outdated": "outdated",
        "removing": "off the list",
    }
    wanted, hosts = counts["wanted"], counts["hosts"]
    parts = [f"{counts['ready']} of {wanted} ready" if wanted else f"0 of {hosts} wanted"]
    parts += [f"{unwanted} not wanted"] if wanted and unwanted else []
    return ", ".join(parts + [f"{counts[field]} {text}" for field, text in words.items() if counts[field]])
