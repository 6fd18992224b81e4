"""Builds the tree from the cluster. Of bootstrap and infrastructure objects only the metadata is read."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import asdict, dataclass, field
from datetime import datetime
from typing import Any

from fivespot.api import ConditionType, Reason, names
from fivespot.cli.cluster.fleet import FLEET_KINDS, FleetObject, fleet_objects, read_fleet_object
from fivespot.cli.cluster.kinds import MACHINE
from fivespot.cli.cluster.schedules import find_schedule, list_schedules
from fivespot.cli.cluster.session import Session
from fivespot.cli.cluster.targets import read_target
from fivespot.cli.console import natural
from fivespot.contract import clean
from fivespot.controllers.scheduledmachine import (
    MachineView,
    child_is_ours,
    machine_is_ours,
    named_kinds,
    read_machine,
    read_references,
    read_stored_status,
)
from fivespot.lending.kinds import ScheduleId
from fivespot.lending.status import text_at, value_at
from fivespot.runtime import ApiError, ForbiddenError, Key, Object
from fivespot.views.summaries import condition, summarize_cluster_machine, summarize_machine, summarize_schedule
from fivespot.views.wording import stable_word


@dataclass(slots=True)
class Branch:
    """An object and what depends on it; its fields are those of ``-o json``.

    :param ok: False while it is in transition, missing, or in trouble.
    """

    kind: str
    namespace: str
    name: str
    state: str
    ok: bool = False
    detail: str = ""
    children: list[Branch] = field(default_factory=list)

    def to_json(self) -> dict[str, Any]:
        return asdict(self) | {"state": stable_word(self.state)}


async def read_tree(session: Session, name: str | None, *, all_namespaces: bool) -> list[Branch]:
    """Return a branch for each schedule, also for one that machines refer to and that does not exist.

    :param name: limits the tree to one object.
    """
    unlisted: list[Branch] = []
    by_schedule: dict[ScheduleId, list[Object]]
    if name is None:
        namespace = None if all_namespaces else session.namespace
        listed = await list_schedules(session, namespace)
        by_schedule = {schedule: [] for schedule in listed.objects}
        by_schedule |= await _machines_by_schedule(session, namespace)
        unlisted = [_unreadable(kind, Key(namespace or "", "*"), error) for kind, error in listed.errors.items()]
        # Whoever may not list these kinds does not use them.
        fleet, _ = await fleet_objects(session, namespace)
    else:
        target, obj = await read_target(session, name, also=FLEET_KINDS.values())
        if target.is_machine:
            by_schedule, fleet = {summarize_machine(obj).schedule: [obj]}, []
        elif target.resource in FLEET_KINDS:
            by_schedule, fleet = {}, [read_fleet_object(target.resource, obj)]
            if target.resource.kind == names.SET_KIND:
                machines = await _machines_by_schedule(session, target.key.namespace)
                members = {
                    schedule: [m for m in found if _set_of(m) == obj.key] for schedule, found in machines.items()
                }
                by_schedule = {schedule: found for schedule, found in members.items() if found}
        else:
            schedule = ScheduleId(target.key.namespace, target.resource.kind, target.key.name)
            by_schedule = {schedule: (await _machines_by_schedule(session, schedule.namespace))[schedule]}
            neighbours, _ = await fleet_objects(session, schedule.namespace)
            fleet = [each for each in neighbours if each.summary.schedule == schedule]
    followers: defaultdict[ScheduleId, list[Branch]] = defaultdict(list)
    sets: dict[tuple[ScheduleId, Key], Branch] = {}
    for each in fleet:
        followers[each.summary.schedule].append(branch := _fleet_object(each))
        if each.resource.kind == names.SET_KIND:
            sets[each.summary.schedule, each.obj.key] = branch
    now = await session.now()
    roots = []
    for schedule in sorted({*by_schedule, *followers}, key=natural):
        root = await _schedule(session, schedule, now)
        root.children = followers[schedule]
        for machine in by_schedule.get(schedule, ()):
            sets.get((schedule, _set_of(machine)), root).children.append(await _scheduled_machine(session, machine))
        roots.append(root)
    for branch in sets.values():
        branch.children.sort(key=lambda member: member.ok)
    return roots + unlisted


def _set_of(machine: Object) -> Key:
    return Key(machine.head.namespace, machine.head.labels.get(names.LABEL_SET, ""))


async def _machines_by_schedule(session: Session, namespace: str | None) -> defaultdict[ScheduleId, list[Object]]:
    session.snapshot.prefer_lists(namespace)
    found = defaultdict(list)
    for obj in await session.machines(namespace):
        found[summarize_machine(obj).schedule].append(obj)
    return found


async def _schedule(session: Session, schedule: ScheduleId, now: datetime) -> Branch:
    try:
        obj = await find_schedule(session, schedule)
    except ApiError as error:
        return _unreadable(schedule.kind, schedule.key, error)
    if obj is None:
        return Branch(schedule.kind, *schedule.key, "not found")
    summary = summarize_schedule(schedule.kind, obj)
    problem = summary.problem(now)
    return Branch(schedule.kind, *schedule.key, summary.state, not problem, problem or summary.message)


def _fleet_object(found: FleetObject) -> Branch:
    summary, status = found.summary, found.obj.decode(truncate=True).get("status")
    branch = Branch(found.resource.kind, *found.obj.key, summary.phase or "no status", found.ok, summary.headline)
    branch.children += [
        Branch(names.KIND, summary.key.namespace, note.name, "not written", detail=note.message)
        for note in found.trouble
        if note.reason in (Reason.MEMBER_REFUSED, Reason.MEMBER_NAME_TAKEN)
    ]
    if text_at(target := value_at(status, "targetRef"), "uid"):
        written = condition(status, "CapacityWritten")
        ok = text_at(written, "status") == "True"
        counts = {"in use": value_at(status, "observedDrainedValue"), "ready": value_at(status, "readyReplicas")}
        detail = ", ".join(f"{number} {word}" for word, number in counts.items() if isinstance(number, int))
        identity = text_at(target, "kind"), summary.key.namespace, text_at(target, "name")
        branch.children.append(Branch(*identity, "scaled" if ok else "not scaled", ok, detail))
    return branch


async def _scheduled_machine(session: Session, obj: Object) -> Branch:
    summary = summarize_machine(obj)
    pause = (
        text_at(condition(obj.decode(truncate=True).get("status"), ConditionType.PAUSED), "message")
        if summary.paused and not summary.lateness
        else ""
    )
    state = summary.phase or "no status"
    children = await _machine(session, obj)
    ok = summary.as_wanted and not summary.obstacle and not summary.lateness
    return Branch("ScheduledMachine", *obj.key, state, ok, pause or summary.headline, children)


async def _machine(session: Session, owner: Object) -> list[Branch]:
    """Return the Machine with its objects below it; without a Machine of ours, those objects by themselves."""
    try:
        obj = await session.find(MACHINE, owner.key)
    except ApiError as error:
        return [_unreadable(MACHINE.kind, owner.key, error)]
    if obj is None:
        return await _children(session, owner, None)
    view, summary = read_machine(obj), summarize_cluster_machine(obj)
    children = await _children(session, owner, view)
    if not machine_is_ours(obj.head, owner.head.uid):
        return [_foreign(MACHINE.kind, obj.key), *children]
    if summary.node:
        children.append(Branch("Node", "", summary.node, summary.node_state, summary.node_state == "ready"))
    detail = view.deleting_message or view.ready_message or clean(view.provider_id, 256)
    return [Branch(MACHINE.kind, *obj.key, summary.phase, view.ready and not view.deleting, detail, children)]


async def _children(session: Session, owner: Object, machine: MachineView | None) -> list[Branch]:
    body, key = owner.decode(truncate=True), owner.key
    needed = {ref.group_kind for ref in (machine.bootstrap, machine.infrastructure) if ref} if machine else set()
    named = named_kinds(read_references(body), read_stored_status(body), machine)
    found = []
    for kind in dict.fromkeys(each.group_kind for each in named):
        shown = clean(kind.kind, 64)
        try:
            obj = await session.find(kind, key, metadata_only=True)
        except ApiError as error:
            found.append(_unreadable(shown, key, error))
            continue
        if obj is None:
            found += [Branch(shown, *key, "not found")] if kind in needed else []
        elif not child_is_ours(obj.head, kind, owner_uid=owner.head.uid, owner_name=key.name, machine=machine):
            found.append(_foreign(shown, key))
        elif obj.head.deleting:
            found.append(Branch(shown, *key, "deleting", detail=f"waits for {', '.join(obj.head.finalizers)}"))
        else:
            found.append(Branch(shown, *key, "exists", ok=True))
    return found


def _foreign(kind: str, key: Key) -> Branch:
    return Branch(kind, *key, "foreign", detail="has the name, and belongs to somebody else")


def _unreadable(kind: str, key: Key, error: ApiError) -> Branch:
    detail = f"you may not {error.request}" if isinstance(error, ForbiddenError) else str(error)
    return Branch(kind, *key, "not readable", detail=clean(detail, 256))
