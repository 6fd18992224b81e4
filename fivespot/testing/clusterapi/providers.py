"""The simulated bootstrap, infrastructure and control plane providers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from fivespot.lending.guard_marks import read_mark
from fivespot.runtime import (
    DONE,
    AlreadyExistsError,
    Change,
    Client,
    Controller,
    Key,
    ManagerContext,
    Object,
    Resource,
    Result,
    merge_patch,
    owner_reference,
)
from fivespot.testing._objects import SECRETS, delete_by_name

from .host import SimulatedHost
from .hosts import SimulatedHosts
from .kinds import BootstrapScript, KindFamily, LifeScript, MachineScript
from .lifecycle import (
    BOOTSTRAP,
    CONTROL_PLANE,
    INFRASTRUCTURE,
)
from .reconciler import SimulatedProvider
from .views import (
    CLUSTER_LABEL,
    MachineState,
    cluster_of,
    machine_owner,
)
from .workload import (
    NODES,
    Workload,
    node_addresses,
    node_body,
    node_name,
    provider_id,
    register_node,
    set_node_ready,
)

_NODE = "node"
_NODE_READY = "nodeReady"
_JOIN_AGAIN = 60.0


class BootstrapProvider(SimulatedProvider[BootstrapScript]):
    """Writes a bootstrap Secret for every object that a Machine owns, in a Cluster that is ready."""

    def __init__(self, family: KindFamily, context: ManagerContext) -> None:
        super().__init__(family.bootstrap, BootstrapScript, family, context, BOOTSTRAP)
        self._infrastructure = context.cache.informer(family.machine)
        self.controller.watches(self._infrastructure, self._waiting_for)

    def _waiting_for(self, change: Change) -> Iterable[Key]:
        found = self.objects.get(change.key)
        return [change.key] if found is not None and self.read_script(found).needs_infrastructure else []

    def blocked_reason(self, obj: Object, script: BootstrapScript, machine: MachineState | None) -> str:
        if script.needs_infrastructure:
            found = self._infrastructure.get(obj.key)
            if found is None or machine_owner(found.head) is None:
                return "the Machine has no infrastructure object yet"
        return self.unready_reason(obj, script, machine)

    def needs_finalizer(self, obj: Object, script: BootstrapScript) -> bool:
        return machine_owner(obj.head) is not None and super().needs_finalizer(obj, script)

    async def provision(
        self, obj: Object, script: BootstrapScript, machine: MachineState | None, status: Mapping[str, Any]
    ) -> Result:
        if machine is not None:
            secret = await self._write_secret(obj, machine)
            after = {**status, "dataSecretName": secret, **self.provisioned.status(self.family.contract)}
            await self.write_status(obj, status, after)
        return DONE

    async def _write_secret(self, obj: Object, machine: MachineState) -> str:
        body = secret_body(obj, self.resource, machine.cluster)
        name: str = body["metadata"]["name"]
        if (obj.decode().get("status") or {}).get("dataSecretName") != name:
            # One may be left by an earlier run that did not write the status; the name contains the object's uid.
            with suppress(AlreadyExistsError):
                await self.client.create(SECRETS, body)
        return name


def secret_body(obj: Object, resource: Resource, cluster: str) -> dict[str, Any]:
    """The Secret with the bootstrap data, owned by the object."""
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {
            "name": f"{obj.key.name}-{obj.head.uid[:8]}",
            "namespace": obj.key.namespace,
            "labels": {CLUSTER_LABEL: cluster},
            "ownerReferences": [owner_reference(resource, obj)],
        },
        "type": "cluster.x-k8s.io/secret",
        "stringData": {"value": "#cloud-config\n", "format": "cloud-config"},
    }


def build_bootstraps(family: KindFamily, context: ManagerContext) -> Controller:
    """The controller of a family's bootstrap objects."""
    return BootstrapProvider(family, context).controller


class ControlPlaneProvider(SimulatedProvider[LifeScript]):
    """Initializes a control plane that is managed externally, without waiting for its Cluster."""

    async def provision(
        self, obj: Object, script: LifeScript, machine: MachineState | None, status: Mapping[str, Any]
    ) -> Result:
        # Without this field Cluster API watches no Nodes of the cluster, and neither drains nor deletes them.
        after = {**status, "externalManagedControlPlane": True, **self.provisioned.status(self.family.contract)}
        if self.family.contract == "v1beta1":
            after["ready"] = True
        await self.write_status(obj, status, after)
        return DONE


def build_clusters(family: KindFamily, context: ManagerContext) -> Controller:
    """The controller of a family's infrastructure clusters, which do not wait for their Cluster."""
    return SimulatedProvider(family.cluster, LifeScript, family, context, INFRASTRUCTURE).controller


def build_control_planes(family: KindFamily, context: ManagerContext) -> Controller:
    """The controller of a family's control planes."""
    return ControlPlaneProvider(family.control_plane, LifeScript, family, context, CONTROL_PLANE).controller


class MachineProvider(SimulatedProvider[MachineScript]):
    """Provisions a machine for every object that a Machine owns, once the Cluster is ready and bootstrap data exist.

    The status records the Node (``node``) and its last readiness (``nodeReady``), so that a Node which somebody deleted
    is not registered again: a kubelet registers when it starts.

    :param workload: workload cluster of each Cluster; None if it is the management cluster.
    :param hosts: the servers that machines with an ``address`` join from.
    """

    def __init__(
        self,
        family: KindFamily,
        workload: Workload | None,
        context: ManagerContext,
        hosts: SimulatedHosts | None = None,
    ) -> None:
        super().__init__(family.machine, MachineScript, family, context, INFRASTRUCTURE)
        self._workload = workload
        self._hosts = hosts
        self._bootstraps = None if hosts is None else context.cache.informer(family.bootstrap)

    def blocked_reason(self, obj: Object, script: MachineScript, machine: MachineState | None) -> str:
        bootstrapped = machine is not None and machine.bootstrapped and not machine.without_data
        return self.unready_reason(obj, script, machine) or (
            "" if bootstrapped else "the bootstrap data do not exist yet"
        )

    def removal_blocked(self, script: MachineScript, machine: MachineState | None) -> bool:
        return script.unforgiving and (machine is None or not machine.bootstrapped)

    def lacking(self, script: MachineScript) -> str:
        return "" if script.credentials else "the Secret with the SSH key does not exist"

    def needs_finalizer(self, obj: Object, script: MachineScript) -> bool:
        return script.unforgiving or machine_owner(obj.head) is not None

    async def provision(
        self, obj: Object, script: MachineScript, machine: MachineState | None, status: Mapping[str, Any]
    ) -> Result:
        after = dict(status)
        if not self.provisioned.reported(self.family.contract, status):
            if failure := self._join(obj):
                await self.write_status(obj, status, status, failure)
                return Result(requeue_after=_JOIN_AGAIN)
            if script.provider_id is None:
                patch = merge_patch({"spec": {"providerID": provider_id(obj)}}, obj.head)
                obj = await self.client.patch(self.resource, obj.key, patch)
            after |= {"addresses": node_addresses(obj), **self.provisioned.status(self.family.contract)}
        wait = await self._keep_node(obj, script, machine, after)
        await self.write_status(obj, status, after)
        return Result(requeue_after=wait)

    async def _keep_node(
        self, obj: Object, script: MachineScript, machine: MachineState | None, status: dict[str, Any]
    ) -> float | None:
        """Register the Node and set its readiness when due, recorded in ``status``; return the seconds to wait."""
        node = script.node
        if not node.create or machine is None:
            return None
        if left := self.waits.remaining(obj, "node", node.create_after_seconds):
            return left
        left = self.waits.remaining(obj, "node ready", node.ready_after_seconds)
        ready, now = node.ready and left == 0, self.context.clock.now()
        client = self._client_of(Key(obj.key.namespace, machine.cluster))
        if _NODE not in status:
            if not await register_node(client, node_body(obj, node, ready=ready, now=now)):
                # Registered by a run whose status write failed, perhaps under another script.
                await set_node_ready(client, node_name(obj), ready=ready, now=now)
        elif status.get(_NODE_READY) is not ready:
            await set_node_ready(client, status[_NODE], ready=ready, now=now)
        status |= {_NODE: node_name(obj), _NODE_READY: ready}
        return left or None

    async def remove(self, obj: Object, script: MachineScript, status: Mapping[str, Any]) -> None:
        if (host := self._host(obj)) is not None:
            host.clean_up()
        cluster = cluster_of(obj.head)
        if script.node.remove and cluster is not None and _NODE in status:
            await delete_by_name(self._client_of(cluster), NODES, Key("", status[_NODE]))

    def _host(self, obj: Object) -> SimulatedHost | None:
        if self._hosts is None or not (address := (obj.decode().get("spec") or {}).get("address")):
            return None
        return self._hosts[address]

    def _join(self, obj: Object) -> str:
        """Join from the machine's server, if it has one; return why that failed, or ""."""
        host = self._host(obj)
        machine = None if host is None else self.owning_machine(obj)
        if host is None or machine is None:
            return ""
        node = node_name(obj)
        refusal = host.check_clean(node) if self._expects_clean(machine.key) else ""
        return refusal or host.join(node, read_mark(machine.head))

    def _expects_clean(self, machine: Key) -> bool:
        """As on a real server, only the commands of the join can say so."""
        bootstrap = None if self._bootstraps is None else self._bootstraps.get(machine)
        return bootstrap is not None and " expect-clean=yes " in str(bootstrap.decode().get("spec"))

    def _client_of(self, cluster: Key) -> Client:
        return self.client if self._workload is None else self._workload(cluster)


def build_machines(
    family: KindFamily, workload: Workload | None, context: ManagerContext, hosts: SimulatedHosts | None = None
) -> Controller:
    """The controller of a family's infrastructure machines."""
    return MachineProvider(family, workload, context, hosts).controller
