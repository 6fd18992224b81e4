"""What commands foresee of a deadline happens, and all of them agree on what is late."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any

import pytest

from fivespot.cli.board.view import _FAILED, _mark
from fivespot.runtime import Key
from fivespot.runtime.objects import rfc3339
from fivespot.testing.clusterapi.workload import set_node_ready
from fivespot.testing.faults import Fail, Rule
from fivespot.ui.rows import machine_row
from fivespot.views.summaries import summarize_machine
from simulation.fleet import SCHEDULED_MACHINES, SWITCHES
from unit.cli.cluster.terminal import Terminal

DEADLINE = {"handback": {"deadline": "0s", "reserve": "1m"}, "nodeDrainTimeout": "2m"}


def now(terminal: Terminal) -> datetime:
    async def read() -> datetime:
        return terminal.system.cluster.clock.now()

    return terminal.do(read())


def close_in(terminal: Terminal, minutes: int) -> datetime:
    close = now(terminal).replace(microsecond=0) + timedelta(minutes=minutes)
    override = {"name": "night", "active": True, "until": rfc3339(close)}
    terminal.patch(SWITCHES, "hours", spec={"enabled": False, "overrides": [override]})
    terminal.wait(15)
    return close


def opinions(terminal: Terminal, name: str) -> dict[str, Any]:
    obj = terminal.do(terminal.system.cluster.client.get(SCHEDULED_MACHINES, Key(terminal.namespace, name)))
    [check] = terminal.json(f"doctor -n {terminal.namespace} --check machines")["checks"]
    return {
        "why": (terminal.json(f"why {name}")["late"] or {}).get("reason"),
        "doctor": [each["code"] for each in check["findings"]],
        "board": _mark(summarize_machine(obj)) == _FAILED,
        "ui": machine_row(obj).late,
    }


@pytest.mark.contract("C15")
def test_why_timeline_and_the_page_foresee_the_drain_that_then_begins(terminal: Terminal) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec=DEADLINE)
    close = close_in(terminal, 5)
    drain = close - timedelta(minutes=3)
    expected = {"drainStart": rfc3339(drain), "goneBy": rfc3339(close)}
    why = terminal.json("why web")
    assert why["handback"] == expected
    assert [each["at"] for each in why["next"]] == [rfc3339(drain), rfc3339(close), rfc3339(close)]
    [window] = terminal.json("timeline web")["machines"][0]["windows"]
    assert window.items() >= expected.items()
    obj = terminal.do(terminal.system.cluster.client.get(SCHEDULED_MACHINES, Key(terminal.namespace, "web")))
    assert machine_row(obj).handback == (-180, -180, 0)

    terminal.wait((drain - now(terminal)).total_seconds() - 1)
    assert terminal.machine()["status"]["phase"] == "Active"
    terminal.wait(2)
    assert terminal.machine()["status"]["phase"] != "Active"
    terminal.wait(60)
    why = terminal.json("why web")
    assert (why["verdict"], why["wanted"]["decidedBy"]) == ("AsWanted", "HandingBack")
    assert [rung["name"] for rung in why["wanted"]["precedence"] if rung["decides"]] == ["spec.handback"]


@pytest.mark.contract("C15", "B11.5")
@pytest.mark.parametrize(("minutes", "returns"), [(40, True), (None, True), (2, False), (0, False)])
def test_after_a_late_extension_the_previews_show_the_return_that_then_happens(
    terminal: Terminal, minutes: int | None, returns: bool
) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec=DEADLINE)
    close = close_in(terminal, 5)
    terminal.wait(150)
    until = "forever" if minutes is None else rfc3339(close + timedelta(minutes=minutes))
    terminal.patch(SWITCHES, "hours", spec={"overrides": [{"name": "night", "active": True, "until": until}]})
    terminal.wait(15)
    expected = [rfc3339(close)] if returns else []
    assert [each["at"] for each in terminal.json("why web")["next"] if "created" in each["what"]] == expected
    gone, *later = terminal.json("timeline web")["machines"][0]["windows"]
    assert (gone["drainStart"], gone["goneBy"]) == (rfc3339(close - timedelta(minutes=3)), rfc3339(close))
    assert [each["start"] for each in later if not each["tooShort"]] == expected
    terminal.wait((close - now(terminal)).total_seconds() - 1)
    assert "machineRef" not in terminal.machine()["status"]
    terminal.wait(3)
    assert ("machineRef" in terminal.machine()["status"]) is returns


@pytest.mark.contract("C15")
def test_a_machine_that_came_too_late_for_its_window_is_not_shown_as_lent(terminal: Terminal) -> None:
    close_in(terminal, 4)
    terminal.wait(60)
    terminal.add_machine("latecomer", **DEADLINE)
    terminal.wait(10)
    assert "machineRef" not in terminal.machine("latecomer")["status"]
    assert [each["tooShort"] for each in terminal.json("timeline latecomer")["machines"][0]["windows"]] == [True]


def test_a_hold_is_a_risk_before_the_deadline_and_late_after_it(terminal: Terminal) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec=DEADLINE)
    close_in(terminal, 4)
    assert "deadline" not in terminal.run("hold web --for 10s --dry-run").output
    assert "deadline" in terminal.run("hold web --for 1h").output
    terminal.wait(5)
    assert "deadline" in terminal.run("hold web --for 50m").output
    assert opinions(terminal, "web") == {"why": "HandbackAtRisk", "doctor": ["HandbackAtRisk"], "board": True, "ui": ""}
    terminal.wait(240)
    late = {"why": "HeldPastClose", "doctor": ["HandbackLate"], "board": True, "ui": "HeldPastClose"}
    assert opinions(terminal, "web") == late
    terminal.run("release web")
    terminal.wait(60)
    assert opinions(terminal, "web") == {"why": None, "doctor": [], "board": False, "ui": ""}


@pytest.mark.contract("B12.4")
def test_a_machine_whose_schedule_falls_silent_is_late_everywhere_and_counted_once(
    terminal: Terminal, request: pytest.FixtureRequest
) -> None:
    faults = terminal.system.cluster.faults
    request.addfinalizer(faults.clear)
    terminal.patch(SCHEDULED_MACHINES, "web", spec={**DEADLINE, "handback": {"deadline": "10m"}})
    close = close_in(terminal, 2)
    faults.add(Rule(Fail(403), verb="patch", resource=f"{SWITCHES.plural}/status"))
    terminal.wait((close - now(terminal)).total_seconds() + 599)
    assert opinions(terminal, "web")["why"] == "HandbackAtRisk"
    terminal.wait(2)
    late = {"why": "HandbackOverdue", "doctor": ["HandbackLate"], "board": True, "ui": "HandbackOverdue"}
    assert opinions(terminal, "web") == late
    assert any("fivespot reclaim" in each["command"] for each in terminal.json("why web")["remedies"])
    terminal.run("reclaim web --now --for 12h")
    terminal.wait(120)
    total = terminal.json("report --month all")["total"]
    assert (total["activations"], total["handbacks"], total["lateHandbacks"]) == (1, 1, 1)


def test_a_machine_that_is_reclaimed_does_not_go_for_the_close(terminal: Terminal) -> None:
    terminal.patch(SCHEDULED_MACHINES, "web", spec={**DEADLINE, "gracefulShutdownTimeout": "1m"})
    close = close_in(terminal, 600)
    [result] = terminal.json("reclaim web --for 1h")
    terminal.wait(5)
    obj = terminal.do(terminal.system.cluster.client.get(SCHEDULED_MACHINES, Key(terminal.namespace, "web")))
    assert (machine_row(obj).state, machine_row(obj).handback_deadline) == ("grace", None)
    assert rfc3339(close) not in [each["at"] for each in result["next"]]


def test_a_node_that_dies_is_late_everywhere(terminal: Terminal) -> None:
    node = terminal.machine()["status"]["nodeRef"]["name"]
    terminal.do(set_node_ready(terminal.system.cluster.client, node, ready=False, now=now(terminal)))
    terminal.wait(30)
    assert opinions(terminal, "web") == {"why": "NodeLost", "doctor": ["MachineStuck"], "board": True, "ui": "NodeLost"}
    assert "on the way" not in terminal.json("why web")["headline"]


@pytest.mark.parametrize(("timeout", "reason"), [("1m", "NotReadyInTime"), ("2h", None)])
def test_the_timeout_of_the_machine_decides_and_no_command_has_its_own(
    terminal: Terminal, timeout: str, reason: str | None
) -> None:
    kind = terminal.system.family.machine
    slow = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {"createAfterSeconds": 9000}}
    terminal.add_machine("slow", infrastructureSpec=slow, readyTimeout=timeout)
    terminal.wait(70 if reason else 1900)
    codes = ["MachineStuck"] if reason else []
    assert opinions(terminal, "slow") == {"why": reason, "doctor": codes, "board": bool(reason), "ui": reason or ""}
    assert ("is late" in terminal.json("why slow")["headline"]) is bool(reason)
    terminal.delete(SCHEDULED_MACHINES, "slow")
