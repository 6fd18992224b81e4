"""Runs the plans of sets against the API server, and builds their controller."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from typing import Any, Final

import msgspec

from fivespot.api import Reason, names
from fivespot.contract import clean
from fivespot.contract.late import READY_TIMEOUT
from fivespot.controllers.scheduledmachine import SCHEDULED_MACHINES, Holds, conceal
from fivespot.runtime import (
    DONE,
    AlreadyExistsError,
    ApiError,
    Change,
    ChangeType,
    ConflictError,
    Controller,
    FivespotError,
    ForbiddenError,
    InvalidError,
    Key,
    ManagerContext,
    NotFoundError,
    Object,
    ObjectRef,
    Records,
    Result,
    Selector,
    by_label,
    ensure_finalizer,
    merge_patch,
    not_written_by,
    remove_finalizer,
)
from fivespot.runtime.backoff import Backoff
from fivespot.runtime.errors import BadRequestError, NotLeaderError, StaleReadError
from fivespot.runtime.objects import Exists, replace
from fivespot.runtime.status_writer import StatusRecord, StatusRules, StatusWriter
from fivespot.runtime.telemetry import EventNote

from . import writes
from .decide import Action, Obstacle, Snapshot, Step, decide
from .hosts import SETS, SetSpec, read_set
from .member import Member, Note, Stage, read_member
from .status import build_status

__all__ = ["build"]

CONTROLLER: Final = "scheduledmachineset"
_BY_SET: Final = "set"
_WRITERS: Final = 10
_WRITES_PER_RUN: Final = 100
"""A large set goes on in another run, which sees a kill switch or an edit that came in between."""
_GATHER: Final = 0.25
"""Seconds for which changes of members are collected: they come in bursts, and each run reads all members."""
_RETRY_FAILED: Final = 10.0
_RETRY_REFUSED: Final = 60.0
_HOSTS_PER_SECOND: Final = 200
"""Each status write stores the whole list of hosts again, so a large set writes less often."""
_MOVED: Final = "clusterctl.cluster.x-k8s.io/delete-for-move"
_MOVE_SECONDS: Final = 3600.0
_NAMES_SHOWN: Final = 5
_RULES: Final = StatusRules(
    summary=lambda status: str(status.get("message", "")),
    corrections=Backoff(base=1.0, cap=300.0),
    unwritten_reason=Reason.RECONCILE_FAILED,
)
_ADOPTED: Final = EventNote(reason=Reason.HOSTS_ADOPTED, message="taken over", warning=False)
_REMOVED: Final = EventNote(reason=Reason.HOSTS_REMOVED, message="disabled, and deleted once down", warning=False)
_RELEASED: Final = EventNote(reason=Reason.HOSTS_RELEASED, message="no longer changed by the set", warning=False)
_REPLACED: Final = EventNote(reason=Reason.EDITS_REPLACED, message="the set's spec replaces an edit", warning=True)


class _Body(msgspec.Struct):
    spec: msgspec.Raw
    status: dict[str, Any] = {}


@dataclass(slots=True)
class _Record:
    """What saves work between runs; nothing in it has to survive a restart."""

    inputs: tuple[bytes, str] = (b"", "")
    spec: SetSpec | None = None
    members: dict[str, Member] = field(default_factory=dict)
    obstacles: dict[tuple[Action, str], Obstacle] = field(default_factory=dict)
    resting: dict[str, float] = field(default_factory=dict)
    status: StatusRecord = field(default_factory=StatusRecord)


class _HostError(Exception):
    """A step that no retry helps, although the API server refused nothing."""

    def __init__(self, reason: Reason, name: str, problem: str) -> None:
        self.note = Note(reason, f"{names.KIND} {name} {problem}")


class SetReconciler:
    """Keeps one ScheduledMachine for each host of a set.

    Members carry a label and no owner reference. With one, the garbage collector would delete all of them at once,
    without grace, when the set is deleted in the foreground or restored with another uid.
    """

    def __init__(self, context: ManagerContext, holds: Holds, ready_timeout: timedelta) -> None:
        self.records = Records(_Record, dropped=lambda key, _: context.plans.forget(CONTROLLER, key))
        self.sets = context.cache.informer(SETS)
        self.members = context.cache.informer(SCHEDULED_MACHINES, selector=Selector(Exists(names.LABEL_SET)))
        self.members.add_index(_BY_SET, lambda change: [_owner(change.head.namespace, change.head.labels)])
        self._context = context
        self._client = context.client
        self._holds = holds
        self._read = partial(read_member, ready_timeout=ready_timeout)
        self._writer = StatusWriter(context, SETS, self.sets.get, _RULES)

    async def reconcile(self, key: Key) -> Result:
        obj = self.sets.get(key)
        if obj is None or (obj.head.deleting and names.SET_FINALIZER not in obj.head.finalizers):
            return DONE
        record = self.records.of(obj)
        s = self._observe(obj, record)
        steps = decide(s).steps[:_WRITES_PER_RUN]
        if self._context.settings.dry_run:
            self._context.plans.note(CONTROLLER, key, {"steps": [f"{each.action.name} {each.name}" for each in steps]})
            return DONE
        try:
            if s.deleting and all(member.obj.head.deleting for member in s.members.values()):
                await remove_finalizer(self._client, SETS, obj, names.SET_FINALIZER)
                return DONE
            obj = await ensure_finalizer(self._client, SETS, obj, names.SET_FINALIZER)
            await self._act(obj, record, s, steps)
            return await self._report(obj, record)
        except (ConflictError, StaleReadError):
            return Result(requeue_after=_GATHER)
        except NotFoundError:
            return DONE

    def member_changed(self, change: Change) -> None:
        """Keep a member that ``clusterctl move`` has taken away from being created again before its set follows."""
        head = change.head
        record = self.records.get(Key(head.namespace, head.labels.get(names.LABEL_SET, "")))
        if change.type is ChangeType.DELETED and _MOVED in head.annotations and record is not None:
            note = Note(Reason.MEMBER_REFUSED, f"clusterctl has moved {names.KIND} {head.name} to another cluster")
            due = self._context.clock.monotonic() + _MOVE_SECONDS
            record.obstacles[Action.CREATE, head.name] = Obstacle(note, due, lasting=False)

    def _observe(self, obj: Object, record: _Record) -> Snapshot:
        text, admitted = bytes(obj.read(_Body).spec), obj.head.annotations.get(names.ANNOTATION_ADMITTED, "")
        if record.spec is None or (text, admitted) != record.inputs:
            record.spec = read_set(obj.head.name, msgspec.json.decode(text), obj.head.creation_timestamp, admitted)
            record.inputs = text, admitted
            record.obstacles.clear()
            record.resting.clear()
        known, found = record.members, self.members.by_index(_BY_SET, str(obj.key))
        record.members = {
            each.head.name: seen if (seen := known.get(each.head.name)) and seen.obj is each else self._read(each)
            for each in found
        }
        clock, creation = self._context.clock, self._holds.creation
        return Snapshot(
            spec=record.spec,
            members=record.members,
            now=clock.now(),
            monotonic=clock.monotonic(),
            deleting=obj.head.deleting,
            hold=self._holds.stopped or (creation.message if creation is not None else ""),
            stopped=bool(self._holds.stopped),
            obstacles=record.obstacles,
            resting=record.resting,
        )

    async def _act(self, obj: Object, record: _Record, s: Snapshot, steps: Sequence[Step]) -> None:
        left, told = iter(steps), dict[EventNote, list[str]]()
        before = {obstacle.note.reason for obstacle in record.obstacles.values()}

        async def work() -> None:
            for step in left:
                try:
                    event = await self._take(obj.head.namespace, s, step)
                except (ConflictError, NotLeaderError):
                    continue  # The next run decides again.
                except (FivespotError, _HostError) as error:
                    record.obstacles[step.action, step.name] = self._obstacle(s, step, error)
                    continue
                record.obstacles.pop((step.action, step.name), None)
                if step.action is Action.GATE and s.members[step.name].stage is Stage.FAILING:
                    record.resting[step.name] = s.monotonic + _RETRY_REFUSED
                if event is not None:
                    told.setdefault(event, []).append(step.name)

        async with asyncio.TaskGroup() as group:
            for _ in range(min(_WRITERS, len(steps))):
                group.create_task(work())
        events = [replace(event, message=f"{_some(hosts)}: {event.message}") for event, hosts in told.items()]
        new = {each.note.reason: each.note for each in record.obstacles.values() if each.note.reason not in before}
        events += [EventNote(reason=note.reason, message=note.message, warning=True) for note in new.values()]
        for event in events:
            self._context.events.note(ObjectRef.of(SETS, obj), event)

    async def _take(self, namespace: str, s: Snapshot, step: Step) -> EventNote | None:
        """Take one step, and return the event that it is worth."""
        key = Key(namespace, step.name)
        if step.action is Action.CREATE:
            return await self._create(key, s.spec, step)
        member = s.members[step.name]
        head = member.obj.head
        if step.action is Action.DELETE:
            # The version, because the member may have been enabled since it was seen to be down.
            await self._client.delete(SCHEDULED_MACHINES, key, uid=head.uid, version=head.version)
            return None
        await self._patch(member, writes.patch(s.spec, step, member))
        if step.action is Action.RELEASE:
            return _RELEASED
        if step.name not in s.hosts:
            return _REMOVED if "enabled" in step.stops else None
        host = s.hosts[step.name]
        rewritten = step.action is Action.UPDATE and member.applied.revision != host.revision
        return _REPLACED if rewritten and member.edited and member.spec_hash != host.spec_hash else None

    async def _create(self, key: Key, spec: SetSpec, step: Step) -> EventNote | None:
        # With adoption the read comes first: a quota that is used up refuses a creation before its name is looked at.
        found = await self._find(key) if spec.adopt else None
        if found is None:
            with suppress(AlreadyExistsError):
                await self._client.create(SCHEDULED_MACHINES, writes.creation(spec, step), namespace=key.namespace)
                return None
            found = await self._find(key)
        if found is None or found.obj.head.labels.get(names.LABEL_SET) == spec.name:
            return None  # The cache is behind.
        if problem := writes.why_not_adopted(spec, found):
            raise _HostError(Reason.MEMBER_NAME_TAKEN, step.name, problem)
        await self._patch(found, writes.adoption(spec, step, found))
        return _ADOPTED

    async def _patch(self, member: Member, change: dict[str, Any]) -> None:
        head = member.obj.head
        answer = await self._client.patch(SCHEDULED_MACHINES, member.obj.key, merge_patch(change, head))
        if answer.head.version == head.version:
            # The step would be taken again at once, without end.
            problem = "was stored without the set's change; look for a mutating webhook or policy that undoes it"
            raise _HostError(Reason.MEMBER_REFUSED, head.name, problem)

    async def _find(self, key: Key) -> Member | None:
        try:
            return read_member(await self._client.get(SCHEDULED_MACHINES, key))
        except NotFoundError:
            return None

    def _obstacle(self, s: Snapshot, step: Step, error: Exception) -> Obstacle:
        if isinstance(error, ApiError) and (host := s.hosts.get(step.name)) is not None:
            # B4.8: a webhook may quote anything.
            embedded = [host.spec[part]["spec"] for part in ("bootstrapSpec", "infrastructureSpec")]
            error = conceal(error, {"spec": embedded})
        note = error.note if isinstance(error, _HostError) else Note(Reason.MEMBER_REFUSED, clean(str(error), 600))
        lasting = isinstance(error, _HostError | ForbiddenError | InvalidError | BadRequestError)
        return Obstacle(note, self._context.clock.monotonic() + (_RETRY_REFUSED if lasting else _RETRY_FAILED), lasting)

    async def _report(self, obj: Object, record: _Record) -> Result:
        s = self._observe(obj, record)
        plan, stored = decide(s), obj.read(_Body).status
        for done in record.obstacles.keys() - {(step.action, step.name) for step in plan.needed}:
            del record.obstacles[done]
        status = build_status(s, plan, stored, obj.head.generation)
        edited = stored.get("observedGeneration") != obj.head.generation
        interval = 0.0 if edited else max(1.0, len(s.members) / _HOSTS_PER_SECOND)
        await self._writer.write(obj, record.status, stored, status, interval=lambda: interval)
        waits = [_GATHER] if plan.steps else []
        waits += [] if plan.wait is None else [plan.wait]
        waits += [] if record.status.due is None else [record.status.due - s.monotonic]
        return Result(requeue_after=min(waits, default=None))


def build(context: ManagerContext, holds: Holds | None = None, ready_timeout: timedelta = READY_TIMEOUT) -> Controller:
    """Return the controller of ScheduledMachineSets.

    :param holds: the administrator's holds, if any.
    :param ready_timeout: the default of the members' ``spec.readyTimeout``.
    """
    holds = holds or Holds()
    reconciler = SetReconciler(context, holds, ready_timeout)
    controller = context.controller(CONTROLLER, reconciler, workers=4, records=reconciler.records)
    owners = by_label(names.LABEL_SET)

    def gather(change: Change) -> Iterable[Key]:
        reconciler.member_changed(change)
        for key in owners(change):
            controller.enqueue(key, after=_GATHER)
        return ()

    def enqueue_all() -> None:
        for obj in reconciler.sets.list():
            controller.enqueue(obj.key)

    controller.watches(reconciler.sets, predicate=not_written_by(CONTROLLER))
    controller.watches(reconciler.members, gather)
    holds.subscribe(enqueue_all)
    return controller


def _owner(namespace: str, labels: Mapping[str, str]) -> str:
    return str(Key(namespace, labels.get(names.LABEL_SET, "")))


def _some(hosts: Sequence[str]) -> str:
    more = len(hosts) - _NAMES_SHOWN
    return ", ".join(sorted(hosts)[:_NAMES_SHOWN]) + (f" and {more} more" if more > 0 else "")
