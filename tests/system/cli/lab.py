"""The lab whose commands, messages and report the manual shows: guarded servers in March 2027, in virtual time."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

from fivespot.api import scheduledmachineset
from fivespot.cli.setup.demo.cluster import FAMILIES, add_cluster
from fivespot.cli.setup.demo.sample import HOURS, STAND_INS, ZONE, embedded_spec, remote_machine
from fivespot.controllers.messages.controller import add_messages
from fivespot.controllers.messages.settings import MessageSettings
from fivespot.controllers.scheduledmachine import Timings
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.controllers.scheduledmachineset import build as build_sets
from fivespot.runtime import Key
from fivespot.testing.cluster import EmbeddedCluster, RunningManager
from fivespot.testing.clusterapi import SimulatedHosts
from fivespot.testing.clusterapi.host import HostFault
from fivespot.testing.system import EmbeddedSystem
from support.messages import Post
from support.rig import Rig, in_memory
from support.transcript import replay_section

OWNERS = ("ana@example.com", "ben@example.com")
_CONTACT = "Platform team on 4711"
_DAY = 86_400


def march(day: int, time: str) -> datetime:
    """An instant in the lab's time zone. The first of March is a Monday."""
    return datetime.fromisoformat(f"2027-03-{day:02}T{time}").replace(tzinfo=ZoneInfo(ZONE)).astimezone(UTC)


def address(number: int) -> str:
    return f"192.0.2.{100 + number}"


class Lab:
    """The set ``lab``, which lends ``lab-1``, ``lab-2`` and so on from 19:00 to 07:00 on weekdays."""

    def __init__(self, rig: Rig, hosts: SimulatedHosts, stack: AsyncExitStack, manager: RunningManager) -> None:
        self.rig = rig
        self.manager = manager
        self._hosts = hosts
        self._stack = stack

    def lend(self, *scripts: dict[str, Any], **handback: Any) -> None:
        """Create the set, with one host for each script of the simulated provider."""
        window = {"days": ["mon-fri"], "start": "19:00", "end": "07:00"}
        self.rig.of(HOURS, "nights").add({"timezone": ZONE, "windows": [window]})
        template = {
            "clusterName": "prod",
            "schedule": {"apiVersion": HOURS.api_version, "kind": HOURS.kind, "name": "nights"},
            "nodeDrainTimeout": "10m",
            "handback": {"deadline": "0s", "enforceOnHost": True, **handback},
            "bootstrapSpec": embedded_spec(STAND_INS.bootstrap, {"version": "v1.34.4+k0s.0"}),
            "infrastructureSpec": remote_machine({"createAfterSeconds": 80}),
        }
        hosts = [
            {
                "name": f"lab-{number}",
                "owners": {"users": [OWNERS[(number - 1) % len(OWNERS)]]},
                "infrastructure": {"address": address(number), **script},
            }
            for number, script in enumerate(scripts, 1)
        ]
        self.rig.of(SETS, "lab").add({"template": {"spec": template}, "hosts": hosts})

    async def turn_messages_on(self, secret: Path) -> Post:
        post = Post(self.rig.cluster, secret, self._stack)
        settings = MessageSettings(str(secret), message_timezone=ZONE, owner_domains=("example.com",))
        manager = self.rig.cluster.manager(
            name="messages",
            setup=lambda manager: add_messages(manager, settings, post, namespace="default", contact=_CONTACT),
        )
        await self._stack.enter_async_context(manager)
        return post

    def start_next_manager(self) -> None:
        self.manager = self.rig.do(self._stack.enter_async_context(self.rig.manager()))

    def set_fault(self, number: int, fault: HostFault | None) -> None:
        """Begin a fault of a server, or end it."""
        host = self._hosts[address(number)]

        async def on_loop() -> None:
            if fault is None:
                host.recover()
            else:
                host.fail(fault)

        self.rig.do(on_loop())

    def take_back(self, number: int) -> None:
        async def on_loop() -> None:
            self._hosts[address(number)].take_back()

        self.rig.do(on_loop())

    def fail_join(self, number: int, failure: str) -> None:
        """Report a failure as k0smotron does, for a server whose script never lets it join."""
        machine = self.rig.do(self.rig.client.get(STAND_INS.machine, Key("default", f"lab-{number}")))
        status = {"failureMessage": f"failed to provision RemoteMachine: {failure}"}
        self.rig.do(self.rig.client.patch_status(STAND_INS.machine, machine.head, status))

    def until(self, day: int, time: str) -> None:
        async def sleep() -> None:
            await asyncio.sleep((march(day, time) - self.rig.cluster.clock.now()).total_seconds())

        self.rig.do(sleep())

    def run(self, command: str) -> str:
        output = self.rig.run(command.removeprefix("kubectl ").removeprefix("fivespot ")).output
        # The controllers act while the reader types the next command.
        self.rig.wait(10)
        return output

    def replay(self, page: str, section: str) -> None:
        replay_section(page, section, self.run)


@asynccontextmanager
async def running_lab(runner: asyncio.Runner) -> AsyncIterator[Lab]:
    """Run the controllers from noon of the first day. Periodic checks are rare, so that a month takes seconds."""
    hosts = SimulatedHosts()
    async with (
        EmbeddedCluster(start=march(1, "12:00"), stride=_DAY) as cluster,
        EmbeddedSystem(cluster, more_families=FAMILIES, hosts=hosts) as system,
    ):
        await cluster.install(scheduledmachineset.definition())
        await add_cluster(system)
        async with (
            system.manager(timings=Timings(clock_check=_DAY)) as manager,
            cluster.manager(build_sets, name="5spot-fleet"),
            AsyncExitStack() as stack,
        ):
            yield Lab(in_memory(system, runner=runner), hosts, stack, manager)
