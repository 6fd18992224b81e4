"""The examples on the page about the SDK are working providers, and so are those of the last release's page."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

from aiohttp import web
from aiohttp.test_utils import RawTestServer
from prometheus_client import REGISTRY

from compat import LAST_RELEASE, read_record
from fivespot.providers.sdk import (
    SECRETS,
    Context,
    Key,
    Verdict,
    build_controller,
)
from fivespot.providers.sdk.context import NoDependencies
from fivespot.testing.cluster import EmbeddedCluster
from support.doc_pages import python_files
from support.rig import in_memory

NOON = datetime(2026, 12, 1, 12, tzinfo=UTC)
HOUR, MINUTE, SECOND = timedelta(hours=1), timedelta(minutes=1), timedelta(seconds=1)


PAGE = Path(__file__).parents[4] / "docs" / "develop" / "provider-sdk.md"


EXAMPLES = python_files(PAGE)
RELEASED = read_record(LAST_RELEASE, "programs")


class WithToken(NoDependencies):
    def get(self, resource, key):
        return {"data": {"token": "c2VjcmV0"}}


async def test_the_example_stays_active_for_half_an_hour() -> None:
    queue, spaces = _run(EXAMPLES["busy.py"], "BUSY")
    assert (queue.asynchronous, queue.poll, queue.takes_context) == (True, 30, True)
    assert queue.definition()["spec"]["names"]["kind"] == "BusyQueue"
    length = 150.0

    async def length_of(session: None, queue: str, token: str) -> float:
        return length

    spaces["length_of"] = length_of
    spec = spaces["BusySpec"](queue="builds")
    context = Context("ns", "q", reader=WithToken())
    assert await queue.decide(spec, NOON, context) == Verdict(True, reason="Busy")
    length = 0.0
    context = Context("ns", "q", active=True, since=NOON, reader=WithToken())
    held = await queue.decide(spec, NOON + 10 * MINUTE, context)
    assert held == Verdict(True, reason="Busy", again=NOON + 30 * MINUTE)
    assert await queue.decide(spec, NOON + 30 * MINUTE, context) == Verdict(False, reason="Idle")


def _run(text: str, name: str) -> tuple[Any, dict[str, Any]]:
    spaces: dict[str, Any] = {"__name__": "example"}
    # Not the path: pydantic would tokenize the page as Python in search of docstrings.
    exec(compile(text, f"<{PAGE.name}>", "exec"), spaces)
    REGISTRY.unregister(spaces["READS"])
    return spaces[name], spaces


async def test_the_rooms_share_one_request(monkeypatch) -> None:
    requests = []

    async def table(request: web.Request) -> web.Response:
        requests.append(request)
        return web.json_response({"north": True, "south": False})

    spaces: dict[str, Any] = {"__name__": "example"}
    exec(compile(EXAMPLES["rooms.py"], f"<{PAGE.name}>", "exec"), spaces)
    provider = spaces["ROOMS"]
    async with RawTestServer(table) as service, EmbeddedCluster() as cluster:
        monkeypatch.setenv("ROOMS_URL", str(service.make_url("/")))
        await cluster.install(provider.definition())
        rooms = [in_memory(cluster).of(provider.resource, name) for name in ("north", "south", "nroth")]
        for schedule in rooms:
            schedule.add({"room": schedule.name})
        async with cluster.manager(partial(build_controller, provider)):
            await cluster.until(lambda: all(each.state("Ready") for each in rooms), within=30)
    assert ([each.state("Ready")[1] for each in rooms], len(requests)) == (["Active", "Inactive", "NoSuchRoom"], 1)


async def test_the_example_of_the_last_release_gets_a_verdict_from_its_source(monkeypatch) -> None:
    async def length(request: web.Request) -> web.Response:
        return web.json_response({"length": 140})

    provider, _ = _run(RELEASED["pages/busy.py"], "BUSY")
    async with RawTestServer(length) as service, EmbeddedCluster() as cluster:
        monkeypatch.setenv("QUEUE_URL", str(service.make_url("/")))
        await cluster.install(provider.definition())
        await cluster.client.apply(SECRETS, Key("default", "queue-token"), {"stringData": {"token": "made-up"}})
        builds = in_memory(cluster).of(provider.resource, "builds")
        builds.add({"queue": "linux"})
        async with cluster.manager(partial(build_controller, provider)):
            await cluster.until(lambda: builds.state("Ready") == ("True", "Busy"), within=30)
