"""The command line beside a system that runs no manager, so that a status stays as a test has left it."""

import asyncio
from contextlib import AsyncExitStack

import pytest
from structlog.testing import capture_logs

from fivespot.cli.shared.cluster import flags
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import VirtualTimeLoop
from support.rig import in_memory


@pytest.fixture(scope="module")
def rig():
    system, stack = EmbeddedSystem(), AsyncExitStack()

    async def connect(**_):
        return system.cluster.connect("cli")

    def run(self, work, limit=None):
        return runner.run(self._connected(work, limit))

    with capture_logs(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner, pytest.MonkeyPatch.context() as patch:
        patch.setattr(flags, "connect", connect)
        patch.setattr(flags.ClusterFlags, "run", run)
        runner.run(stack.enter_async_context(system))
        yield in_memory(system, runner=runner)
        runner.run(stack.aclose())
