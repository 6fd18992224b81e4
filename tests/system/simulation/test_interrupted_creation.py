"""Each of the three creations goes wrong in each way, with an edit, a close and a restart in every combination.

The infrastructure provider is the unforgiving one: it releases only what a Machine with bootstrap data owns.
"""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from dataclasses import dataclass
from itertools import product

import pytest

from fivespot.runtime import Key, merge_patch
from fivespot.testing.faults import Fail, HalfOpen, Reset, Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import run_virtual
from support.fleet import SCHEDULED_MACHINES, SWITCHES, add_machine, add_switch, turn

from .checker import Checker

FAULTS = {"refused": Fail(422), "failing": Fail(500), "unanswered": HalfOpen(), "answer lost": Reset(after=True)}
EVENTS = list(product((False, True), repeat=3))


@dataclass
class OfCreations:
    """A fault that the dry runs ahead of a creation do not reveal."""

    fault: object
    met: int = 0

    async def apply(self, request, handler):
        if request.parameter("dryRun"):
            return await handler(request)
        self.met += 1
        return await self.fault.apply(request, handler)


async def play(resource, fault, *, edit, close, restart):
    async with EmbeddedSystem() as system, AsyncExitStack() as managers:
        checker, family = Checker(system), system.family
        await system.add_cluster("default")
        await add_switch(system, "web", enabled=False)
        scripts = {
            "bootstrapSpec": (family.bootstrap, {"createAfterSeconds": 30}),
            "infrastructureSpec": (family.machine, {"unforgiving": True}),
        }
        templates = {
            field: {"apiVersion": kind.api_version, "kind": kind.kind, "spec": script}
            for field, (kind, script) in scripts.items()
        }
        await add_machine(system, "web", "web", kind=SWITCHES.kind, gracefulShutdownTimeout="0s", **templates)
        running = await managers.enter_async_context(system.manager())
        await asyncio.sleep(5)
        creations = OfCreations(fault)
        system.cluster.faults.add(Rule(creations, verb="create", resource=resource))
        await turn(system, "web", on=True)
        await asyncio.sleep(5)
        assert creations.met
        if restart:
            await running.kill()
        if edit:
            change = merge_patch({"spec": {"machineTemplate": {"labels": {"edited": "yes"}}}})
            await system.cluster.client.patch(SCHEDULED_MACHINES, Key("default", "web"), change)
        if close:
            await turn(system, "web", on=False)
        if restart:
            await managers.enter_async_context(system.manager())
        await asyncio.sleep(5)
        system.cluster.faults.clear()
        await asyncio.sleep(240)
        return checker.violations + checker.unsettled()


@pytest.mark.long(in_ci=[0, 1])
@pytest.mark.contract("B1.1", "B9.1")
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("resource", ["simulatedbootstraps", "machines", "simulatedmachines"])
def test_an_interrupted_creation_ends_as_wanted(resource, fault):
    found = {
        (edit, close, restart): run_virtual(play(resource, FAULTS[fault], edit=edit, close=close, restart=restart))
        for edit, close, restart in EVENTS
    }
    assert not {events: problems for events, problems in found.items() if problems}
