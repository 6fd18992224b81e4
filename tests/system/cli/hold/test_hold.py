"""``fivespot hold`` and ``release``, and the controller's side of a hold."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from fivespot.api import names
from fivespot.lending.pause import Pause, pause_in_force
from support.fleet import SCHEDULES, SWITCHES
from support.rig import Rig
from system.cli.obstacles import unanswered


def annotate(rig: Rig, value: str) -> None:
    rig.patch(metadata={"annotations": {names.ANNOTATION_PAUSED: value}})


def annotation(rig: Rig) -> object:
    return rig.get()["metadata"].get("annotations", {}).get(names.ANNOTATION_PAUSED)


@pytest.mark.contract("B6.5")
def test_a_hold_keeps_a_machine_past_its_schedule_and_ends_by_itself(rig: Rig) -> None:
    [result] = rig.json("hold web --for 2m --reason 'heap dump'")
    rig.of(SWITCHES, "hours").edit(enabled=False)
    rig.wait(118)
    why = rig.json("why web")
    assert [said["message"] for said in why["also"]] == [f"held by embedded until {result['hold']['until']}: heap dump"]
    assert why["next"] == [{"at": result["hold"]["until"], "what": "the hold ends"}]
    assert rig.status["ready"]
    rig.wait(20)
    assert rig.status["phase"] == "Inactive"


def test_release_lets_the_schedule_decide_and_may_be_repeated(rig: Rig) -> None:
    rig.run("hold --all --until forever")
    rig.of(SWITCHES, "hours").edit(enabled=False)
    assert rig.run("release manualschedule/hours").output.endswith("/web released\n")
    rig.wait(20)
    assert rig.status["phase"] == "Inactive"
    again = rig.run("release web")
    assert (again.exit_code, again.output) == (0, f"{rig.namespace}/web is not held\n")


@pytest.mark.parametrize(("value", "command"), [("", "hold web --for 1m"), (Pause("bob").encode(), "release web")])
def test_the_hold_of_somebody_else_changes_only_by_force(rig: Rig, value: str, command: str) -> None:
    annotate(rig, value)
    assert (rig.run(command).exit_code, annotation(rig)) == (1, value)
    assert rig.run(f"{command} --force").exit_code == 0
    assert annotation(rig) != value


def test_a_time_of_day_is_read_in_the_zone_of_the_schedule(rig: Rig) -> None:
    rig.of(SCHEDULES, "tokyo").add({"timezone": "Asia/Tokyo"})
    rig.named("east").create("tokyo", SCHEDULES.kind)
    assert rig.json("hold east --until 20:00")[0]["hold"]["until"].endswith("T11:00:00Z")
    assert "add --timezone" in rig.refusal("hold web --until 20:00")


def test_nothing_is_written_in_a_dry_run_or_after_a_mistake(rig: Rig) -> None:
    assert rig.run("hold web --for 1h --dry-run").output.splitlines()[0].endswith("(dry run)")
    assert "did you mean web?" in rig.refusal("hold web wep --for 1h")
    assert "give either --for or --until" in rig.refusal("hold web")
    assert "give either names" in rig.refusal("hold --for 1h")
    assert annotation(rig) is None


@pytest.mark.contract("B6.5")
@pytest.mark.parametrize(
    "value",
    ["", "true", "null", '{"until":5}', '{"until":"soon"}', "2020-01-01T00:00:00Z", '{"a":' + "[" * 9000],
    ids=len,
)
def test_any_other_value_of_the_annotation_pauses_without_an_end(value: str) -> None:
    assert pause_in_force({names.ANNOTATION_PAUSED: value}, datetime(2027, 1, 1, tzinfo=UTC)) == Pause()


def test_a_request_without_a_response_does_not_hide_the_holds_that_were_set(rig: Rig) -> None:
    rig.named("worker").create()
    with unanswered("PATCH", "/worker"), unanswered("GET", "/machines/web"):
        web, worker = rig.json("hold web worker --for 1m")
    assert (web["ok"], worker["ok"]) == (True, False)
    assert worker["message"].startswith("may or may not have been changed")
