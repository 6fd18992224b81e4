"""The reconciler that the simulated providers share: it takes an object through the life that its spec scripts."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any, Generic, TypeVar, cast

from pydantic import ValidationError

from fivespot.runtime import (
    DONE,
    Change,
    ChangeType,
    Controller,
    Informer,
    Key,
    ManagerContext,
    Object,
    Resource,
    Result,
    TerminalError,
    ensure_finalizer,
    merge_diff,
    not_written_by,
    remove_finalizer,
)
from fivespot.runtime.reconcile import KindSource

from .kinds import KindFamily, LifeScript
from .lifecycle import (
    LifecycleAction,
    Provisioned,
    Waits,
    decide,
    with_ready,
)
from .views import (
    CLUSTER_KIND,
    MACHINE_KIND,
    PAUSED_ANNOTATION,
    ClusterState,
    MachineState,
    cluster_names,
    cluster_of,
    machine_owner,
    read_cluster,
    read_machine,
)

_BY_CLUSTER = "cluster"

Script = TypeVar("Script", bound=LifeScript)


class SimulatedProvider(Generic[Script]):
    """Reconciler of one simulated kind, with the Machines and Clusters around its objects.

    Subclasses override :meth:`blocked_reason`, :meth:`removal_blocked`, :meth:`needs_finalizer`, :meth:`provision`
    and :meth:`remove`.

    :param resource: the kind.
    :param script: the model of its spec.
    :param provisioned: the status fields that report the object as provisioned.
    """

    def __init__(
        self,
        resource: Resource,
        script: type[Script],
        family: KindFamily,
        context: ManagerContext,
        provisioned: Provisioned,
    ) -> None:
        self.resource = resource
        self.finalizer = f"{resource.qualified}/simulated"
        self.provisioned = provisioned
        self.family = family
        self.context = context
        self.client = context.client
        self.waits = Waits(context)
        self.objects: Informer = context.cache.informer(resource)
        self.objects.add_index(_BY_CLUSTER, cluster_names)
        self._script = script
        self.controller: Controller = context.controller(
            resource.kind.lower(), self, records=self.waits.records, slow_loops=False
        )
        self.controller.watches(self.objects, predicate=not_written_by(self.controller.name))
        kinds = context.cache.kinds
        self._machines: KindSource = self.controller.watches_kind(
            kinds, MACHINE_KIND, context.cache.informer, self.referred_by, _spec_changed
        )
        self._clusters: KindSource = self.controller.watches_kind(
            kinds, CLUSTER_KIND, context.cache.informer, self.in_cluster
        )

    async def reconcile(self, key: Key) -> Result:
        obj = self.objects.get(key)
        if obj is None:
            return DONE
        script = self.read_script(obj)
        machine = self.machine(obj)
        status = obj.decode().get("status") or {}
        decision = decide(
            script,
            deleting=obj.head.deleting,
            held=self.finalizer in obj.head.finalizers,
            provisioned=self.provisioned.reported(self.family.contract, status),
            paused=self.paused(obj),
            blocked_reason=self.blocked_reason(obj, script, machine),
            removal_blocked=self.removal_blocked(script, machine),
            remaining=partial(self.waits.remaining, obj),
        )
        if not obj.head.deleting and self.needs_finalizer(obj, script):
            # Added before anything is provisioned, as a real provider does, so that the deletion is always seen.
            obj = await ensure_finalizer(self.client, self.resource, obj, self.finalizer)
        if (lacking := self.lacking(script)) and decision.action is not LifecycleAction.NOTHING:
            await self.write_status(obj, status, status, lacking)
            return DONE
        match decision.action:
            case LifecycleAction.REMOVE:
                await self.remove(obj, script, status)
                await remove_finalizer(self.client, self.resource, obj, self.finalizer)
                return DONE
            case LifecycleAction.FAIL:
                await self.write_status(obj, status, status, script.failure)
                return DONE
            case LifecycleAction.PROVISION:
                return await self.provision(obj, script, machine, status)
            case LifecycleAction.NOTHING:
                return Result(requeue_after=decision.wait)

    # Overridden by kinds

    def blocked_reason(self, obj: Object, script: Script, machine: MachineState | None) -> str:
        """Name the prerequisite of provisioning that is missing; "" when there is none."""
        return ""

    def removal_blocked(self, script: Script, machine: MachineState | None) -> bool:
        """Whether a prerequisite of the removal is missing."""
        return False

    def lacking(self, script: Script) -> str:
        """Name what the spec lacks for any work on the object; "" when nothing."""
        return ""

    def needs_finalizer(self, obj: Object, script: Script) -> bool:
        """Whether the object carries our finalizer, so that its deletion can be scripted."""
        return script.delete != "Succeed" or script.delete_after_seconds > 0

    async def provision(
        self, obj: Object, script: Script, machine: MachineState | None, status: Mapping[str, Any]
    ) -> Result:
        """Provision the object, or keep it provisioned."""
        await self.write_status(obj, status, {**status, **self.provisioned.status(self.family.contract)})
        return DONE

    async def remove(self, obj: Object, script: Script, status: Mapping[str, Any]) -> None:
        """Remove what was created outside of the object."""

    # Used by kinds

    def read_script(self, obj: Object) -> Script:
        """Parse the spec.

        :raises TerminalError: it does not validate; only an edit can help.
        """
        try:
            return self._script.model_validate(obj.decode().get("spec") or {})
        except ValidationError as error:
            raise TerminalError(f"{obj.key}: {error}") from error

    def machine(self, obj: Object) -> MachineState | None:
        """The Machine that owns the object; None while none does, or it is not in the cache."""
        found = self.owning_machine(obj)
        return None if found is None else read_machine(found)

    def owning_machine(self, obj: Object) -> Object | None:
        """That Machine as it is stored."""
        owner = machine_owner(obj.head)
        informer = cast("Informer | None", self._machines.informer)
        if owner is None or informer is None:
            return None
        found = informer.get(Key(obj.key.namespace, owner.name))
        return found if found is not None and found.head.uid == owner.uid else None

    def cluster(self, key: Key | None) -> ClusterState | None:
        """The Cluster, None if it is not in the cache."""
        informer = cast("Informer | None", self._clusters.informer)
        if key is None or informer is None:
            return None
        found = informer.get(key)
        return read_cluster(found) if found is not None else None

    def paused(self, obj: Object) -> bool:
        """Whether the object is paused, by its own annotation or by its Cluster's spec."""
        cluster = self.cluster(cluster_of(obj.head))
        return PAUSED_ANNOTATION in obj.head.annotations or (cluster is not None and cluster.paused)

    def unready_reason(self, obj: Object, script: Script, machine: MachineState | None) -> str:
        """Explain why the object's Machine or Cluster is not ready for it; "" when it is."""
        if machine is None:
            return "no Machine owns it"
        if script.needs_version and not machine.spec.version:
            return "the Machine has no version"
        cluster = self.cluster(Key(obj.key.namespace, machine.cluster))
        ready = cluster is not None and cluster.infrastructure_ready
        return "" if ready else f"the infrastructure of Cluster {machine.cluster} is not ready"

    async def write_status(
        self, obj: Object, before: Mapping[str, Any], status: Mapping[str, Any], failure: str = ""
    ) -> None:
        """Write the status and its Ready condition in one patch; write nothing if nothing changed."""
        now = self.context.clock.now()
        after = with_ready(status, generation=obj.head.generation, now=now, failure=failure)
        change = merge_diff(before, after)
        if change:
            await self.client.patch_status(self.resource, obj.head, change)

    def referred_by(self, change: Change) -> Iterable[Key]:
        """The objects to look at again when a Machine changes."""
        spec = read_machine(change.object).spec
        references = (spec.infrastructure_ref, spec.bootstrap.config_ref)
        kind = self.resource.kind
        return [Key(change.key.namespace, ref.name) for ref in references if ref is not None and ref.kind == kind]

    def in_cluster(self, change: Change) -> Iterable[Key]:
        """The objects to look at again when a Cluster changes."""
        return [obj.key for obj in self.objects.by_index(_BY_CLUSTER, str(change.key))]


def _spec_changed(change: Change) -> bool:
    """Whether the fields of a Machine changed that a provider reads: not its status or annotations."""
    old = change.old
    return old is None or change.type is not ChangeType.MODIFIED or read_machine(old) != read_machine(change.object)
