"""Commands send independent requests at the same time, and answer as if they had sent them in turn."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from aiohttp import test_utils, web

from fivespot.api import names
from fivespot.apiserver import kubeconfig, write_kubeconfig
from fivespot.cli.completion import kubectl_completions
from fivespot.cli.shared.cluster.flags import ClusterFlags
from fivespot.runtime.client import Request, Response
from fivespot.runtime.errors import DeadlineError
from fivespot.testing.cluster.transport import ServerTransport
from support.rig import Rig

ROUND_TRIP = 0.125
"""Seconds of virtual time."""

Obstacle = Callable[[Request], Awaitable[Response | None]]


@dataclass
class Link:
    """The way from the command line to the server. An obstacle may answer in the server's place."""

    rig: Rig
    obstacle: Obstacle | None = None
    sent: list[Request] = field(default_factory=list)
    writing: int = 0
    most_writing: int = 0

    def round_trips(self, line: str) -> int:
        self.sent.clear()
        begun = self.rig.runner.get_loop().time()
        if line == "completion":
            assert "web" in self.complete()
        else:
            assert self.rig.run(line).stdout
        return round((self.rig.runner.get_loop().time() - begun) / ROUND_TRIP)

    def complete(self) -> list[str]:
        return kubectl_completions(["why", ""])[:-1]


@pytest.fixture
def link(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> Link:
    link, send = Link(rig), ServerTransport.request

    async def request(transport: ServerTransport, request: Request) -> Response:
        if transport._user_agent != "cli":
            return await send(transport, request)
        link.sent.append(request)
        link.writing += request.method == "PATCH"
        link.most_writing = max(link.most_writing, link.writing)
        try:
            await asyncio.sleep(ROUND_TRIP)
            return (link.obstacle and await link.obstacle(request)) or await send(transport, request)
        finally:
            link.writing -= request.method == "PATCH"

    monkeypatch.setattr(ServerTransport, "request", request)
    return link


def hanging(part: str) -> Obstacle:
    async def obstacle(request: Request) -> None:
        if part in request.path:
            await asyncio.Event().wait()

    return obstacle


def failing(part: str, status: int) -> Obstacle:
    async def obstacle(request: Request) -> Response | None:
        return Response(status, {}, b"no") if part in request.path else None

    return obstacle


def add_machines(rig: Rig, count: int) -> list[str]:
    """Add machines that stay down, because their schedule does not exist."""
    added = [f"m{number}" for number in range(count)]
    for name in added:
        rig.named(name).create("none")
    rig.wait(5)
    return added


def test_daily_commands_wait_for_few_round_trips(link: Link) -> None:
    most = {
        "why web": 5,
        "why --all": 5,
        "tree": 7,
        "completion": 4,
        f"doctor -n {link.rig.namespace}": 14,
        "override set manualschedule/hours --off --for 1h --dry-run": 7,
    }
    found = {line: link.round_trips(line) for line in most}
    assert {line: trips for line, trips in found.items() if trips > most[line]} == {}


def test_the_look_at_the_nodes_of_a_machine_that_is_down_takes_no_round_trip_of_its_own(link: Link) -> None:
    lines = ("why --all", "tree")
    lent = [link.round_trips(line) for line in lines]
    assert not any(each.path.endswith("/nodes") for each in link.sent)
    link.rig.edit(enabled=False)
    link.rig.wait(60)
    for line, most in zip(lines, lent, strict=True):
        assert link.round_trips(line) <= most
        assert sum(each.path.endswith("/nodes") for each in link.sent) == 1


def test_reading_ahead_repeats_nothing_and_adds_only_discovery(link: Link, monkeypatch: pytest.MonkeyPatch) -> None:
    def asked(line: str) -> list[str]:
        link.round_trips(line)
        # Discovery ends at /apis/GROUP/VERSION.
        return sorted(f"{each.method} {each.path} {each.query}" for each in link.sent if each.path.count("/") > 3)

    lines = ("why web", "tree", "tree web", "completion", "hold web --for 1h --dry-run", "doctor --check machines")
    ahead = {line: asked(line) for line in lines}
    monkeypatch.setattr(ClusterFlags, "reading_ahead", lambda flags, *_: flags)
    assert ahead == {line: asked(line) for line in lines}


@pytest.mark.parametrize("obstacle", [hanging("/bootstrap."), failing("/bootstrap.", 503), failing("/bootstrap.", 200)])
def test_a_read_that_nobody_needs_neither_fails_nor_delays_a_command(link: Link, obstacle: Obstacle) -> None:
    line = "hold web --until forever --dry-run"
    usual = link.round_trips(line), link.rig.run(line).output
    link.obstacle = obstacle
    assert (link.round_trips(line), link.rig.run(line).output) == usual


def test_a_refusal_of_a_read_that_is_needed_is_reported(link: Link) -> None:
    link.obstacle = failing("/scheduledmachines", 403)
    assert link.rig.refusal("tree").startswith("you may not list scheduledmachines")


def test_a_server_that_refuses_the_credentials_is_reported_by_the_check(link: Link) -> None:
    link.obstacle = failing("/", 401)
    assert "does not accept the credentials" in link.rig.refusal("tree")


def test_completion_offers_what_has_arrived_in_time(link: Link) -> None:
    machine, schedule = link.complete()
    link.obstacle = hanging("/tides")
    assert link.complete() == [machine]
    link.obstacle = hanging("/scheduledmachinesets")
    assert link.complete() == [machine, schedule]


def test_many_machines_are_written_eight_at_once(link: Link) -> None:
    add_machines(link.rig, 23)
    one = link.round_trips("hold web --for 1h --dry-run")
    assert link.round_trips("hold --all --for 1h --dry-run") <= one + 24 // 8
    assert link.most_writing == 8


def test_a_failure_halfway_reports_each_machine_as_it_is(link: Link) -> None:
    added = add_machines(link.rig, 20)

    async def obstacle(request: Request) -> None:
        if request.method == "PATCH" and request.path.endswith("/m3"):
            raise DeadlineError("no answer within the limit")

    link.obstacle = obstacle
    results = link.rig.json(f"hold {' '.join(added)} --for 1h")
    assert [each["machine"].partition("/")[2] for each in results] == added
    for name, result in zip(added, results, strict=True):
        annotations = link.rig.named(name).get()["metadata"].get("annotations", {})
        assert result["ok"] is (names.ANNOTATION_PAUSED in annotations)
    assert results[3]["message"].startswith("may or may not have been changed")
    assert (results[7]["ok"], results[-1]["message"]) == (True, "was not tried")


async def test_commands_take_compressed_lists(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # It would replace the logging of all later tests.
    monkeypatch.setattr("fivespot.cli.shared.cluster.flags.configure_logging", lambda _: None)
    encodings = set()

    async def answer(request: web.BaseRequest) -> web.Response:
        encodings.add(request.headers["Accept-Encoding"])
        response = web.json_response({"metadata": {}, "items": [{"metadata": {"name": "team-a"}}]})
        response.enable_compression()
        return response

    async with test_utils.RawTestServer(answer, host="127.0.0.1") as server:
        write_kubeconfig(file := tmp_path / "kubeconfig", kubeconfig(f"http://127.0.0.1:{server.port}", token="any"))
        found = await asyncio.to_thread(kubectl_completions, ["why", "--kubeconfig", str(file), "-n", ""])
    assert (found[:-1], encodings) == (["team-a"], {"gzip"})


def test_a_machine_among_many_is_explained_as_it_is_alone(rig: Rig) -> None:
    added = add_machines(rig, 2)
    assert rig.json("why --all") == [rig.json(f"why {name}") for name in (*added, "web")]
