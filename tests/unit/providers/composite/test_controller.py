"""The controller of CompositeSchedules, in virtual time."""

from __future__ import annotations

import asyncio
import gc
from unittest.mock import Mock

import pytest

from fivespot.providers.graph import ReferenceGraph
from fivespot.providers.registry import shipped_resource
from fivespot.runtime import find_condition, merge_patch
from fivespot.runtime.objects import CRDS, Key
from fivespot.testing.faults import Fail, Rule
from harness.providers import provider_crd
from support.schedule_kinds import (
    COMPOSITE,
    HOURS,
    MANUAL,
    Json,
    Schedules,
    body,
    composite,
    daily,
    definition,
    key_of,
    mirror,
    ref,
    switch,
)

pytestmark = pytest.mark.contract("C6")

MET, NOT_MET = (True, "True", "ConditionsMet"), (False, "True", "ConditionsNotMet")
ON, MISSING = switch("on", True), switch("missing", False)
DAY, NIGHT = daily("day", "08:00", "18:00"), daily("night", "18:00", "08:00")
FOREIGN = body("Tide", "foreign", {})


async def add_foreign(schedules: Schedules, **status: object) -> None:
    """Create a schedule of a kind that does not come with fivespot."""
    await schedules.cluster.install(provider_crd("Tide"))
    await schedules.cluster.client.create(shipped_resource("Tide"), FOREIGN)
    await set_foreign(schedules, **status)


async def set_foreign(schedules: Schedules, **status: object) -> None:
    patch = merge_patch({"status": status})
    await schedules.cluster.client.patch(shipped_resource("Tide"), key_of(FOREIGN), patch, subresource="status")


async def test_an_unresolved_member_matters_only_while_it_could_change_the_verdict(schedules: Schedules) -> None:
    it = composite("it", any=[ON, MISSING])
    await schedules.create(ON, it)
    async with schedules.manager():
        assert await schedules.state(it) == MET
        assert await schedules.message(it) == "ManualSchedule/on is active; ManualSchedule/missing is unresolved"
        await schedules.edit(ON, enabled=False)
        assert await schedules.state(it) == (True, "False", "MemberUnresolved")
        assert (await schedules.message(it)).endswith(
            "create it, or correct spec.any[1].name (needed by CompositeSchedule/it)"
        )
        await schedules.create(MISSING)
        assert await schedules.state(it) == NOT_MET


async def test_a_freeze_under_not_is_warned_of_until_it_is_active_during_freezes(schedules: Schedules) -> None:
    freeze = body("ChangeFreezeSchedule", "always", {"freezes": [{"from": "2000-01-01", "until": "2999-12-31"}]})
    wrong, right = composite("wrong", none=[MISSING, freeze]), composite("right", all=[freeze, MISSING])

    async def warning(obj: Json) -> str:
        found = find_condition((await schedules.status(obj, 5))["conditions"], "MemberWarnings")
        return found["message"] if found else ""

    await schedules.create(freeze, MISSING, wrong, right)
    async with schedules.manager():
        assert (await warning(wrong)).startswith("spec.not[1]: ChangeFreezeSchedule/always")
        assert (await schedules.state(wrong), await warning(right)) == (MET, "")
        assert (
            await schedules.message(right)
            == "ChangeFreezeSchedule/always is frozen; ManualSchedule/missing is inactive"
        )
        await schedules.edit(freeze, activeDuring=True)
        assert (await warning(wrong), await schedules.state(wrong)) == ("", NOT_MET)


async def test_a_member_that_cannot_be_read_is_reported_as_unknown_after_a_while(schedules: Schedules) -> None:
    it = composite("it", all=[ON])
    await schedules.create(ON, it)
    async with schedules.manager():
        assert await schedules.state(it) == MET
    schedules.cluster.faults.add(Rule(Fail(403), resource="manualschedules"))
    async with schedules.manager(COMPOSITE):
        assert await schedules.state(it, 20) == MET
        assert await schedules.state(it, 20) == (True, "Unknown", "MemberUnresolved")


async def test_a_cycle_through_three_kinds_is_refused_without_spinning_until_it_is_broken(schedules: Schedules) -> None:
    based = body(MANUAL, "based", {"base": ref(composite("it"))})
    image = mirror("image", based)
    it = composite("it", none=[image])
    outside = composite("outside", any=[it, ON])
    await schedules.create(ON, based, image, it, outside)
    async with schedules.manager():
        assert await schedules.state(it) == (False, "False", "CompositeCycle")
        assert "/it -> MirroredSchedule/image -> ManualSchedule/based -> Comp" in await schedules.message(it)
        schedules.writes.clear()
        assert await schedules.state(outside, 900) == MET
        assert schedules.writes == []
        await schedules.edit(based, base=None, enabled=False)
        assert await schedules.state(it) == MET


async def test_a_flip_passes_eight_levels_with_one_write_each_and_a_ninth_is_refused(schedules: Schedules) -> None:
    levels: list[list[Json]] = [[ON]]
    for depth in range(9):
        levels.append([composite(f"c{depth}-{n}", all=levels[-1]) for n in range(2)])
    await schedules.create(*(each for level in levels for each in level))
    async with schedules.manager():
        assert await schedules.state(levels[8][0]) == MET
        assert await schedules.state(levels[9][0]) == (False, "False", "CompositeCycle")
        assert "a chain of more than 8" in await schedules.message(levels[9][0])
        schedules.writes.clear()
        await schedules.edit(ON, enabled=False)
        assert await schedules.state(levels[8][0]) == NOT_MET
        assert len(schedules.writes) == 17


async def test_a_large_composite_that_waits_is_not_decided_for_each_write_far_below(
    schedules: Schedules, monkeypatch: pytest.MonkeyPatch
) -> None:
    bottom = [composite(f"c{n}", all=[ON]) for n in range(16)]
    middle = composite("middle", any=bottom)
    await schedules.create(ON, *bottom, middle, it := composite("it", all=[middle]))
    async with schedules.manager():
        assert await schedules.state(it) == MET
        monkeypatch.setattr("fivespot.providers.composite.provider.ReferenceGraph", graph := Mock(wraps=ReferenceGraph))
        schedules.delays = {f"c{n}": 0.05 * n for n in range(16)}
        await schedules.edit(ON, enabled=False)
        assert await schedules.state(it) == NOT_MET
    assert [call.args[1].name for call in graph.call_args_list].count("it") <= 4


async def test_references_to_more_than_128_schedules_are_refused(schedules: Schedules) -> None:
    groups = [composite(f"g{g}", any=[switch(f"s{g}-{n}", True) for n in range(31)]) for g in range(4)]
    fits, large = composite("fits", any=groups), composite("large", any=[*groups, ON])
    await schedules.create(switch("s0-0", True), *groups, fits, large)
    async with schedules.manager():
        assert await schedules.state(fits) == MET
        assert await schedules.state(large) == (False, "False", "TooManySchedules")


async def test_the_lag_after_a_switch_survives_a_restart(schedules: Schedules) -> None:
    it = composite("it", all=[ON], lagTime="1h")
    await schedules.create(ON, it)
    async with schedules.manager():
        await schedules.sleep_until(1)
        await schedules.edit(ON, enabled=False)
        await schedules.sleep_until(1.5)
    async with schedules.manager():
        assert await schedules.state(it) == (True, "True", "LagTime")
        assert (await schedules.status(it))["nextTransitionTime"] == "2026-01-05T02:00:00Z"
        await schedules.sleep_until(2)
        assert await schedules.state(it) == NOT_MET


async def test_downtime_over_a_boundary_neither_extends_a_lag_nor_opens_a_seam(schedules: Schedules) -> None:
    lagging, always = composite("lagging", all=[NIGHT], lagTime="1h"), composite("always", any=[DAY, NIGHT])
    await schedules.create(DAY, NIGHT, lagging, always)
    async with schedules.manager():
        since = (await schedules.status(always))["lastTransitionTime"]
    await schedules.sleep_until(8.5)
    schedules.delays = {"day": 5}
    async with schedules.manager():
        assert (await schedules.status(lagging, 10))["nextTransitionTime"] == "2026-01-05T09:00:00Z"
        assert (await schedules.status(always))["lastTransitionTime"] == since


async def test_a_member_whose_controller_is_gone_counts_as_it_stands_after_a_wait(schedules: Schedules) -> None:
    either, both = composite("either", any=[DAY, ON]), composite("both", all=[NIGHT, ON])
    await schedules.create(DAY, NIGHT, ON, either, both)
    async with schedules.manager(COMPOSITE, MANUAL):
        async with schedules.manager(HOURS, name="other"):
            assert await schedules.state(both) == MET
        await schedules.sleep_until(9)
        assert await schedules.state(both) == MET
        await schedules.edit(ON, enabled=False)
        assert await schedules.state(both) == NOT_MET, "the late member could not have changed that"
        assert await schedules.state(either) == MET
        assert await schedules.state(either, 130) == NOT_MET


async def test_an_opening_months_away_is_announced(schedules: Schedules) -> None:
    summer = daily("summer", "10:00", "20:00", validFrom="2026-07-01T00:00:00Z")
    it = composite("it", all=[DAY, summer], leadTime="3h")
    await schedules.create(DAY, summer, it)
    async with schedules.manager():
        assert (await schedules.status(it))["nextTransitionTime"] == "2026-07-01T07:00:00Z"


async def test_lead_time_goes_by_the_announcement_of_a_foreign_kind_and_ends_if_it_is_not_kept(
    schedules: Schedules,
) -> None:
    it = composite("it", all=[FOREIGN], leadTime="30m")
    await add_foreign(schedules, active=False, nextTransitionTime="2026-01-05T02:00:00+01:00")
    await schedules.create(it)
    async with schedules.manager():
        assert (await schedules.status(it))["nextTransitionTime"] == "2026-01-05T00:30:00Z"
        await schedules.sleep_until(1)
        assert await schedules.state(it, 10) == (True, "True", "LeadTime")
        assert await schedules.state(it, 30) == NOT_MET


async def test_absurd_announcements_do_not_disturb_the_verdict(schedules: Schedules) -> None:
    it, image = composite("it", all=[FOREIGN], leadTime="168h", lagTime="168h"), mirror("image", FOREIGN)
    await add_foreign(schedules, active=True)
    await schedules.create(it, image)
    async with schedules.manager():
        for text in ("0001-01-01T00:00:00+23:00", "9999-12-31T23:59:59-23:00", "9999-12-31T23:59:59Z", "soon", 7):
            await set_foreign(schedules, nextTransitionTime=text)
            assert await schedules.state(it, 90) == MET
            assert await schedules.state(image) == (True, "True", "SourceActive")


async def test_a_manager_is_ready_without_the_crd_and_follows_it_as_it_comes_and_goes(schedules: Schedules) -> None:
    it, client = composite("it", all=[ON]), schedules.cluster.client
    await schedules.create(ON)
    async with schedules.manager(MANUAL, COMPOSITE) as running:
        for _ in range(2):
            await asyncio.sleep(120)
            assert running.manager.health.ready().ok
            assert all(controller.first_pass_done for controller in running.manager.controllers)
            await schedules.cluster.install(definition(COMPOSITE))
            await schedules.create(it)
            assert await schedules.state(it, 5) == MET
            crd = await client.get(CRDS, Key("", shipped_resource(COMPOSITE).qualified))
            await client.delete(CRDS, crd.key, uid=crd.head.uid)


async def test_a_member_whose_clock_is_ahead_opens_no_seam(schedules: Schedules) -> None:
    it = composite("it", any=[FOREIGN, DAY])
    await add_foreign(schedules, active=True, nextTransitionTime="2026-01-05T08:00:00Z")
    await schedules.create(DAY, it)
    async with schedules.manager():
        since = (await schedules.status(it))["lastTransitionTime"]
        await schedules.sleep_until(7.999)
        await set_foreign(schedules, active=False, lastTransitionTime="2026-01-05T08:00:00Z", nextTransitionTime=None)
        assert (await schedules.status(it, 60))["lastTransitionTime"] == since


async def test_decisions_free_their_graphs_without_the_cycle_collector(schedules: Schedules) -> None:
    def graphs() -> int:
        return sum(type(each) is ReferenceGraph for each in gc.get_objects())

    inner = composite("inner", all=[NIGHT, ON], leadTime="1h")
    await schedules.create(NIGHT, ON, inner, it := composite("it", all=[inner, MISSING]))
    gc.disable()
    try:
        before = graphs()
        async with schedules.manager():
            assert await schedules.state(it) == (False, "False", "MemberUnresolved")
            assert graphs() <= before
    finally:
        gc.enable()


@pytest.mark.parametrize("lead", ["0s", "1h"])
async def test_a_window_that_falls_into_downtime_still_gets_its_lag(schedules: Schedules, lead: str) -> None:
    short = daily("short", "00:30", "00:35")
    it = composite("it", all=[short], leadTime=lead, lagTime="8h")
    await schedules.create(short, it)
    async with schedules.manager():
        await schedules.status(it)
    await schedules.sleep_until(1)
    async with schedules.manager():
        assert await schedules.state(it, 10) == (True, "True", "LagTime")
        assert (await schedules.status(it))["nextTransitionTime"] == "2026-01-05T08:35:00Z"
