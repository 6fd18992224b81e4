"""The job of ``./dev bench peers`` through ``controller_for``, with the types of ``fivespot_runtime.py``.

Arguments: workers, number of Servers.
"""

from __future__ import annotations

import sys
from functools import partial
from typing import Any

from benchmarks.peers.fivespot_runtime import CHILDREN, SCHEDULES, SERVERS, FirstPass, Schedule, Server
from fivespot.operator import AlreadyExistsError, Key, ReconcileContext, Resource, controller_for
from fivespot.runtime import run


async def reconcile(first_pass: FirstPass, server: Server, context: ReconcileContext) -> dict[str, Any] | None:
    if (schedule := context.get(SCHEDULES, Key(context.key.namespace, server.spec.schedule))) is None:
        return None
    first_pass.note(context.object)
    active = schedule.read(Schedule).status.active
    if active and not server.status.on:
        return {"on": True, "children": {kind.kind: await create(kind, server, context) for kind in CHILDREN}}
    if server.status.on and not active:
        for kind in CHILDREN:
            await context.client.delete(kind, context.key, uid=server.status.children[kind.kind])
        return {"on": False, "children": None}
    return None


async def create(kind: Resource, server: Server, context: ReconcileContext) -> str:
    """Create a child unless it exists, and return its uid."""
    try:
        child = await context.create(kind, {"spec": server.spec.template})
    except AlreadyExistsError:
        child = await context.client.get(kind, context.key)
    return child.head.uid


if __name__ == "__main__":
    workers, first_pass = int(sys.argv[1]), FirstPass(int(sys.argv[2]))
    declared = controller_for(SERVERS, Server, partial(reconcile, first_pass), reads=[SCHEDULES], workers=workers)
    # Started as the plain program is, so that only the controllers differ.
    run(lambda manager: manager.add(declared), name="peer")
