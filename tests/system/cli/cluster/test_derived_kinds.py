"""The commands on a composite of a mirror and a query, with their controllers running."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import pytest

from fivespot.providers.registry import shipped_resource
from support.rig import Rig
from support.schedule_kinds import COMPOSITE, MIRROR, PROMETHEUS, Schedules, body, composite, daily, grant, mirror
from support.scripted_prometheus import ScriptedPrometheus

QUERY = {"query": "jobs", "activateAbove": 10, "deactivateBelow": 5}


@pytest.fixture
def prometheus(rig: Rig) -> Iterator[ScriptedPrometheus]:
    """Bring up the machine ``batch`` on the composite ``both`` of the mirror ``image`` and the query ``busy``."""
    schedules, here, stop = Schedules(rig.cluster), rig.namespace, asyncio.Event()
    scripted = ScriptedPrometheus(schedules.cluster.clock)
    scripted.values["jobs"] = 20
    source = daily(f"shared-{here}/morning", "00:00", "12:00")
    members = [mirror(f"{here}/image", source), body(PROMETHEUS, f"{here}/busy", QUERY)]
    rig.do(schedules.create(source, grant(source, here), *members, composite(f"{here}/both", all=members)))

    async def host() -> None:
        async with schedules.manager(COMPOSITE, MIRROR, scripted.provider(), name="derived"):
            await stop.wait()

    loop = rig.runner.get_loop()
    task = loop.create_task(host())
    rig.named("batch").create("both", COMPOSITE)
    rig.wait(30)
    yield scripted
    stop.set()
    loop.run_until_complete(task)


@pytest.mark.usefixtures("prometheus")
def test_why_tree_and_timeline_follow_the_references(rig: Rig) -> None:
    for line, words in {
        "why batch": "is lent until its drain begins at Mon 2026-01-05 12:00",
        "why composite/both": "PrometheusSchedule/busy: active",
        "why mirror/image": f"shared-{rig.namespace}/TimeBasedSpotSchedule/morning: active",
        "why promsched/busy --details": "active (AboveThreshold)",
        "tree composite/both": "ScheduledMachine/batch",
        "tree mirror/image": "TimeBasedSpotSchedule/morning in namespace",
        "tree promsched/busy": "the value is",
    }.items():
        assert words in rig.run(line).output, line
    noon = [{"at": "2026-01-05T12:00:00Z", "active": False}]
    assert rig.json("timeline mirror/image --to +13h")["transitions"] == noon
    assert "--samples busy=FILE" in rig.refusal("timeline promsched/busy")
    gated = rig.json("timeline composite/both --to +13h")
    assert (gated["transitions"], [each["name"] for each in gated["assumed"]]) == (noon, ["busy"])
    rig.of(shipped_resource(COMPOSITE), "both").edit(all=[{"kind": MIRROR, "name": "image"}])
    assert rig.json("timeline batch --to +13h")["transitions"] == noon


@pytest.mark.long
def test_an_override_keeps_a_machine_up_when_the_value_falls(rig: Rig, prometheus: ScriptedPrometheus) -> None:
    assert "--for or --until keeps it so" in rig.run("override set promsched/busy --on").output
    assert "stays active until" in rig.run("override set promsched/busy --on --for 1h").output
    prometheus.values["jobs"] = 0
    rig.wait(40)
    assert rig.named("batch").status["phase"] == "Active"
    assert "stays active until" in rig.run("override set composite/both --on --for 1h").output
    assert "becomes inactive" in rig.run("override set mirror/image --off").output
    rig.wait(10)
    assert rig.named("batch").status["phase"] == "Active"
    rig.run("override clear composite/both")
    rig.wait(60)
    assert rig.named("batch").status["phase"] == "Inactive"


@pytest.mark.contract("C5")
def test_a_machine_outlives_the_status_of_its_query(rig: Rig, prometheus: ScriptedPrometheus) -> None:
    prometheus.values["jobs"] = 7
    rig.of(shipped_resource(PROMETHEUS), "busy").delete()
    rig.wait(40)
    rig.of(shipped_resource(PROMETHEUS), "busy").add(QUERY)
    rig.wait(60)
    assert "counts as active" in rig.json("why batch")["headline"]
    assert "the value is between 5 and 10" in rig.run("why promsched/busy").output
