"""What commands predict of a deadline happens, and all of them agree on what is late."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any

import pytest

from fivespot.cli.shared.board.view import _FAILED, _mark
from fivespot.runtime import Key
from fivespot.runtime.objects import rfc3339
from fivespot.testing.clusterapi.workload import set_node_ready
from fivespot.testing.faults import Fail, Rule
from fivespot.views.plain_words import plain
from fivespot.views.summaries import summarize_machine
from fivespot.views.wording import sentence
from support.fleet import SCHEDULED_MACHINES, SWITCHES
from support.page import shown
from support.rig import Rig
from support.rows import lending_row

DEADLINE = {"handback": {"deadline": "0s", "reserve": "1m"}, "nodeDrainTimeout": "2m"}


def now(rig: Rig) -> datetime:
    async def read() -> datetime:
        return rig.cluster.clock.now()

    return rig.do(read())


def close_in(rig: Rig, minutes: int) -> datetime:
    close = now(rig).replace(microsecond=0) + timedelta(minutes=minutes)
    override = {"name": "night", "active": True, "until": rfc3339(close)}
    rig.of(SWITCHES, "hours").edit(enabled=False, overrides=[override])
    rig.wait(15)
    return close


def opinions(rig: Rig, name: str) -> dict[str, Any]:
    obj = rig.do(rig.client.get(SCHEDULED_MACHINES, Key(rig.namespace, name)))
    [check] = rig.json(f"doctor -n {rig.namespace} --check machines")["checks"]
    notes = " ".join(each["note"] for each in rig.json(f"timeline {name}").get("machines", ()))
    assert rig.named(name).state("Late") is None or rig.named(name).condition("Late")["message"] in notes
    return {
        "why": (rig.json(f"why {name}")["late"] or {}).get("reason"),
        "doctor": [each["code"] for each in check["findings"]],
        "board": _mark(summarize_machine(obj)) == _FAILED,
        "ui": lending_row(obj).late,
    }


@pytest.mark.contract("C15")
def test_why_timeline_and_the_page_forecast_the_drain_that_then_begins(rig: Rig) -> None:
    rig.patch(spec=DEADLINE)
    close = close_in(rig, 5)
    drain = close - timedelta(minutes=3)
    expected = {"drainStart": rfc3339(drain), "goneBy": rfc3339(close)}
    why = rig.json("why web")
    assert why["handback"] == expected
    assert [each["at"] for each in why["next"]] == [rfc3339(drain), rfc3339(close), rfc3339(close)]
    [window] = rig.json("timeline web")["machines"][0]["windows"]
    assert window.items() >= expected.items()
    page = rig.do(shown(rig.client, rig.namespace, "web"))
    assert [(each["look"], each["end"]) for each in page["planned"]] == [
        ("up", drain.timestamp()),
        ("draining", close.timestamp()),
    ]
    assert page["planned"][-1]["start"] == drain.timestamp()

    rig.wait((drain - now(rig)).total_seconds() - 1)
    assert rig.status["phase"] == "Active"
    rig.wait(2)
    assert rig.status["phase"] != "Active"
    rig.wait(60)
    why = rig.json("why web")
    assert (why["verdict"], why["wanted"]["decidedBy"]) == ("AsWanted", "HandingBack")
    assert [rung["name"] for rung in why["wanted"]["precedence"] if rung["decides"]] == ["spec.handback"]


@pytest.mark.contract("C15", "B11.5")
@pytest.mark.parametrize(("minutes", "returns"), [(40, True), (None, True), (2, False), (0, False)])
def test_after_a_late_extension_the_previews_show_the_return_that_then_happens(
    rig: Rig, minutes: int | None, returns: bool
) -> None:
    rig.patch(spec=DEADLINE)
    close = close_in(rig, 5)
    rig.wait(150)
    until = "forever" if minutes is None else rfc3339(close + timedelta(minutes=minutes))
    rig.of(SWITCHES, "hours").edit(overrides=[{"name": "night", "active": True, "until": until}])
    rig.wait(15)
    expected = [rfc3339(close)] if returns else []
    assert [each["at"] for each in rig.json("why web")["next"] if "is lent" in each["what"]] == expected
    gone, *later = rig.json("timeline web")["machines"][0]["windows"]
    assert (gone["drainStart"], gone["goneBy"]) == (rfc3339(close - timedelta(minutes=3)), rfc3339(close))
    assert [each["start"] for each in later if not each["tooShort"]] == expected
    rig.wait((close - now(rig)).total_seconds() - 1)
    assert "machineRef" not in rig.status
    rig.wait(3)
    assert ("machineRef" in rig.status) is returns


@pytest.mark.contract("C15")
def test_a_machine_that_came_too_late_for_its_window_is_not_shown_as_lent(rig: Rig) -> None:
    close_in(rig, 4)
    rig.wait(60)
    rig.named("latecomer").create(**DEADLINE)
    rig.wait(10)
    assert "machineRef" not in rig.named("latecomer").status
    assert [each["tooShort"] for each in rig.json("timeline latecomer")["machines"][0]["windows"]] == [True]


@pytest.mark.contract("C15", "B11.7")
@pytest.mark.parametrize(("on_failure", "drains"), [("Keep", False), ("HandBack", True), (None, True)])
def test_without_a_verdict_why_dates_only_a_drain_that_then_begins(rig, on_failure, drains):
    rig.patch(spec=DEADLINE)
    rig.patch(spec={"handback": {"onScheduleFailure": on_failure}})
    drain = close_in(rig, 6) - timedelta(minutes=3)
    rig.of(SWITCHES, "hours").delete()
    rig.wait(60)
    assert (rfc3339(drain) in [each["at"] for each in rig.json("why web")["next"]]) is drains
    rig.wait(240)
    assert ("machineRef" not in rig.status) is drains


@pytest.mark.contract("C15")
@pytest.mark.parametrize(("hold", "drains"), [("4m", True), ("12m", False)])
def test_why_forecasts_no_drain_after_a_hold_that_lasts_into_the_next_window(rig: Rig, hold: str, drains: bool) -> None:
    rig.patch(spec=DEADLINE)
    machine = rig.status["machineRef"]
    rig.run(f"hold web --for {hold}")
    rig.run("override set manualschedule/hours --off --for 10m")
    rig.wait(15)
    assert any("drain" in each["what"] for each in rig.json("why web")["next"]) is drains
    rig.wait(13 * 60)
    assert (rig.status["machineRef"] != machine) is drains


def test_the_answer_of_why_promises_no_drain_that_a_hold_prevents(rig: Rig) -> None:
    rig.run("hold web --for 1h")
    rig.edit(gracefulShutdownTimeout="4m", enabled=False)
    rig.wait(15)
    headline = rig.json("why web")["headline"]
    assert "held by" in headline
    assert rig.status["nextCleanup"] not in headline


def test_a_hold_is_a_risk_before_the_deadline_and_late_after_it(rig: Rig) -> None:
    rig.patch(spec=DEADLINE)
    close_in(rig, 4)
    assert "deadline" not in rig.run("hold web --for 10s --dry-run").output
    assert "deadline" in rig.run("hold web --for 1h").output
    rig.wait(5)
    assert "deadline" in rig.run("hold web --for 50m").output
    assert opinions(rig, "web") == {"why": "HandbackAtRisk", "doctor": ["HandbackAtRisk"], "board": True, "ui": ""}
    rig.wait(240)
    late = {"why": "HeldPastClose", "doctor": ["HandbackLate"], "board": True, "ui": "HeldPastClose"}
    assert opinions(rig, "web") == late
    rig.run("release web")
    rig.wait(60)
    assert opinions(rig, "web") == {"why": None, "doctor": [], "board": False, "ui": ""}


@pytest.mark.contract("B12.4")
def test_a_machine_whose_schedule_falls_silent_is_late_everywhere_and_counted_once(
    rig: Rig, request: pytest.FixtureRequest
) -> None:
    faults = rig.cluster.faults
    request.addfinalizer(faults.clear)
    rig.patch(spec={**DEADLINE, "handback": {"deadline": "10m", "onScheduleFailure": "Keep"}})
    close = close_in(rig, 2)
    faults.add(Rule(Fail(403), verb="patch", resource=f"{SWITCHES.plural}/status"))
    rig.wait((close - now(rig)).total_seconds() + 599)
    assert opinions(rig, "web")["why"] == "HandbackAtRisk"
    rig.wait(2)
    late = {"why": "HandbackOverdue", "doctor": ["HandbackLate"], "board": True, "ui": "HandbackOverdue"}
    assert opinions(rig, "web") == late
    assert any("fivespot reclaim" in each["command"] for each in rig.json("why web")["remedies"])
    rig.run("reclaim web --now --for 12h")
    rig.wait(120)
    total = rig.json("report --month all")["total"]
    assert (total["activations"], total["handbacks"], total["lateHandbacks"]) == (1, 1, 1)


def test_a_machine_that_is_reclaimed_does_not_go_for_the_close(rig: Rig) -> None:
    rig.patch(spec={**DEADLINE, "gracefulShutdownTimeout": "1m"})
    close = close_in(rig, 600)
    [result] = rig.json("reclaim web --for 1h")
    rig.wait(5)
    obj = rig.do(rig.client.get(SCHEDULED_MACHINES, Key(rig.namespace, "web")))
    assert (lending_row(obj).state, lending_row(obj).handback_deadline) == ("grace", None)
    assert rfc3339(close) not in [each["at"] for each in result["next"]]


def test_a_node_that_dies_is_late_everywhere(rig: Rig) -> None:
    node = rig.status["nodeRef"]["name"]
    rig.do(set_node_ready(rig.client, node, ready=False, now=now(rig)))
    rig.wait(30)
    assert opinions(rig, "web") == {"why": "NodeLost", "doctor": ["MachineStuck"], "board": True, "ui": "NodeLost"}
    assert "on the way" not in rig.json("why web")["headline"]


@pytest.mark.parametrize(("timeout", "reason"), [("1m", "NotReadyInTime"), ("2h", None)])
def test_the_timeout_of_the_machine_decides_and_no_command_has_its_own(
    rig: Rig, timeout: str, reason: str | None
) -> None:
    kind = rig.system.family.machine
    slow = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {"createAfterSeconds": 9000}}
    rig.named("slow").create(infrastructureSpec=slow, readyTimeout=timeout)
    rig.wait(70 if reason else 1900)
    codes = ["MachineStuck"] if reason else []
    assert opinions(rig, "slow") == {"why": reason, "doctor": codes, "board": bool(reason), "ui": reason or ""}
    assert ("is not ready" in rig.json("why slow")["headline"]) is bool(reason)
    rig.named("slow").delete()


def test_doctor_groups_hosts_that_miss_one_deadline_by_what_keeps_them(rig: Rig) -> None:
    kind = rig.system.family.machine
    slow = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {"deleteAfterSeconds": 900}}
    for name in ("slow-1", "slow-2"):
        rig.named(name).create(infrastructureSpec=slow, **DEADLINE)
    rig.patch(spec=DEADLINE)
    rig.wait(60)
    close_in(rig, 5)
    refusal = Rule(Fail(403), verb="delete", resource="machines", name=rig.status["machineRef"]["name"])
    rig.cluster.faults.add(refusal)
    rig.wait(360)
    [check] = rig.json(f"doctor -n {rig.namespace} --check machines")["checks"]
    rig.cluster.faults.clear()
    late = [each for each in check["findings"] if each["code"] == "HandbackLate"]
    groups = [[path.partition("/")[2] for path in (each["problem"].split()[0], *each["also"])] for each in late]
    assert groups == [["slow-1", "slow-2"], ["web"]]
    assert late[0]["problem"].endswith(sentence(plain(rig.named("slow-1").status["message"])))


@pytest.mark.long
def test_the_page_keeps_the_end_of_a_shutdown_when_its_grace_period_is_over(rig: Rig) -> None:
    rig.edit(gracefulShutdownTimeout="20m", nodeDrainTimeout="15m")
    rig.of(rig.system.family.machine).edit(deleteAfterSeconds=600)
    gone = close_in(rig, 1) + timedelta(minutes=35)
    for place_of_time in ("title", "note"):  # In the grace period, and then in the drain.
        rig.wait(660)
        page = rig.do(shown(rig.client, rig.namespace, "web"))
        assert page["planned"][-1]["end"] == pytest.approx(gone.timestamp(), abs=2)
        assert f"{gone:%H:%M}" in page["standing"][place_of_time]


def test_why_under_a_new_name_is_not_as_wanted_until_the_old_name_has_returned_the_server(rig: Rig) -> None:
    rig.named("old").create(hostID="serial-9")
    rig.wait(60)
    rig.named("new").create(hostID="serial-9", enabled=False)
    rig.wait(10)
    taking_turns = rig.json("why new")
    assert taking_turns["verdict"] == "AsWanted"
    assert "shares its server with ScheduledMachine old" in taking_turns["headline"]

    rig.of(rig.system.family.machine, "old").edit(deleteAfterSeconds=300)
    rig.named("old").delete()
    rig.wait(60)
    kept = rig.json("why new")
    assert kept["verdict"] == "NotAsWanted"
    assert kept["remedies"][0]["command"] == f"fivespot why {rig.namespace}/old"
    rig.wait(400)
    assert rig.run("why new").exit_code == 0
