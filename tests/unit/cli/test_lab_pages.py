"""The guides show what the commands print in a simulated lab. ``FIVESPOT_UPDATE_PAGES=1`` rewrites the pages."""

from __future__ import annotations

import asyncio

import pytest
from structlog.testing import capture_logs

from fivespot.apiserver.verbs import reviews
from fivespot.cli.cluster import flags
from fivespot.testing.virtual_time import VirtualTimeLoop
from support.transcript import compare_text
from unit.cli.lab import OWNERS, running_lab

HEALTHY = {}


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


def test_a_server_is_booked_freed_and_taken_back(lab):
    page = "guides/keep-a-server.md"
    lab.lend(HEALTHY)
    lab.until(2, "10:00")
    lab.replay(page, "Book it")
    lab.replay(page, "Cancel")
    lab.until(4, "21:00")
    assert lab.rig.named("lab-1").present()
    lab.replay(page, "Take it back")
    lab.until(4, "22:00")
    assert not lab.rig.named("lab-1").present()
    lab.replay(page, "Lend it again")
    lab.until(4, "22:05")
    assert lab.rig.named("lab-1").present()


def test_a_second_name_waits_for_its_server(lab):
    lab.lend(HEALTHY)
    lab.until(1, "20:00")
    lab.rig.named("spare").add(lab.rig.named("lab-1").get()["spec"])
    lab.until(1, "20:05")
    lab.replay("guides/servers.md", "Taking turns")


def test_a_node_says_how_long_it_has_left(lab):
    lab.lend(HEALTHY, announce=True)
    lab.until(2, "03:00")
    labels = lab.rig.named("lab-1").node()["metadata"]["labels"]
    lines = [f"{key}={labels[key]}" for key in sorted(labels) if key.endswith(("/minutes-left", "/until"))]
    compare_text("guides/jobs-that-fit.md", "at 03:00 the Node has", "\n".join(lines))
