"""``fivespot reclaim``, and how the other commands show a reclaim."""

from __future__ import annotations

import asyncio
from datetime import datetime

import pytest

from fivespot.api.names import ANNOTATION_PAUSED
from fivespot.cli.shared.board.informers import BoardInformers
from fivespot.cli.shared.board.model import Board
from fivespot.cli.shared.cluster.session import Session
from fivespot.cli.shared.zones import moment
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, Emergency, Reclaim, with_emergency
from fivespot.controllers.scheduledmachine import Restrictions
from fivespot.runtime import Cache, Key
from fivespot.runtime.clock import system_random
from fivespot.schedule import load_zone
from fivespot.testing.clusterapi.core import CLUSTERS, MACHINES
from support.fleet import SWITCHES
from support.rig import Rig
from system.cli.obstacles import unanswered


def stored(rig: Rig, name: str = "web") -> Reclaim | None:
    return next(iter(with_emergency(rig.named(name).get()["metadata"].get("annotations", {}))), None)


def phase(rig: Rig, name: str = "web") -> str:
    return rig.named(name).status["phase"]


def test_it_says_when_the_machine_goes_and_comes_back_and_so_it_does(rig: Rig) -> None:
    rig.edit(gracefulShutdownTimeout="1m")
    [result] = rig.json("reclaim web --for 3m --reason 'new disk'")
    assert (result["reclaim"]["by"], result["reclaim"]["reason"]) == ("embedded", "new disk")
    rig.wait(50)
    drain, end = (each["at"] for each in result["next"])
    assert (drain, end) == (rig.status["nextCleanup"], result["reclaim"]["until"])
    rig.wait(60)
    assert phase(rig) == "Inactive"
    why = rig.json("why web")
    assert (why["verdict"], why["wanted"]["decidedBy"], why["reclaim"]) == ("AsWanted", "Reclaimed", result["reclaim"])
    assert [rung["name"] for rung in why["wanted"]["precedence"] if rung["decides"]] == ["a reclaim"]
    shown = moment(load_zone("UTC"), datetime.fromisoformat(end))
    assert f"with its owner until {shown}. It is reclaimed by embedded: new disk." in " ".join(
        rig.run("why --all").output.split()
    )
    for command in ("tree web", "timeline web", f"doctor -n {rig.namespace} --check machines"):
        assert f"by embedded until {shown}: new disk" in " ".join(rig.run(command).output.split()), command
    rig.wait(100)
    assert phase(rig) == "Active"


def test_the_live_board_sees_who_reclaimed(rig: Rig) -> None:
    rig.run("reclaim web --for 1h --reason 'new disk'")
    board = Board(lambda *_: None, str)

    async def watch() -> None:
        async with rig.cluster.connect("top") as connection:
            client = connection.client
            async with Cache(client, clock=client.clock, rng=system_random()) as cache:
                await BoardInformers(board, cache, rig.namespace).discover(Session(connection))
                await asyncio.sleep(5)

    rig.do(watch())
    assert board.machines[Key(rig.namespace, "web")].taken_back == str(stored(rig))


def test_a_node_is_found_again_after_it_is_gone(rig: Rig) -> None:
    node = rig.status["nodeRef"]["name"]
    rig.run(f"reclaim --node {node} --until forever")
    rig.wait(30)
    assert "nodeRef" not in rig.status
    [check] = rig.json(f"doctor -n {rig.namespace} --check machines")["checks"]
    assert [each["code"] for each in check["findings"]] == ["ReclaimedForever"]
    assert rig.run(f"reclaim --node {node} --end").exit_code == 0
    rig.wait(10)
    assert (stored(rig), phase(rig)) == (None, "Active")


def test_release_ends_the_hold_and_leaves_the_reclaim(rig: Rig) -> None:
    rig.run("hold web --for 1h")
    rig.run("reclaim web --for 1h")
    rig.wait(30)
    for _ in range(2):
        assert "reclaim --end" in rig.run("release web --force").output
    assert stored(rig) is not None
    assert phase(rig) == "Inactive"


def test_now_alone_ends_the_grace_of_a_reclaim_and_keeps_its_terms(rig: Rig) -> None:
    rig.edit(gracefulShutdownTimeout="1h")
    assert "say for how long" in rig.refusal("reclaim web --now")
    bobs = Reclaim("bob", reason="new disk", limited=True)
    rig.patch(metadata={"annotations": {ANNOTATION_RECLAIM: bobs.encode()}})
    rig.wait(5)
    assert phase(rig) == "ShuttingDown"
    rig.run("reclaim web --now")
    rig.wait(30)
    assert (stored(rig), phase(rig)) == (Reclaim("bob", reason="new disk", now=True), "Inactive")


def test_a_reclaim_that_ends_within_the_grace_period_says_that_nothing_goes(rig: Rig) -> None:
    rig.edit(gracefulShutdownTimeout="5m")
    [result] = rig.json("reclaim web --for 1m --dry-run")
    end, drain = result["next"]
    assert "stays lent" in end["what"]
    assert "no drain" in drain["what"]
    [longer] = rig.json("reclaim web --for 1h --dry-run")
    assert "no drain" not in longer["next"][0]["what"]
    assert result["reclaim"]["until"] == end["at"] < drain["at"]
    assert stored(rig) is None


@pytest.mark.parametrize(
    ("choice", "limited"),
    [("web", False), ("manualschedule/hours web", False), ("manualschedule/hours", True), ("-l '!a'", True)],
)
def test_the_deletion_limit_applies_to_groups(rig: Rig, choice: str, limited: bool) -> None:
    rig.run(f"reclaim {choice} --for 1h")
    assert stored(rig).limited is limited


@pytest.mark.parametrize(("command", "code"), [("reclaim web --for 1m", 0), ("reclaim web --end", 1)])
def test_the_reclaim_of_somebody_else_changes_only_by_force(rig: Rig, command: str, code: int) -> None:
    rig.patch(metadata={"annotations": {ANNOTATION_RECLAIM: Reclaim("bob").encode()}})
    assert (rig.run(command).exit_code, stored(rig)) == (code, Reclaim("bob"))
    assert rig.run(f"{command} --force").exit_code == 0
    assert stored(rig) != Reclaim("bob")


@pytest.mark.parametrize("first", ["--until forever", "--for 3d"])
@pytest.mark.parametrize("choice", ["web", "--all"])
def test_ones_own_reclaim_is_shortened_only_by_force(rig: Rig, first: str, choice: str) -> None:
    rig.run(f"reclaim web {first} --reason 'bad memory'")
    before = stored(rig)
    assert (rig.run(f"reclaim {choice} --for 2h").exit_code, stored(rig)) == (1, before)
    assert rig.run(f"reclaim {choice} --for 2h --force").exit_code == 0
    shortened = stored(rig)
    assert rig.run(f"reclaim {choice} --for 3h").exit_code == 0
    assert shortened.until < stored(rig).until


def test_ending_the_reclaims_of_a_group_leaves_a_machine_that_was_taken_out_for_good(rig: Rig) -> None:
    rig.named("db").create()
    rig.run("reclaim web --until forever")
    rig.run("reclaim --all --for 2h")
    assert rig.run("reclaim --all --end").exit_code == 1
    assert (stored(rig, "db"), stored(rig).until) == (None, None)
    assert (rig.run("reclaim --all --end --force").exit_code, stored(rig)) == (0, None)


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
def test_it_warns_of_an_end_that_grace_and_drain_may_use_up(rig: Rig, terms: str, warned: bool) -> None:
    rig.edit(gracefulShutdownTimeout="15m", nodeDrainTimeout="1h")
    rig.of(rig.system.family.machine).edit(deleteAfterSeconds=600)
    [result] = rig.json(f"reclaim web {terms} --dry-run")
    assert ("warning" in result) is warned
    assert ("warning" in rig.run(f"reclaim web {terms}").output) is warned


def test_a_machine_that_is_down_uses_nothing_up(rig: Rig) -> None:
    rig.edit(enabled=False)
    rig.wait(60)
    assert "warning" not in rig.json("reclaim web --for 1m")[0]


@pytest.mark.contract("B13.2")
@pytest.mark.parametrize("obstacle", ["Cluster", "Machine", "stop"])
def test_it_says_what_keeps_the_machine_and_promises_no_deletion(
    rig: Rig, obstacle: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    rig.edit(gracefulShutdownTimeout="2m")
    if obstacle == "Cluster":
        rig.of(CLUSTERS, rig.get()["spec"]["clusterName"]).edit(paused=True)
    elif obstacle == "Machine":
        rig.of(MACHINES).patch(metadata={"annotations": {ANNOTATION_PAUSED: ""}})
    else:
        monkeypatch.setattr(Restrictions, "stopped", property(lambda _: "stopped for an audit"), raising=False)
        rig.edit(gracefulShutdownTimeout="3m")
    rig.wait(5)
    [result] = rig.json("reclaim web --for 5h")
    assert obstacle in result["warning"]
    assert [each["at"] for each in result["next"] if each["at"]] == [result["reclaim"]["until"]]
    rig.wait(300)
    assert rig.status["ready"]


def test_nothing_is_written_after_a_mistake(rig: Rig) -> None:
    assert "--for or --until" in rig.refusal("reclaim web")
    assert "--for or --until" in rig.refusal("reclaim web --for 1h --until 20:00")
    assert "--end takes none" in rig.refusal("reclaim web --end --now")
    assert "did you mean web?" in rig.refusal("reclaim web wep --for 1h")
    assert stored(rig) is None


def test_the_outcome_is_reported_although_the_future_cannot_be_read(rig: Rig) -> None:
    with unanswered("GET", "/machines/web"):
        [result] = rig.json("reclaim web --for 1h")
    assert result["ok"]
    assert "fivespot why" in result["next"][0]["what"]


@pytest.mark.contract("F14")
@pytest.mark.parametrize("until_opening", [False, True])
def test_an_emergency_is_shown_and_is_ended_only_on_purpose(rig: Rig, until_opening: bool) -> None:
    emergency = Emergency(reason="process-match: java", node="desk", until_opening=until_opening)
    marks = {"annotations": {ANNOTATION_EMERGENCY: emergency.encode()}, "labels": {"rack": "r1"}}
    rig.patch(metadata=marks)
    rig.wait(30)
    why = rig.json("why web")
    assert (why["verdict"], why["reclaim"]["emergency"], len(why["next"])) == ("AsWanted", True, until_opening)
    for command in ("why web", "tree web", "timeline web", f"doctor -n {rig.namespace} --check machines"):
        assert str(emergency).removeprefix("reclaimed") in " ".join(rig.run(command).output.split()), command
    for command, code in (("release web --force", 0), ("reclaim web --now", 0), ("reclaim -l rack=r1 --end", 1)):
        assert rig.run(command).exit_code == code, command
    assert rig.run("reclaim web --for 1m").exit_code == 0
    rig.wait(120)
    assert (stored(rig), phase(rig)) == (emergency, "Inactive")
    assert rig.run("reclaim --node desk --end").exit_code == 0
    rig.wait(10)
    assert (stored(rig), phase(rig)) == (None, "Active")


def two_siblings(rig: Rig, **spec: str) -> None:
    """Let ``busy`` have the Machine of a server that ``idle`` names too."""
    rig.named("idle").create(hostID="sn-7", enabled=False)
    rig.named("busy").create(hostID="sn-7", **spec)
    rig.wait(30)


@pytest.mark.contract("B15.3")
def test_under_an_idle_name_it_tells_of_the_machine_that_has_the_server(rig: Rig) -> None:
    two_siblings(rig, gracefulShutdownTimeout="4m", nodeDrainTimeout="50m")
    [short] = rig.json("reclaim idle --for 30m --dry-run")
    assert all(word in short["warning"] for word in ("busy", "nodeDrainTimeout"))
    [result] = rig.json("reclaim idle --for 2h")
    assert "warning" not in result
    assert all("busy" in each["what"] and "is down" not in each["what"] for each in result["next"])
    rig.wait(5)
    drain = rig.named("busy").status["nextCleanup"]
    assert [each["at"] for each in result["next"]] == [None, drain, result["reclaim"]["until"]]
    rig.wait(300)
    assert "is back with its owner" in rig.run("reclaim idle --for 3h").output


@pytest.mark.contract("B15.3")
def test_under_an_idle_name_it_warns_of_a_pause_on_the_server_that_the_machine_was_made_for(rig: Rig) -> None:
    two_siblings(rig)
    rig.of(MACHINES, "busy").patch(metadata={"annotations": {ANNOTATION_PAUSED: ""}})
    rig.named("busy").edit(hostID="sn-8")
    rig.wait(5)
    [result] = rig.json("reclaim idle --for 5h --now")
    assert all(word in result["warning"] for word in ("busy", "pause"))


def test_a_name_that_another_keeps_down_points_to_that_one(rig: Rig) -> None:
    two_siblings(rig)
    rig.run("reclaim idle --for 1h")
    rig.wait(60)
    assert "ScheduledMachine idle" in rig.run("reclaim busy --end").output
    assert f"fivespot why {rig.namespace}/idle" in rig.run("why busy").output
    assert stored(rig, "idle") is not None


def test_why_calls_no_verdict_held_when_the_deadline_takes_the_machine(rig: Rig) -> None:
    handback = {"deadline": "0s", "onScheduleFailure": "HandBack"}
    rig.edit(handback=handback, nodeDrainTimeout="1m")
    rig.of(SWITCHES, "hours").edit(enabled=False)
    rig.run("override set manual/hours --on --for 10m")
    rig.wait(120)
    rig.of(SWITCHES, "hours").delete()
    rig.wait(600)
    text = " ".join(rig.run("why web --details").output.split())
    assert "down (HandingBack)" in text
    assert ("held: active" in text, "held (down)" in text, "since, since" in text) == (True, False, False)
