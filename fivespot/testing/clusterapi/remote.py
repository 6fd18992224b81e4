"""A simulated infrastructure provider with the habits of k0smotron's RemoteMachine controller.

It watches nothing but its own objects. Whatever else it lacks, be it a Machine, bootstrap data, a free host or the
Secret with the SSH key, it finds only at its next attempt, and it doubles the delay between attempts up to a quarter of
an hour. It needs all of these but the host for a removal too.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

from fivespot.runtime import (
    DONE,
    Change,
    Controller,
    Key,
    ManagerContext,
    NotFoundError,
    Object,
    Result,
    ensure_finalizer,
    merge_patch,
)
from fivespot.testing._objects import SECRETS

from .hosts import SimulatedHosts
from .kinds import KindFamily, MachineScript, PooledHost, RemoteScript
from .providers import MachineProvider
from .workload import Workload

_FINALIZER: Final = "remotemachine.k0smotron.io/finalizer"
_FIRST_DELAY, _LONGEST_DELAY = 0.005, 1000.0
"""Seconds; the defaults of controller-runtime."""


class RemoteMachineProvider(MachineProvider):
    """Follows an object's script once it has all that k0smotron needs. Failures are reported in k0smotron's words."""

    def __init__(
        self,
        family: KindFamily,
        workload: Workload | None,
        context: ManagerContext,
        hosts: SimulatedHosts | None = None,
    ) -> None:
        super().__init__(family, workload, context, hosts)
        self.finalizer = _FINALIZER

    def referred_by(self, change: Change) -> Iterable[Key]:
        return ()

    def in_cluster(self, change: Change) -> Iterable[Key]:
        return ()

    async def reconcile(self, key: Key) -> Result:
        obj = self.objects.get(key)
        if obj is None:
            return DONE
        if not obj.head.deleting:
            obj = await ensure_finalizer(self.client, self.resource, obj, self.finalizer)
        machine = self.machine(obj)
        if machine is not None and self.paused(obj):
            return DONE
        if machine is None or self.unready_reason(obj, self.read_script(obj), machine) or not machine.bootstrapped:
            return self._back_off(obj)
        cluster = self.cluster(Key(key.namespace, machine.cluster))
        if cluster is not None and cluster.infrastructure_lost:
            return self._back_off(obj)
        if failure := await self._prepare(obj):
            obj = self.objects.get(key) or obj
            status = obj.decode().get("status") or {}
            await self.write_status(obj, status, status, failure)
            return self._back_off(obj)
        self.waits.records.of(obj).pop("delay", None)
        return await super().reconcile(key)

    async def remove(self, obj: Object, script: MachineScript, status: Mapping[str, Any]) -> None:
        await super().remove(obj, script, status)
        for host in await self.client.list(self.family.pooled, obj.key.namespace):
            if _reserved_for(host) == obj.key.name:
                await self.client.patch_status(self.family.pooled, host.head, {"reserved": False, "machineRef": None})

    def _back_off(self, obj: Object) -> Result:
        record = self.waits.records.of(obj)
        delay = record.get("delay", _FIRST_DELAY)
        record["delay"] = min(2 * delay, _LONGEST_DELAY)
        return Result(requeue_after=delay)

    async def _prepare(self, obj: Object) -> str:
        """Get a host and its key; return why that failed, or ""."""
        script = RemoteScript.model_validate(obj.decode().get("spec") or {})
        secret = script.ssh_key_ref.name
        if script.pool and not obj.head.deleting:
            host = await self._reserve(obj.key, script.pool)
            if host is None:
                return "free pooled machine not found"
            secret = host.machine.ssh_key_ref.name
            if (script.address, script.ssh_key_ref.name) != (host.machine.address, secret):
                change = {"spec": host.machine.model_dump(by_alias=True)}
                await self.client.patch(self.resource, obj.key, merge_patch(change, obj.head))
        return "" if await self._exists(Key(obj.key.namespace, secret)) else f'Secret "{secret}" not found'

    async def _reserve(self, key: Key, pool: str) -> PooledHost | None:
        """Return the host that is reserved under this name, or else reserve the first free one."""
        listed = sorted(await self.client.list(self.family.pooled, key.namespace), key=lambda host: host.key)
        hosts = [host for host in listed if host.decode()["spec"]["pool"] == pool]
        host = next((host for name in (key.name, "") for host in hosts if _reserved_for(host) == name), None)
        if host is None:
            return None
        if not _reserved_for(host):
            # The version makes one of two workers fail that have chosen the same host.
            status = {"reserved": True, "machineRef": {"name": key.name, "namespace": key.namespace}}
            change = merge_patch({"status": status}, host.head)
            await self.client.patch(self.family.pooled, host.key, change, subresource="status")
        return PooledHost.model_validate(host.decode()["spec"])

    async def _exists(self, secret: Key) -> bool:
        if not secret.name:
            return False
        try:
            await self.client.get(SECRETS, secret, metadata_only=True)
        except NotFoundError:
            return False
        return True


def _reserved_for(host: Object) -> str:
    status = host.decode().get("status") or {}
    return str(status["machineRef"]["name"]) if status.get("reserved") else ""


def build_remote_machines(
    family: KindFamily, workload: Workload | None, context: ManagerContext, hosts: SimulatedHosts | None = None
) -> Controller:
    """The controller of a remote family's infrastructure machines."""
    return RemoteMachineProvider(family, workload, context, hosts).controller
