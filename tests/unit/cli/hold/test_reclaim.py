"""``fivespot reclaim``, and how the other commands show a reclaim."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.api.names import ANNOTATION_PAUSED
from fivespot.cli.board.informers import BoardInformers
from fivespot.cli.board.model import Board
from fivespot.cli.cluster.session import Session
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, Emergency, Reclaim, read_reclaim
from fivespot.controllers.scheduledmachine import Restrictions
from fivespot.runtime import Cache, Key
from fivespot.runtime.clock import system_random
from fivespot.testing.clusterapi.core import CLUSTERS, MACHINES
from simulation.fleet import SCHEDULED_MACHINES, SWITCHES
from unit.cli.cluster.terminal import Terminal


def stored(terminal: Terminal, name: str = "web") -> Reclaim | None:
    return read_reclaim(terminal.machine(name)["metadata"].get("annotations", {}))


def phase(terminal: Terminal, name: str = "web") -> str:
    return terminal.machine(name)["status"]["phase"]


def test_it_says_when_the_machine_goes_and_comes_back_and_so_it_does(terminal: Terminal) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec={"gracefulShutdownTimeout": "1m"})
    [result] = terminal.json("reclaim web --for 3m --reason 'new disk'")
    assert (result["reclaim"]["by"], result["reclaim"]["reason"]) == ("embedded", "new disk")
    terminal.wait(50)
    drain, end = (each["at"] for each in result["next"])
    assert (drain, end) == (terminal.machine()["status"]["nextCleanup"], result["reclaim"]["until"])
    terminal.wait(60)
    assert phase(terminal) == "Inactive"
    why = terminal.json("why web")
    assert (why["verdict"], why["wanted"]["decidedBy"], why["reclaim"]) == ("AsWanted", "Reclaimed", result["reclaim"])
    assert [rung["name"] for rung in why["wanted"]["precedence"] if rung["decides"]] == ["a reclaim"]
    for command in ("tree web", "why --all", "timeline web", f"doctor -n {terminal.namespace} --check machines"):
        assert f"by embedded until {end}: new disk" in " ".join(terminal.run(command).output.split()), command
    terminal.wait(100)
    assert phase(terminal) == "Active"


def test_the_live_board_sees_who_reclaimed(terminal: Terminal) -> None:
    terminal.run("reclaim web --for 1h --reason 'new disk'")
    board = Board(lambda *_: None, str)

    async def watch() -> None:
        async with terminal.system.cluster.connect("top") as connection:
            client = connection.client
            async with Cache(client, clock=client.clock, rng=system_random()) as cache:
                await BoardInformers(board, cache, terminal.namespace).discover(Session(connection))
                await asyncio.sleep(5)

    terminal.do(watch())
    assert board.machines[Key(terminal.namespace, "web")].taken_back == str(stored(terminal))


def test_a_node_is_found_again_after_it_is_gone(terminal: Terminal) -> None:
    node = terminal.machine()["status"]["nodeRef"]["name"]
    terminal.run(f"reclaim --node {node} --until forever")
    terminal.wait(30)
    assert "nodeRef" not in terminal.machine()["status"]
    [check] = terminal.json(f"doctor -n {terminal.namespace} --check machines")["checks"]
    assert [each["code"] for each in check["findings"]] == ["ReclaimedForever"]
    assert terminal.run(f"reclaim --node {node} --end").exit_code == 0
    terminal.wait(10)
    assert (stored(terminal), phase(terminal)) == (None, "Active")


def test_release_ends_the_hold_and_leaves_the_reclaim(terminal: Terminal) -> None:
    terminal.run("hold web --for 1h")
    terminal.run("reclaim web --for 1h")
    terminal.wait(30)
    for _ in range(2):
        assert "reclaim --end" in terminal.run("release web --force").output
    assert stored(terminal) is not None
    assert phase(terminal) == "Inactive"


def test_now_alone_ends_the_grace_of_a_reclaim_and_keeps_its_terms(terminal: Terminal) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec={"gracefulShutdownTimeout": "1h"})
    assert "say for how long" in terminal.refusal("reclaim web --now")
    bobs = Reclaim("bob", reason="new disk", limited=True)
    terminal.patch(SCHEDULED_MACHINES, "web", metadata={"annotations": {ANNOTATION_RECLAIM: bobs.encode()}})
    terminal.wait(5)
    assert phase(terminal) == "ShuttingDown"
    terminal.run("reclaim web --now")
    terminal.wait(30)
    assert (stored(terminal), phase(terminal)) == (Reclaim("bob", reason="new disk", now=True), "Inactive")


def test_a_reclaim_that_ends_within_the_grace_period_says_that_nothing_goes(terminal: Terminal) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec={"gracefulShutdownTimeout": "5m"})
    [result] = terminal.json("reclaim web --for 1m --dry-run")
    end, drain = result["next"]
    assert "never goes" in end["what"]
    assert result["reclaim"]["until"] == end["at"] < drain["at"]
    assert stored(terminal) is None


@pytest.mark.parametrize(
    ("choice", "limited"),
    [("web", False), ("manualschedule/hours web", False), ("manualschedule/hours", True), ("-l '!a'", True)],
)
def test_the_deletion_limit_applies_to_groups(terminal: Terminal, choice: str, limited: bool) -> None:
    terminal.run(f"reclaim {choice} --for 1h")
    assert stored(terminal).limited is limited


@pytest.mark.parametrize("command", ["reclaim web --for 1m", "reclaim web --end"])
def test_the_reclaim_of_somebody_else_changes_only_by_force(terminal: Terminal, command: str) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", metadata={"annotations": {ANNOTATION_RECLAIM: Reclaim("bob").encode()}})
    assert (terminal.run(command).exit_code, stored(terminal)) == (1, Reclaim("bob"))
    assert terminal.run(f"{command} --force").exit_code == 0
    assert stored(terminal) != Reclaim("bob")


@pytest.mark.parametrize("first", ["--until forever", "--for 3d"])
@pytest.mark.parametrize("choice", ["web", "--all"])
def test_ones_own_reclaim_is_shortened_only_by_force(terminal: Terminal, first: str, choice: str) -> None:
    terminal.run(f"reclaim web {first} --reason 'bad memory'")
    before = stored(terminal)
    assert (terminal.run(f"reclaim {choice} --for 2h").exit_code, stored(terminal)) == (1, before)
    assert terminal.run(f"reclaim {choice} --for 2h --force").exit_code == 0
    shortened = stored(terminal)
    assert terminal.run(f"reclaim {choice} --for 3h").exit_code == 0
    assert shortened.until < stored(terminal).until


def test_ending_the_reclaims_of_a_group_leaves_a_machine_that_was_taken_out_for_good(terminal: Terminal) -> None:
    terminal.add_machine("db")
    terminal.run("reclaim web --until forever")
    terminal.run("reclaim --all --for 2h")
    assert terminal.run("reclaim --all --end").exit_code == 1
    assert (stored(terminal, "db"), stored(terminal).until) == (None, None)
    assert (terminal.run("reclaim --all --end --force").exit_code, stored(terminal)) == (0, None)


@pytest.mark.parametrize(
    ("terms", "warned"),
    [
        ("--for 5m", True),
        ("--for 70m", True),
        ("--for 70m --now", False),
        ("--for 50m --now", True),
        ("--for 2h", False),
    ],
)
def test_it_warns_of_an_end_that_grace_and_drain_may_use_up(terminal: Terminal, terms: str, warned: bool) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec={"gracefulShutdownTimeout": "15m", "nodeDrainTimeout": "1h"})
    [result] = terminal.json(f"reclaim web {terms} --dry-run")
    assert ("warning" in result) is warned
    assert ("warning" in terminal.run(f"reclaim web {terms}").output) is warned


def test_a_machine_that_is_down_uses_nothing_up(terminal: Terminal) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec={"enabled": False})
    terminal.wait(60)
    assert "warning" not in terminal.json("reclaim web --for 1m")[0]


@pytest.mark.contract("B13.2")
@pytest.mark.parametrize("obstacle", ["Cluster", "Machine", "stop"])
def test_it_says_what_keeps_the_machine_and_promises_no_deletion(
    terminal: Terminal, obstacle: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec={"gracefulShutdownTimeout": "2m"})
    if obstacle == "Cluster":
        terminal.patch(CLUSTERS, terminal.machine()["spec"]["clusterName"], spec={"paused": True})
    elif obstacle == "Machine":
        terminal.patch(MACHINES, "web", metadata={"annotations": {ANNOTATION_PAUSED: ""}})
    else:
        monkeypatch.setattr(Restrictions, "stopped", property(lambda _: "stopped for an audit"), raising=False)
        terminal.patch(SCHEDULED_MACHINES, "web", spec={"gracefulShutdownTimeout": "3m"})
    terminal.wait(5)
    [result] = terminal.json("reclaim web --for 5h")
    assert obstacle in result["warning"]
    assert [each["at"] for each in result["next"] if each["at"]] == [result["reclaim"]["until"]]
    terminal.wait(300)
    assert terminal.machine()["status"]["ready"]


def test_nothing_is_written_after_a_mistake(terminal: Terminal) -> None:
    assert "--for or --until" in terminal.refusal("reclaim web")
    assert "--for or --until" in terminal.refusal("reclaim web --for 1h --until 20:00")
    assert "--end takes none" in terminal.refusal("reclaim web --end --now")
    assert "did you mean web?" in terminal.refusal("reclaim web wep --for 1h")
    assert stored(terminal) is None


def test_the_outcome_is_reported_although_the_future_cannot_be_read(terminal: Terminal) -> None:
    with terminal.unanswered("GET", "/machines/web"):
        [result] = terminal.json("reclaim web --for 1h")
    assert result["ok"]
    assert "fivespot why" in result["next"][0]["what"]


@pytest.mark.contract("F14")
@pytest.mark.parametrize("until_opening", [False, True])
def test_an_emergency_is_shown_and_is_ended_only_on_purpose(terminal: Terminal, until_opening: bool) -> None:
    emergency = Emergency(reason="process-match: java", node="desk", until_opening=until_opening)
    marks = {"annotations": {ANNOTATION_EMERGENCY: emergency.encode()}, "labels": {"rack": "r1"}}
    terminal.patch(SCHEDULED_MACHINES, "web", metadata=marks)
    terminal.wait(30)
    why = terminal.json("why web")
    assert (why["verdict"], why["reclaim"]["emergency"], len(why["next"])) == ("AsWanted", True, until_opening)
    for command in ("why web", "tree web", "timeline web", f"doctor -n {terminal.namespace} --check machines"):
        assert str(emergency).removeprefix("reclaimed") in " ".join(terminal.run(command).output.split()), command
    for command, code in (("release web --force", 0), ("reclaim web --now", 0), ("reclaim -l rack=r1 --end", 1)):
        assert terminal.run(command).exit_code == code, command
    assert terminal.run("reclaim web --for 1m").exit_code == 0
    terminal.wait(120)
    assert (stored(terminal), phase(terminal)) == (emergency, "Inactive")
    assert terminal.run("reclaim --node desk --end").exit_code == 0
    terminal.wait(10)
    assert (stored(terminal), phase(terminal)) == (None, "Active")


def two_names(terminal: Terminal, **spec: str) -> None:
    """Let ``busy`` have the Machine of a server that ``idle`` names too."""
    terminal.add_machine("idle", hostID="sn-7", enabled=False)
    terminal.add_machine("busy", hostID="sn-7", **spec)
    terminal.wait(30)


@pytest.mark.contract("B15.3")
def test_under_an_idle_name_it_tells_of_the_machine_that_has_the_server(terminal: Terminal) -> None:
    two_names(terminal, gracefulShutdownTimeout="4m", nodeDrainTimeout="50m")
    [short] = terminal.json("reclaim idle --for 30m --dry-run")
    assert all(word in short["warning"] for word in ("busy", "nodeDrainTimeout"))
    [result] = terminal.json("reclaim idle --for 2h")
    assert "warning" not in result
    assert all("busy" in each["what"] and "is down" not in each["what"] for each in result["next"])
    terminal.wait(5)
    drain = terminal.machine("busy")["status"]["nextCleanup"]
    assert [each["at"] for each in result["next"]] == [None, drain, result["reclaim"]["until"]]
    terminal.wait(300)
    assert "the machine is down" in terminal.run("reclaim idle --for 3h").output


@pytest.mark.contract("B15.3")
def test_under_an_idle_name_it_warns_of_a_pause_on_the_server_that_the_machine_was_made_for(terminal: Terminal) -> None:
    two_names(terminal)
    terminal.patch(MACHINES, "busy", metadata={"annotations": {ANNOTATION_PAUSED: ""}})
    terminal.patch(SCHEDULED_MACHINES, "busy", spec={"hostID": "sn-8"})
    terminal.wait(5)
    [result] = terminal.json("reclaim idle --for 5h --now")
    assert all(word in result["warning"] for word in ("busy", "pause"))


def test_a_name_that_another_keeps_down_points_to_that_one(terminal: Terminal) -> None:
    two_names(terminal)
    terminal.run("reclaim idle --for 1h")
    terminal.wait(60)
    assert "ScheduledMachine idle" in terminal.run("reclaim busy --end").output
    assert f"fivespot why {terminal.namespace}/idle" in terminal.run("why busy").output
    assert stored(terminal, "idle") is not None


def test_why_calls_no_verdict_held_when_the_deadline_takes_the_machine(terminal: Terminal) -> None:
    handback = {"deadline": "0s", "onScheduleFailure": "HandBack"}
    terminal.patch(SCHEDULED_MACHINES, "web", spec={"handback": handback, "nodeDrainTimeout": "1m"})
    terminal.patch(SWITCHES, "hours", spec={"enabled": False})
    terminal.run("override set manual/hours --on --for 10m")
    terminal.wait(120)
    terminal.delete(SWITCHES, "hours")
    terminal.wait(600)
    text = " ".join(terminal.run("why web").output.split())
    assert "down (HandingBack)" in text
    assert ("held: active" in text, "held (down)" in text, "since, since" in text) == (True, False, False)
