"""Finds the servers that k0smotron has not finished with. It has a few workers, and no time limit for a server."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from fivespot.api import names
from fivespot.lending.child_kinds import K0SMOTRON_WORKERS, REMOTE_MACHINE
from fivespot.lending.cluster_api import MACHINE_KIND, MachineView, read_machine
from fivespot.runtime import ApiError, Key, Object
from fivespot.runtime.errors import ProtocolError
from fivespot.views.reader import ClusterReader


def awaits_clean_up(machine: MachineView) -> bool:
    """Whether Cluster API waits for k0smotron to clean a Machine's server up."""
    return _is_remote(machine) and machine.deleting_reason == "WaitingForInfrastructureDeletion"


class ProviderQueue:
    """The Machines that k0smotron has to clean up or to join. They are listed when they are first asked for."""

    def __init__(self, reader: ClusterReader) -> None:
        self._reader = reader
        self._queues: dict[str | None, list[Key] | None] = {}

    async def occupying(self, key: Key) -> tuple[Key, ...]:
        """Return the other Machines, the longest wait first; none if they are too few to occupy every worker."""
        queue = await self._queue(None) or await self._queue(key.namespace) or []
        others = tuple(each for each in queue if each != key)
        return others if len(others) >= K0SMOTRON_WORKERS else ()

    async def _queue(self, namespace: str | None) -> list[Key] | None:
        if namespace not in self._queues:
            self._queues[namespace] = None
            with suppress(ApiError):
                if (resource := await self._reader.resource(MACHINE_KIND)) is not None:
                    self._queues[namespace] = _unfinished(await self._reader.objects(resource, namespace))
        return self._queues[namespace]


def _unfinished(objects: Iterable[Object]) -> list[Key]:
    since: dict[Key, str] = {}
    for obj in objects:
        with suppress(ProtocolError):
            machine = read_machine(obj)
            if not machine.paused and (awaits_clean_up(machine) or _awaits_join(machine)):
                since[obj.key] = obj.head.deletion_timestamp or obj.head.creation_timestamp or ""
    return sorted(since, key=lambda key: since[key])


def _awaits_join(machine: MachineView) -> bool:
    has_data = machine.bootstrap_data not in ("", names.NO_BOOTSTRAP_DATA)
    return _is_remote(machine) and has_data and not (machine.provisioned or machine.deleting)


def _is_remote(machine: MachineView) -> bool:
    return machine.infrastructure is not None and machine.infrastructure.group_kind.kind == REMOTE_MACHINE
