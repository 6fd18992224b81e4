"""The controller of a provider: its first pass, its terms, and the work that it avoids."""

from __future__ import annotations

import asyncio
from datetime import datetime

import pytest

from fivespot.providers.sdk import Context, NoVerdict, Provider, Verdict, build_controller
from fivespot.providers.sdk.context import SCHEDULES, Index
from fivespot.providers.sdk.controller import _ProviderController
from fivespot.providers.sdk.dependencies import Dependencies
from fivespot.runtime import Key, Resource
from unit.providers.sdk.gauges import BELL, BELLS, GAUGES, GaugeSpec, World, rings
from unit.runtime.reconcile.fakes import running

from .stage import Stage, at, on_stage, schedules_of

pytestmark = pytest.mark.virtual_time

KEY = Key("ns", "a")
WIDGETS = Resource("example.com", "v1", "widgets", "Widget")


@pytest.fixture
def stage() -> Stage:
    stage = Stage()
    for resource in (BELLS, GAUGES, WIDGETS):
        stage.serve(resource)
    stage.apply(GAUGES, "a", {})
    return stage


async def test_verdicts_are_not_settled_while_a_dependent_decision_runs(stage: Stage) -> None:
    world = World()
    world.takes = 2
    async with on_stage(stage) as context:
        controller = build_controller(world.provider(reads=[WIDGETS], poll=600), context)
        async with running(controller):
            await asyncio.sleep(10)
            before = controller.first_pass_done
            controller.enqueue(KEY)
            await asyncio.sleep(1)
            assert (before, controller.first_pass_done) == (True, False)


async def test_verdicts_are_not_settled_while_a_dependency_is_listed(
    stage: Stage, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Dependencies, "loading", True)
    async with on_stage(stage) as context:
        controller = build_controller(World().provider(reads=[WIDGETS], poll=600), context)
        async with running(controller):
            await asyncio.sleep(10)
            assert not controller.first_pass_done


async def test_nothing_is_found_of_a_kind_that_is_not_installed(stage: Stage) -> None:
    async with on_stage(stage) as context:
        dependencies = Dependencies(context.cache, [SCHEDULES], lambda key: None)
        await asyncio.sleep(1)
        assert not dependencies.find(KEY, Index(schedules_of("tides", "Tide"), "all", lambda body: ["x"]), "ns", "x")


async def test_a_new_kind_in_another_group_causes_no_decision(stage: Stage) -> None:
    woken: list[Key] = []
    async with on_stage(stage) as context:
        context.cache.kinds.watch_group(WIDGETS.group)
        dependencies = Dependencies(context.cache, [SCHEDULES, WIDGETS], woken.append)
        await asyncio.sleep(1)
        dependencies.get(KEY, WIDGETS, KEY)
        stage.serve(Resource(WIDGETS.group, "v1", "gadgets", "Gadget"))
        await asyncio.sleep(1)
        assert not woken


async def test_patience_with_a_failure_starts_again_in_each_term(stage: Stage) -> None:
    world = World()
    world.error = NoVerdict("Down", "no answer", patience=30)
    async with on_stage(stage) as context:
        controller = build_controller(world.provider(poll=600), context)
        for _ in range(2):
            async with running(controller):
                await asyncio.sleep(20)
    assert not stage.writes


async def test_a_failure_is_retried_when_the_provider_asks_for_it(stage: Stage) -> None:
    world = World()
    world.error = NoVerdict("Throttled", "later", retry=100)
    async with on_stage(stage, world.provider(poll=600)):
        await asyncio.sleep(130)
    assert len(world.asked) == 2


async def test_a_pure_verdict_is_not_computed_again_while_it_holds(stage: Stage) -> None:
    asked: list[datetime] = []

    def decide(spec: GaugeSpec, now: datetime) -> Verdict:
        asked.append(now)
        return Verdict(True, at(hours=1), "Busy")

    async with on_stage(stage) as context:
        controller = build_controller(Provider("Gauge", spec=GaugeSpec, decide=decide), context)
        async with running(controller):
            await asyncio.sleep(0.1)
            assert isinstance(controller, _ProviderController)
            assert (await controller.reconcile(KEY)).phase == "Active"
    assert len(asked) == 1


async def test_the_end_of_an_override_is_recorded_although_there_is_no_verdict(stage: Stage) -> None:
    override = {"name": "now", "active": True, "until": at(minutes=1).isoformat()}
    stage.apply(BELLS, "a", {**rings(hours=3), "fail": "decide", "overrides": [override]})
    async with on_stage(stage, BELL):
        await asyncio.sleep(90)
    assert stage.status(BELLS, "a")["overrides"][0]["state"] == "Expired"
    assert "OverrideExpired" in stage.told()


async def test_an_event_names_its_provider_and_no_author_that_is_unknown(stage: Stage) -> None:
    stage.apply(BELLS, "a", {**rings(hours=3), "overrides": [{"name": "now", "active": True}]})
    async with on_stage(stage, BELL):
        await asyncio.sleep(1)
    [event] = stage.events
    assert BELL.name in event["reportingController"]
    assert "None" not in event["note"]


async def test_the_event_of_an_override_names_who_set_it(stage: Stage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fivespot.providers.sdk.events.field_writer", lambda *path: "set by alice")
    stage.apply(BELLS, "a", {**rings(hours=3), "overrides": [{"name": "now", "active": True}]})
    async with on_stage(stage, BELL):
        await asyncio.sleep(1)
    assert stage.events[0]["note"].endswith("; set by alice")


async def test_a_message_that_was_held_back_is_written_as_soon_as_the_budget_allows(stage: Stage) -> None:
    async def decide(spec: GaugeSpec, now: datetime, context: Context) -> Verdict:
        return Verdict(True, None, "Busy", f"as of {now}")

    async with on_stage(stage) as context:
        controller = build_controller(Provider("Gauge", spec=GaugeSpec, decide=decide, poll=3600), context)
        async with running(controller):
            runs, interval = 13, 300
            for _ in range(runs):
                await asyncio.sleep(interval / 2 / runs)
                controller.enqueue(KEY)
            written = len(stage.writes)
            await asyncio.sleep(interval * 0.75)
            assert len(stage.writes) == written + 1


async def test_a_provider_that_polls_can_be_overridden_for_a_time(stage: Stage) -> None:
    stage.apply(GAUGES, "a", {"overrides": [{"name": "now", "active": True, "until": at(hours=1).isoformat()}]})
    async with on_stage(stage, World().provider(poll=600)):
        assert stage.status(GAUGES, "a")["nextTransitionTime"] == "2026-12-01T13:00:00Z"


@pytest.mark.parametrize("deleted", [False, True], ids=["kept", "deleted before its first run"])
async def test_flips_are_counted_across_terms_while_the_schedule_exists(stage, monkeypatch, deleted):
    stage.apply(BELLS, "noon", rings(hours=1))
    async with on_stage(stage) as context:
        controller = build_controller(BELL, context)
        async with running(controller):
            await asyncio.sleep(3601)
        reconcile = controller.reconcile

        async def late(key):
            await asyncio.sleep(2)
            return await reconcile(key)

        monkeypatch.setattr(controller, "reconcile", late)
        async with running(controller):
            await asyncio.sleep(1)
            if deleted:
                stage.delete(BELLS, "noon")
            await asyncio.sleep(10)
            text = context.metrics.render().decode()
    assert ('fivespot_bell_transitions_total{name="noon",namespace="ns"} 1.0' in text) is not deleted
