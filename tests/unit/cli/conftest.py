"""One system for the tests of a module, and a namespace on it for each test."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Iterator
from dataclasses import replace

import pytest
from structlog.testing import capture_logs

from fivespot.cli.cluster import flags
from fivespot.runtime import Connection
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import VirtualTimeLoop
from harness.providers import provider_crd
from simulation.fleet import SWITCHES
from unit.cli.cluster.terminal import THIRD_PARTY, Terminal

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
def terminal(running: tuple[asyncio.Runner, EmbeddedSystem], monkeypatch: pytest.MonkeyPatch) -> Terminal:
    runner, system = running
    terminal = Terminal(runner, system, runner.run(system.cluster.namespace(f"team-{next(_numbers)}")))

    async def connect(**_: object) -> Connection:
        return replace(system.cluster.connect("cli"), namespace=terminal.namespace)

    monkeypatch.setattr(flags, "connect", connect)
    monkeypatch.setattr(
        flags.ClusterFlags, "run", lambda self, work, limit=flags.LIMIT: runner.run(self._connected(work, limit))
    )
    terminal.do(system.add_cluster(terminal.namespace))
    terminal.create(SWITCHES, "hours", {"enabled": True})
    terminal.add_machine("web")
    terminal.wait(30)
    return terminal
