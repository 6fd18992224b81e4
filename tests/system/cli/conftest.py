"""One system for the tests of a module, and a namespace on it for each test."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Iterator
from dataclasses import replace

import pytest
from structlog.testing import capture_logs

from fivespot.apiserver.verbs import reviews
from fivespot.cli.shared.cluster import flags
from fivespot.runtime import Connection
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import VirtualTimeLoop
from harness.providers import provider_crd
from support.fleet import SWITCHES
from support.rig import Rig, in_memory
from system.cli.lab import OWNERS, running_lab
from system.cli.obstacles import THIRD_PARTY

_numbers = itertools.count()


@pytest.fixture(scope="module")
def running() -> Iterator[tuple[asyncio.Runner, EmbeddedSystem]]:
    system, started, stop = EmbeddedSystem(), asyncio.Event(), asyncio.Event()

    async def host() -> None:
        async with system, system.manager():
            await system.cluster.install(provider_crd(THIRD_PARTY.kind))
            started.set()
            await stop.wait()

    # The controllers would log into the output of the commands.
    with capture_logs(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        task = runner.get_loop().create_task(host())
        runner.run(started.wait())
        yield runner, system
        stop.set()
        runner.get_loop().run_until_complete(task)


@pytest.fixture
def rig(running: tuple[asyncio.Runner, EmbeddedSystem], monkeypatch: pytest.MonkeyPatch) -> Rig:
    """A user in a namespace of their own, with a Cluster, an active ManualSchedule ``hours``, and ``web`` up."""
    runner, system = running
    namespace = runner.run(system.cluster.namespace(f"team-{next(_numbers)}"))
    rig = in_memory(
        system, "web", namespace, runner=runner, schedule="hours", defaults={"gracefulShutdownTimeout": "0s"}
    )

    async def connect(**_: object) -> Connection:
        return replace(system.cluster.connect("cli"), namespace=rig.namespace)

    monkeypatch.setattr(flags, "connect", connect)
    monkeypatch.setattr(
        flags.ClusterFlags, "run", lambda self, work, limit=flags.LIMIT: runner.run(self._connected(work, limit))
    )
    rig.do(system.add_cluster(rig.namespace))
    rig.of(SWITCHES, "hours").add({"enabled": True})
    rig.create()
    rig.wait(30)
    return rig


@pytest.fixture
def lab(monkeypatch):
    """A lab without servers, in which commands run as its first owner."""
    stop = asyncio.Event()

    async def host():
        async with running_lab(runner) as running:
            started.set_result(running)
            await stop.wait()

    async def connect(**_):
        return started.result().rig.cluster.connect("cli")

    monkeypatch.setitem(reviews._USER, "username", OWNERS[0])
    monkeypatch.setattr(flags, "connect", connect)
    monkeypatch.setattr(
        flags.ClusterFlags, "run", lambda self, work, limit=flags.LIMIT: runner.run(self._connected(work, limit))
    )
    with capture_logs(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        loop = runner.get_loop()
        started = loop.create_future()
        task = loop.create_task(host())
        yield loop.run_until_complete(started)
        stop.set()
        loop.run_until_complete(task)
