"""Rigs on the whole system in memory and virtual time."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from fivespot.controllers.scheduledmachine import MachineSettings
from fivespot.runtime import Key
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.system import EmbeddedSystem
from support.embedded.api import MemoryApi
from support.fleet import add_switch

from .rig import Rig

KEY = Key("default", "web")


def in_memory(
    on: EmbeddedSystem | EmbeddedCluster, name: str = KEY.name, namespace: str = KEY.namespace, **fields: Any
) -> Rig:
    """Return a rig on a system or a bare cluster, in which nothing is created yet; ``fields`` are those of ``Rig``.

    Its schedule is the ManualSchedule ``web``, and its machines have the default grace period.
    """
    given = {"cluster": on, "schedule": "web", "defaults": {}}
    if isinstance(on, EmbeddedSystem):
        given |= {"system": on, "cluster": on.cluster, "family": on.family, "manager": on.manager}
    runner = fields.get("runner")
    api = MemoryApi(given["cluster"].server, runner and runner.run, user_agent="test")
    return Rig(api, namespace, name, **(given | fields))


@asynccontextmanager
async def one_machine(
    cluster: EmbeddedCluster, *, on: bool = True, settings: dict[str, Any] | None = None, **spec: Any
) -> AsyncIterator[Rig]:
    """Run the system with one machine and a manager that has worked on it for a minute."""
    async with EmbeddedSystem(cluster) as system:
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=on)
        rig = in_memory(system)
        rig.create(**spec)
        async with rig.manager(machine_settings=MachineSettings(**(settings or {}))) as rig.running:
            await asyncio.sleep(60)
            yield rig
