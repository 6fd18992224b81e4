"""Overrides of schedules that build on others, at the changes of those and after downtime."""

from __future__ import annotations

import pytest

from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Resource, find_condition, merge_patch
from harness.providers import provider_crd
from support.schedule_kinds import COMPOSITE, HOURS, MANUAL, MIRROR, body, composite, daily, key_of, mirror, ref

DAY = daily("day", "08:00", "18:00")
TIDE = body("Tide", "tide", {})
EVENTS = Resource("events.k8s.io", "v1", "events", "Event")
FOLLOWERS = [MANUAL, MIRROR, COMPOSITE]


def on_top(kind, below, *overrides, name="it", **more):
    found = {
        MANUAL: body(MANUAL, name, {"base": ref(below)}),
        MIRROR: mirror(name, below),
        COMPOSITE: composite(name, all=[below]),
    }[kind]
    return found | {"spec": found["spec"] | {"overrides": list(overrides)} | more}


def override(active, start=None, until="nextTransition", **more):
    until = f"2026-01-05T{until}:00Z" if ":" in until else until
    return {
        "name": "o",
        "active": active,
        "until": until,
        **({"from": f"2026-01-05T{start}:00Z"} if start else {}),
    } | more


async def tide(schedules, **status):
    patch = merge_patch({"status": status})
    await schedules.cluster.client.patch(shipped_resource("Tide"), key_of(TIDE), patch, subresource="status")


async def add_tide(schedules, **status):
    await schedules.cluster.install(provider_crd("Tide"))
    await schedules.cluster.client.create(shipped_resource("Tide"), TIDE)
    await tide(schedules, **status)


@pytest.mark.contract("C3", "C14")
@pytest.mark.parametrize("kind", FOLLOWERS)
@pytest.mark.parametrize(
    ("entry", "closes"),
    [(override(True, until="08:00"), "2026-01-05T18:00:00Z"), (override(False, "08:00"), "2026-01-06T08:00:00Z")],
)
async def test_an_override_at_a_slow_change_two_levels_down_causes_no_flip(schedules, kind, entry, closes):
    middle = on_top(MANUAL, DAY, name="middle")
    await schedules.create(DAY, middle, it := on_top(kind, middle, entry))
    async with schedules.manager():
        before = await schedules.status(it)
        schedules.delays = {"day": 10, "middle": 10}
        await schedules.sleep_until(8.1)
        after = await schedules.status(it)
    assert after["lastTransitionTime"] == before["lastTransitionTime"]
    assert after["nextTransitionTime"] == before["nextTransitionTime"] == closes


@pytest.mark.contract("C14", "C14.1")
@pytest.mark.parametrize("kind", FOLLOWERS)
async def test_a_stopped_provider_delays_the_end_of_an_override_and_not_its_start(schedules, kind):
    await schedules.create(DAY, it := on_top(kind, DAY))
    async with schedules.manager(kind):
        async with schedules.manager(HOURS, name="other"):
            assert (await schedules.state(it))[:2] == (False, "True")
        await schedules.sleep_until(9)
        await schedules.edit(it, overrides=[override(True, "09:00")])
        assert await schedules.state(it, 1.5) == (True, "True", "Overridden")
        await schedules.edit(it, overrides=[override(True, "09:00", "10:00")])
        await schedules.sleep_until(10)
        assert (await schedules.state(it, 130))[:2] == (False, "True")


@pytest.mark.contract("B5.3", "C7")
@pytest.mark.parametrize(
    "it",
    [
        *(on_top(kind, DAY) for kind in FOLLOWERS),
        on_top(COMPOSITE, DAY, leadTime="30m", lagTime="30m"),
        daily("it", "18:00", "08:00") | {"kind": "ChangeFreezeSchedule"},
    ],
    ids=[*FOLLOWERS, "margins", "freeze"],
)
async def test_an_override_that_is_first_seen_after_its_end_is_not_replayed(schedules, it):
    await schedules.create(DAY, it)
    async with schedules.manager():
        await schedules.sleep_until(16)
        since = (await schedules.status(it))["lastTransitionTime"]
    await schedules.edit(it, overrides=[override(False, "17:00")])
    await schedules.sleep_until(3 * 24 + 9)
    schedules.delays = {"day": 20}
    async with schedules.manager():
        status = await schedules.status(it, 60)
    assert (status["active"], status["lastTransitionTime"]) == (True, since)
    assert status["overrides"][0]["endsAt"].startswith("2026-01-05T18:")


@pytest.mark.contract("B5.3", "C7")
@pytest.mark.parametrize("kind", [MANUAL, MIRROR])
@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({"nextTransitionTime": "2026-01-05T18:00:00Z"}, {"nextTransitionTime": None}),
        ({}, {"lastTransitionTime": "2026-01-06T08:00:00Z"}),
    ],
    ids=["announced", "reported"],
)
async def test_a_change_of_a_foreign_kind_during_downtime_ends_an_override(schedules, kind, before, after):
    await add_tide(schedules, active=True, **before)
    await schedules.create(it := on_top(kind, TIDE, override(False, "17:00")))
    async with schedules.manager():
        await schedules.status(it)
    await schedules.sleep_until(24 + 9)
    await tide(schedules, **after)
    async with schedules.manager():
        status = await schedules.status(it, 5)
    assert (status["active"], status["overrides"][0]["state"]) == (True, "Expired")


@pytest.mark.contract("C6")
async def test_an_override_of_a_disabled_member_gives_no_lead_time(schedules):
    off = daily("off", "08:00", "18:00", enabled=False, overrides=[override(True, "02:00", "04:00")])
    await schedules.create(off, it := composite("it", all=[off], leadTime="1h"))
    async with schedules.manager():
        assert (await schedules.status(it)).get("nextTransitionTime") is None
        await schedules.sleep_until(1.5)
        assert await schedules.state(it) == (False, "True", "ConditionsNotMet")


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("C7")
@pytest.mark.parametrize("removed", [False, True])
async def test_the_value_that_an_override_leaves_without_a_verdict_is_reported(schedules, removed):
    await schedules.create(it := on_top(MANUAL, DAY, override(True, until="forever" if removed else "01:00")))
    async with schedules.manager(MANUAL, HOURS):
        await schedules.sleep_until(1)
        if removed:
            await schedules.edit(it, overrides=None)
        assert await schedules.state(it, 600) == (True, "False", "BaseUnresolved")
    async with schedules.manager(MANUAL, HOURS):
        assert (await schedules.message(it)).startswith("held active as override o left it")
        events = [each.decode() for each in await schedules.cluster.client.list(EVENTS, "default")]
        assert [each["type"] for each in events if each["reason"] == "OverrideHeld"] == ["Warning"]
        await schedules.create(DAY)
        status = await schedules.status(it, 30)
    assert status["active"] is False
    assert find_condition(status["conditions"], "OverrideHeld") is None


@pytest.mark.contract("C7")
async def test_the_reason_of_an_override_is_one_line_of_text_in_status_and_events(schedules):
    await schedules.create(DAY)
    async with schedules.manager():
        await schedules.status(DAY)
        await schedules.edit(DAY, overrides=[override(True, reason="für\r\nJo\x1b[2J\x9b\u202eß")])
        messages = [await schedules.message(DAY)]
        events = [each.decode() for each in await schedules.cluster.client.list(EVENTS, "default")]
    messages += [each["note"] for each in events if each["reason"] == "Overridden"]
    assert ["(für Jo [2J ß)" in each for each in messages] == [True, True]
