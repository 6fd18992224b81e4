"""The commands on a composite of a mirror and a query, with their controllers running."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import pytest

from fivespot.providers.registry import shipped_resource
from support.schedule_kinds import COMPOSITE, MIRROR, PROMETHEUS, Schedules, body, composite, daily, grant, mirror
from support.scripted_prometheus import ScriptedPrometheus
from unit.cli.cluster.terminal import Terminal

QUERY = {"query": "jobs", "activateAbove": 10, "deactivateBelow": 5}


@pytest.fixture
def prometheus(terminal: Terminal) -> Iterator[ScriptedPrometheus]:
    """Bring up the machine ``batch`` on the composite ``both`` of the mirror ``image`` and the query ``busy``."""
    schedules, here, stop = Schedules(terminal.system.cluster), terminal.namespace, asyncio.Event()
    scripted = ScriptedPrometheus(schedules.cluster.clock)
    scripted.values["jobs"] = 20
    source = daily(f"shared-{here}/morning", "00:00", "12:00")
    members = [mirror(f"{here}/image", source), body(PROMETHEUS, f"{here}/busy", QUERY)]
    terminal.do(schedules.create(source, grant(source, here), *members, composite(f"{here}/both", all=members)))

    async def host() -> None:
        async with schedules.manager(COMPOSITE, MIRROR, scripted.provider(), name="derived"):
            await stop.wait()

    loop = terminal.runner.get_loop()
    task = loop.create_task(host())
    terminal.add_machine("batch", "both", COMPOSITE)
    terminal.wait(30)
    yield scripted
    stop.set()
    loop.run_until_complete(task)


@pytest.mark.usefixtures("prometheus")
def test_why_tree_and_timeline_follow_the_references(terminal: Terminal) -> None:
    for line, words in {
        "why batch": "CompositeSchedule/both ends",
        "why composite/both": "PrometheusSchedule/busy: active",
        "why mirror/image": f"shared-{terminal.namespace}/TimeBasedSpotSchedule/morning: active",
        "why promsched/busy": "active (AboveThreshold)",
        "tree composite/both": "ScheduledMachine/batch",
        "tree mirror/image": "TimeBasedSpotSchedule/morning in namespace",
        "tree promsched/busy": "the value is",
    }.items():
        assert words in terminal.run(line).output, line
    noon = [{"at": "2026-01-05T12:00:00Z", "active": False}]
    assert terminal.json("timeline mirror/image --to +13h")["transitions"] == noon
    for name in ("composite/both", "promsched/busy"):
        assert "--samples busy=FILE" in terminal.refusal(f"timeline {name}")
    terminal.patch(shipped_resource(COMPOSITE), "both", spec={"all": [{"kind": MIRROR, "name": "image"}]})
    assert terminal.json("timeline batch --to +13h")["transitions"] == noon


def test_an_override_keeps_a_machine_up_when_the_value_falls(
    terminal: Terminal, prometheus: ScriptedPrometheus
) -> None:
    assert "--for or --until keeps it so" in terminal.run("override set promsched/busy --on").output
    assert "stays active until" in terminal.run("override set promsched/busy --on --for 1h").output
    prometheus.values["jobs"] = 0
    terminal.wait(40)
    assert terminal.machine("batch")["status"]["phase"] == "Active"
    assert "stays active until" in terminal.run("override set composite/both --on --for 1h").output
    assert "becomes inactive" in terminal.run("override set mirror/image --off").output
    terminal.wait(10)
    assert terminal.machine("batch")["status"]["phase"] == "Active"
    terminal.run("override clear composite/both")
    terminal.wait(60)
    assert terminal.machine("batch")["status"]["phase"] == "Inactive"


@pytest.mark.contract("C5")
def test_a_machine_outlives_the_status_of_its_query(terminal: Terminal, prometheus: ScriptedPrometheus) -> None:
    prometheus.values["jobs"] = 7
    terminal.delete(shipped_resource(PROMETHEUS), "busy")
    terminal.wait(40)
    terminal.create(shipped_resource(PROMETHEUS), "busy", QUERY)
    terminal.wait(60)
    assert "the last verdict is held (up)" in terminal.run("why batch").output
    assert "the value is between 5 and 10" in terminal.run("why promsched/busy").output
