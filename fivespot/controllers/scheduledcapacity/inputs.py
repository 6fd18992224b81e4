"""The caches that decisions read: ScheduledCapacities, their schedules, and the Nodes of ScheduledMachines."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

import msgspec

from fivespot.api import names
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.contract import SCHEDULE_PROJECTION, Reference, Resolution, resolve_schedule
from fivespot.controllers.scheduledmachine import SCHEDULED_MACHINES
from fivespot.runtime import Cache, Change, ChangeType, GroupKind, Informer, Key, Object, Projection
from fivespot.runtime.cache.dynamic_informers import DynamicInformers
from fivespot.runtime.objects import group_of

_USES: Final = "uses"
"""The one index: of ScheduledCapacities by the kinds and objects that they name, and of ScheduledMachines by Node."""
_MACHINES: Final = SCHEDULED_MACHINES.group_kind


class _Named(msgspec.Struct, rename="camel"):
    api_version: str = ""
    kind: str = ""
    name: str = ""


class _Spec(msgspec.Struct, rename="camel"):
    schedule: _Named = msgspec.field(default_factory=_Named)
    target: _Named = msgspec.field(default_factory=_Named)
    scale_target_ref: _Named | None = None
    node_name: str = ""


class _Capacity(msgspec.Struct):
    spec: _Spec = msgspec.field(default_factory=_Spec)


class _MachineStatus(msgspec.Struct, rename="camel"):
    node_ref: _Named | None = None


class _Machine(msgspec.Struct):
    status: _MachineStatus | None = None


_capacity, _machine = msgspec.json.Decoder(_Capacity), msgspec.json.Decoder(_Machine)
_NODES: Final = Projection.fields("node", _Machine, annotations=frozenset())


class CapacityInputs:
    """Keeps the inputs current; every change enqueues the ScheduledCapacities that it concerns.

    A kind is read from the first ScheduledCapacity that needs it until the last one that does is gone.
    """

    def __init__(self, cache: Cache, enqueue: Callable[[Key], None]) -> None:
        self._kinds = cache.kinds
        self._cache = cache
        self._enqueue = enqueue
        self.capacities = cache.informer(SCHEDULED_CAPACITIES)
        self.capacities.add_index(_USES, _uses)
        self.capacities.subscribe(self._capacity_changed)
        self._schedules = DynamicInformers(
            partial(cache.informer, projection=SCHEDULE_PROJECTION), self._schedule_changed, self._wake
        )
        self._machines: Informer | None = None
        self._kinds.watch_group(names.PROVIDER_GROUP)
        self._kinds.subscribe(self._group_changed)

    def resolve(self, namespace: str, reference: Reference) -> Resolution:
        return resolve_schedule(
            reference,
            group=names.PROVIDER_GROUP,
            namespace=namespace,
            field="spec.schedule",
            lookup=self._kinds.lookup,
            open_kind=self._schedules.open,
        )

    def rival(self, obj: Object) -> str:
        """Return the oldest ScheduledCapacity with the same target; "" if that is this one."""
        heads = [each.head for each in self.capacities.by_index(_USES, _target(obj)) if not each.head.deleting]
        first = min(heads, key=lambda head: (head.creation_timestamp, head.name), default=obj.head)
        return "" if first.name == obj.head.name else first.name

    def node_machine(self, namespace: str, node: str) -> str | None:
        """Return the ScheduledMachine that has a Node; "" if none has, None if that is not known."""
        if self._machines is None:
            self._machines = self._cache.informer(SCHEDULED_MACHINES, projection=_NODES)
            self._machines.add_index(_USES, lambda change: _nodes(change.object))
            self._machines.on_status(lambda _: self._wake(_MACHINES))
            self._machines.subscribe(self._machine_changed, on_synced=lambda: self._wake(_MACHINES))
        if not self._machines.status_in(namespace).synced:
            return None
        return min((key.name for key in self._machines.keys_by_index(_USES, f"{namespace}/node/{node}")), default="")

    def enqueue_all(self) -> None:
        for obj in self.capacities.list():
            self._enqueue(obj.key)

    def _wake(self, used: object) -> None:
        for key in self.capacities.keys_by_index(_USES, str(used)):
            self._enqueue(key)

    def _schedule_changed(self, kind: GroupKind, change: Change) -> None:
        self._wake(f"{change.key.namespace}/schedule/{kind.kind}/{change.key.name}")

    def _machine_changed(self, change: Change) -> None:
        before, after = _nodes(change.old) if change.old else [], _nodes(change.object)
        if before != after or change.type is ChangeType.DELETED:
            for node in (*before, *after):
                self._wake(node)

    def _group_changed(self, group: str) -> None:
        if group == names.PROVIDER_GROUP:
            self._schedules.close_gone(self._kinds.lookup)
            self.enqueue_all()

    def _capacity_changed(self, change: Change) -> None:
        if change.type is ChangeType.ADDED or (change.type is ChangeType.MODIFIED and change.same_generation):
            return
        self._wake(_target(change.object))
        for kind in self._schedules.kinds():
            if not self.capacities.keys_by_index(_USES, str(kind)):
                self._schedules.close(kind)
        if self._machines is not None and not self.capacities.keys_by_index(_USES, str(_MACHINES)):
            self._machines.release()
            self._machines = None


def _target(obj: Object) -> str:
    spec = obj.decode_as(_capacity, truncate=True).spec
    target = spec.scale_target_ref or spec.target
    return f"{obj.head.namespace}/target/{group_of(target.api_version)}/{target.kind}/{target.name or obj.head.name}"


def _uses(change: Change) -> Iterable[str]:
    spec, namespace = change.object.decode_as(_capacity, truncate=True).spec, change.key.namespace
    kind, name = spec.schedule.kind, spec.schedule.name
    node = [str(_MACHINES), f"{namespace}/node/{spec.node_name}"] if spec.node_name else []
    schedule = [str(GroupKind(names.PROVIDER_GROUP, kind)), f"{namespace}/schedule/{kind}/{name}"]
    return [_target(change.object), *schedule, *node]


def _nodes(machine: Object) -> list[str]:
    status = machine.decode_as(_machine).status
    return [f"{machine.head.namespace}/node/{status.node_ref.name}"] if status and status.node_ref else []
