"""The Machine controller of the simulated core: adopts, provisions, matches a Node, drains and deletes."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, cast

from fivespot.runtime import (
    DONE,
    Change,
    Controller,
    Head,
    Informer,
    Key,
    ManagerContext,
    NotFoundError,
    Object,
    Resource,
    Result,
    ensure_finalizer,
    find_condition,
    merge_diff,
    merge_patch,
    owner_reference,
    remove_finalizer,
)
from fivespot.runtime.reconcile import KindSource
from fivespot.testing.clusterapi.kinds import CORE_GROUP
from fivespot.testing.clusterapi.lifecycle import Waits
from fivespot.testing.clusterapi.views import CLUSTER_KIND, CLUSTER_LABEL, PAUSED_ANNOTATION, machine_owner
from fivespot.testing.clusterapi.workload import NODES, PODS, node_of

from .deletion import DeletionAction, DeletionStep, drain, in_slow_step, next_deletion_step
from .externals import ExternalObject, ExternalReference, ObjectTracker
from .machine_status import (
    ExternalState,
    MachineSnapshot,
    machine_status,
    read_bootstrap,
    read_infrastructure,
    read_node,
)

MACHINES: Final = Resource(CORE_GROUP, "v1beta2", "machines", "Machine")
CLUSTERS: Final = Resource(CORE_GROUP, "v1beta2", "clusters", "Cluster")
FINALIZER: Final = "machine.cluster.x-k8s.io"

_BY_PROVIDER_ID: Final = "core: providerID"
_BY_CLUSTER: Final = "core: cluster"
_BY_NODE: Final = "core: node"
_DRAIN: Final = "drain"
_FOR_THE_NODE: Final = re.compile(
    r"(node-role\.kubernetes\.io|([^/]+\.)?(node-restriction\.kubernetes\.io|node\.cluster\.x-k8s\.io))(/|$)"
)
_COPIED_LABELS: Final = f"{CORE_GROUP}/labels-from-machine"
_LOOK_AGAIN: Final = 30.0
"""Seconds after which Cluster API looks for a missing object again, unless the Machine changes before."""


@dataclass(frozen=True, slots=True)
class CoreSettings:
    """Settings of the simulated core.

    :param drain_interval: seconds between two checks of a drain or of attached volumes.
    :param watch_filter: as ``--watch-filter``: ignore Machines without this value in the label of that name.
    """

    drain_interval: float = 20.0
    watch_filter: str = ""

    def __post_init__(self) -> None:
        if not self.drain_interval > 0:
            raise ValueError("drain_interval must be above zero")


class MachineCore:
    """Reconciler of Machines at v1beta2. The workload cluster is the management cluster."""

    def __init__(self, settings: CoreSettings, context: ManagerContext) -> None:
        self._settings = settings
        self._client, self._clock = context.client, context.clock
        self._waits = Waits(context)
        cache = context.cache
        self._machines = cache.informer(MACHINES)
        self._machines.add_index(_BY_PROVIDER_ID, _machine_provider_ids)
        self._machines.add_index(_BY_CLUSTER, _cluster_names)
        self._nodes = cache.informer(NODES)
        self._nodes.add_index(_BY_PROVIDER_ID, _provider_ids)
        self._pods = cache.informer(PODS)
        self._pods.add_index(_BY_NODE, node_of)
        self.controller: Controller = context.controller(
            "simulatedcoremachine", self, records=self._waits.records, slow_loops=False
        )
        self.controller.watches(self._machines)
        self.controller.watches(self._nodes, self._on_node)
        # Only synced before the start: Cluster API does not react to Pods either, it checks them at an interval.
        self.controller.watches(self._pods, lambda _: ())
        self._clusters: KindSource = self.controller.watches_kind(
            cache.kinds, CLUSTER_KIND, cache.informer, self._on_cluster
        )
        self._tracker = ObjectTracker(context, self.controller, self._on_external)

    async def reconcile(self, key: Key) -> Result:
        obj = self._machines.get(key)
        if obj is None:
            return DONE
        if self._settings.watch_filter not in ("", obj.head.labels.get(f"{CORE_GROUP}/watch-filter")):
            return DONE
        body = obj.decode()
        cluster = self._cluster(Key(key.namespace, body["spec"]["clusterName"]))
        if cluster is None and not obj.head.deleting:
            return DONE  # As Cluster API: no finalizer, no phase, no adoption.
        if cluster is not None and not obj.head.deleting:
            obj = await ensure_finalizer(self._client, MACHINES, obj, FINALIZER)
        paused = PAUSED_ANNOTATION in obj.head.annotations or (cluster or {}).get("spec", {}).get("paused") is True
        if paused:
            machine = self._snapshot(obj.head, body, cluster, ExternalState(), ExternalState())
            await self._write_status(obj, machine, machine_status(machine, now=self._clock.now(), paused=True))
            return DONE
        bootstrap, infrastructure = (self._tracker.find(key.namespace, each) for each in _references(body["spec"]))
        if obj.head.deleting:
            return await self._reconcile_delete(obj, body, cluster, bootstrap, infrastructure)
        return await self._reconcile_normal(obj, body, cluster, bootstrap, infrastructure)

    async def _reconcile_normal(
        self,
        obj: Object,
        body: Mapping[str, Any],
        cluster: Mapping[str, Any] | None,
        bootstrap: ExternalObject,
        infrastructure: ExternalObject,
    ) -> Result:
        name = body["spec"]["clusterName"]
        obj = await self._label(obj, name, cluster)
        owner = owner_reference(MACHINES, obj)
        problems = [await self._tracker.adopt(found, owner, name) for found in (bootstrap, infrastructure)]
        externals = (
            _external(bootstrap, read_bootstrap, problems[0]),
            _external(infrastructure, read_infrastructure, problems[1]),
        )
        machine = self._snapshot(obj.head, body, cluster, *externals)
        patched = await self._copy_provider_values(obj, machine)
        if patched is not obj:
            obj = patched
            machine = self._snapshot(obj.head, obj.decode(), cluster, *externals)
        await self._write_status(obj, machine, machine_status(machine, now=self._clock.now()))
        if machine.node is not None:
            await self._mark_node(obj, machine)
        return _look_again(bootstrap, infrastructure)

    async def _label(self, obj: Object, name: str, cluster: Mapping[str, Any] | None) -> Object:
        """Set the Cluster label, and the Cluster as owner of a Machine that has none."""
        metadata: dict[str, Any] = {}
        if obj.head.labels.get(CLUSTER_LABEL) != name:
            metadata["labels"] = {CLUSTER_LABEL: name}
        if cluster is not None and not obj.head.owners:
            about = cluster["metadata"]
            entry = {"apiVersion": CLUSTERS.api_version, "kind": "Cluster", "name": name, "uid": about["uid"]}
            metadata["ownerReferences"] = [entry]
        if not metadata:
            return obj
        return await self._client.patch(MACHINES, obj.key, merge_patch({"metadata": metadata}, obj.head))

    async def _copy_provider_values(self, obj: Object, machine: MachineSnapshot) -> Object:
        """Copy the name of the bootstrap Secret and the providerID into the Machine's spec."""
        spec: dict[str, Any] = {}
        if machine.bootstrap.usable and (machine.spec.get("bootstrap") or {}).get("dataSecretName") is None:
            spec["bootstrap"] = {"dataSecretName": machine.bootstrap.value}
        if machine.infrastructure.usable and machine.spec.get("providerID") != machine.infrastructure.value:
            spec["providerID"] = machine.infrastructure.value
        if not spec:
            return obj
        return await self._client.patch(MACHINES, obj.key, merge_patch({"spec": spec}, obj.head))

    async def _mark_node(self, obj: Object, machine: MachineSnapshot) -> None:
        """Name the Machine on its Node, and copy the labels that are meant for the Node."""
        assert machine.node is not None
        wanted = {
            f"{CORE_GROUP}/cluster-name": str(machine.spec["clusterName"]),
            f"{CORE_GROUP}/cluster-namespace": obj.key.namespace,
            f"{CORE_GROUP}/machine": obj.key.name,
        }
        labels = {key: value for key, value in obj.head.labels.items() if _FOR_THE_NODE.match(key)}
        copied = machine.node.annotations.get(_COPIED_LABELS, "")
        if labels or copied:
            wanted[_COPIED_LABELS] = ",".join(sorted(labels))
        if wanted.items() <= machine.node.annotations.items() and labels.items() <= machine.node.labels.items():
            return
        change = {**dict.fromkeys(filter(None, copied.split(","))), **labels}
        patch = merge_patch({"metadata": {"annotations": wanted, "labels": change}})
        try:
            await self._client.patch(NODES, Key("", machine.node.name), patch)
        except NotFoundError:
            return

    async def _reconcile_delete(
        self,
        obj: Object,
        body: Mapping[str, Any],
        cluster: Mapping[str, Any] | None,
        bootstrap: ExternalObject,
        infrastructure: ExternalObject,
    ) -> Result:
        if FINALIZER not in obj.head.finalizers:
            return DONE
        for found in (bootstrap, infrastructure):
            await self._tracker.adopt(found, owner_reference(MACHINES, obj), body["spec"]["clusterName"])
        externals = _external(bootstrap, read_bootstrap), _external(infrastructure, read_infrastructure)
        machine = self._snapshot(obj.head, body, cluster, *externals)
        tearing_down = infrastructure.obj is None or infrastructure.obj.head.deleting
        if machine.infrastructure.usable and not tearing_down and not machine.spec.get("providerID"):
            # Cluster API also follows a join that ends after the Machine's deletion has begun.
            obj = await self._copy_provider_values(obj, machine)
            machine = self._snapshot(obj.head, obj.decode(), cluster, *externals)
        if machine.node is not None:
            await self._mark_node(obj, machine)
        step = next_deletion_step(machine, drained=False, now=self._clock.now())
        if (step.slow or in_slow_step(machine)) and (
            left := self._waits.due(obj, _DRAIN, self._settings.drain_interval)
        ):
            # Between two checks no timeout and no detached volume is noticed, but the Node is mirrored.
            last = find_condition(machine.status.get("conditions"), "Deleting") or {}
            deleting = (last["reason"], last.get("message", "")) if last.get("status") == "True" else (step.reason, "")
            await self._write_status(obj, machine, machine_status(machine, now=self._clock.now(), deleting=deleting))
            return Result(requeue_after=left)
        if step.action is DeletionAction.DRAIN:
            assert machine.node is not None
            remaining = await drain(self._client, machine.node, self._pods, _BY_NODE)
            if remaining:
                step = replace(step, message=f"{step.message}:\n{remaining}")
            else:
                following = next_deletion_step(machine, drained=True, now=self._clock.now())
                step = replace(following, started={**step.started, **following.started})
        await self._execute(obj, machine, step, bootstrap, infrastructure)
        if step.slow:
            return Result(requeue_after=self._settings.drain_interval)
        return _look_again(bootstrap, infrastructure)

    async def _execute(
        self,
        obj: Object,
        machine: MachineSnapshot,
        step: DeletionStep,
        bootstrap: ExternalObject,
        infrastructure: ExternalObject,
    ) -> None:
        status = machine_status(machine, now=self._clock.now(), deleting=(step.reason, step.message))
        if step.started:
            status["deletion"] = {**(status.get("deletion") or {}), **step.started}
        if step.action is not DeletionAction.REMOVE_FINALIZER:
            obj = await self._write_status(obj, machine, status)
        match step.action:
            case DeletionAction.DELETE_INFRASTRUCTURE:
                await self._tracker.delete(infrastructure)
            case DeletionAction.DELETE_BOOTSTRAP:
                await self._tracker.delete(bootstrap)
            case DeletionAction.DELETE_NODE if machine.node is not None:
                await self._client.delete(NODES, Key("", machine.node.name), uid=machine.node.uid)
            case DeletionAction.REMOVE_FINALIZER:
                await remove_finalizer(self._client, MACHINES, obj, FINALIZER)

    def _snapshot(
        self,
        head: Head,
        body: Mapping[str, Any],
        cluster: Mapping[str, Any] | None,
        bootstrap: ExternalState,
        infrastructure: ExternalState,
    ) -> MachineSnapshot:
        spec = body["spec"]
        provider_id = spec.get("providerID")
        nodes = self._nodes.by_index(_BY_PROVIDER_ID, provider_id) if provider_id else ()
        node = next(iter(nodes), None)
        about = cluster or {}
        return MachineSnapshot(
            head=head,
            spec=spec,
            status=body.get("status") or {},
            bootstrap=bootstrap,
            infrastructure=infrastructure,
            node=read_node(node.decode()) if node is not None else None,
            cluster_deleting="deletionTimestamp" in about.get("metadata", {}) or cluster is None,
            control_plane=bool((about.get("spec") or {}).get("controlPlaneRef")),
        )

    def _cluster(self, key: Key) -> dict[str, Any] | None:
        informer = cast("Informer | None", self._clusters.informer)
        found = informer.get(key) if informer is not None else None
        return found.decode() if found is not None else None

    async def _write_status(self, obj: Object, machine: MachineSnapshot, status: Mapping[str, Any]) -> Object:
        change = merge_diff(machine.status, status)
        if not change:
            return obj
        return await self._client.patch_status(MACHINES, obj.head, change)

    def _on_external(self, change: Change) -> Iterable[Key]:
        # As in controller-runtime, the owner before the change is enqueued too, and so adopts the object again.
        owners = (machine_owner(obj.head) for obj in (change.old, change.object) if obj is not None)
        return dict.fromkeys(Key(change.key.namespace, owner.name) for owner in owners if owner is not None)

    def _on_node(self, change: Change) -> Iterable[Key]:
        return [key for value in _provider_ids(change) for key in self._machines.keys_by_index(_BY_PROVIDER_ID, value)]

    def _on_cluster(self, change: Change) -> Iterable[Key]:
        return list(self._machines.keys_by_index(_BY_CLUSTER, str(change.key)))


def _references(spec: Mapping[str, Any]) -> tuple[ExternalReference | None, ExternalReference | None]:
    bootstrap = (spec.get("bootstrap") or {}).get("configRef")
    return ExternalReference.read(bootstrap), ExternalReference.read(spec.get("infrastructureRef"))


def _look_again(*externals: ExternalObject) -> Result:
    """Requeue for an object that is missing, or whose kind cannot be read: no event tells when that ends."""
    waits = [found.retry if found.problem else _LOOK_AGAIN for found in externals if found.retry is not None]
    return Result(requeue_after=min(filter(None, waits), default=None))


def _external(found: ExternalObject, read: Any, problem: str = "") -> ExternalState:
    problem = found.problem or problem
    if found.obj is None or found.resource is None:
        return ExternalState(problem=problem)
    external: ExternalState = read(found.contract, found.obj.head, found.obj.decode())
    return replace(external, problem=problem, kind=found.resource.kind)


def _provider_ids(change: Change) -> list[str]:
    value = (change.body.get("spec") or {}).get("providerID")
    return [value] if isinstance(value, str) and value else []


def _machine_provider_ids(change: Change) -> list[str] | None:
    # None leaves the index as it is, so a change of the status alone is not decoded.
    return None if change.same_generation else _provider_ids(change)


def _cluster_names(change: Change) -> list[str] | None:
    if change.same_generation:
        return None
    name = (change.body.get("spec") or {}).get("clusterName")
    return [str(Key(change.key.namespace, name))] if name else []


def build_core_machines(settings: CoreSettings, context: ManagerContext) -> Controller:
    """Build the Machine controller."""
    return MachineCore(settings, context).controller
