"""The predicted effect of an override, and that it is what the provider then does."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fivespot.api.names import PROVIDER_GROUP, PROVIDER_VERSION
from fivespot.cli.daily.override.effect import Effect, describe, predict
from fivespot.cli.daily.override.schedule import LiveSchedule
from fivespot.providers.registry import shipped_provider
from fivespot.providers.sdk import Override
from fivespot.runtime import Key, Resource
from fivespot.schedule import load_zone
from fivespot.schedule.market.catalog import Catalog

NOW = datetime(2027, 3, 12, 16, 30, tzinfo=UTC)
"""Friday, 17:30 in Berlin."""
CLOSES = datetime(2027, 3, 12, 17, 0, tzinfo=UTC)
EVENING = datetime(2027, 3, 12, 19, 0, tzinfo=UTC)
OFFICE = {"timezone": "Europe/Berlin", "windows": [{"days": ["mon-fri"], "start": "08:00", "end": "18:00"}]}


def schedule(
    spec: Mapping[str, Any], kind: str = "TimeBasedSpotSchedule", status: Mapping[str, Any] | None = None
) -> LiveSchedule:
    resource = Resource(PROVIDER_GROUP, PROVIDER_VERSION, f"{kind.lower()}s", kind)
    metadata = {"name": "hours", "namespace": "prod", "uid": "u", "resourceVersion": "1"}
    return LiveSchedule(resource, Key("prod", "hours"), {"metadata": metadata, "spec": spec, "status": status or {}})


def effect(found: LiveSchedule, override: Override, now: datetime = NOW) -> Effect:
    zone = "Europe/Berlin" if found.spec.get("timezone") == "Europe/Berlin" or "exchange" in found.spec else "UTC"
    return predict(found, override, now, load_zone(zone))


def on(until: Any = "nextTransition", **more: Any) -> Override:
    return Override("by-hand", True, NOW, until, **more)


def off(until: Any = "nextTransition", now: datetime = NOW) -> Override:
    return Override("by-hand", False, now, until)


def test_staying_on_past_the_close_needs_a_later_end() -> None:
    found = effect(schedule(OFFICE), on())
    assert not found.changes
    assert found.sentence == (
        "TimeBasedSpotSchedule/hours is active by its own schedule already until Fri 2027-03-12 18:00 Europe/Berlin "
        "(in 30m), and this override would end then too: nothing changes; --for or --until sets a later end"
    )


def test_a_redundant_override_names_the_one_that_is_in_force() -> None:
    earlier = {"name": "release", "active": True, "from": "2027-03-12T12:00:00Z", "until": "2027-03-12T23:00:00Z"}
    found = effect(schedule(OFFICE | {"overrides": [earlier]}), on(EVENING))
    assert not found.changes
    assert "by override release" in found.sentence


@pytest.mark.parametrize("active", [True, False])
@pytest.mark.parametrize("announced", [{}, {"nextTransitionTime": "2027-03-12T17:00:00Z"}])
def test_an_override_beyond_what_another_teams_kind_has_announced_may_change_something(active, announced) -> None:
    found = effect(schedule({}, "Shift", {"active": False, **announced}), Override("later", active, EVENING))
    assert found.changes
    assert "nothing" not in found.sentence


def test_an_override_within_what_another_teams_kind_has_announced_is_known_to_change_nothing() -> None:
    shift = schedule({}, "Shift", {"active": False, "nextTransitionTime": "2027-03-12T19:00:00Z"})
    assert not effect(shift, Override("later", False, CLOSES)).changes


def test_staying_on_until_the_evening() -> None:
    found = effect(schedule(OFFICE), on(EVENING))
    assert found == Effect(
        True,
        "TimeBasedSpotSchedule/hours stays active until Fri 2027-03-12 20:00 Europe/Berlin (in 2h30m); then it is "
        "inactive by its own schedule",
    )


def test_off_until_the_schedule_itself_opens_again() -> None:
    assert effect(schedule(OFFICE), off()).sentence == (
        "TimeBasedSpotSchedule/hours becomes inactive until Mon 2027-03-15 08:00 Europe/Berlin (in 2d14h): the "
        "override ends at Fri 2027-03-12 18:00 Europe/Berlin (in 30m), and its own schedule is inactive then"
    )


def test_an_end_inside_a_window_hands_over_to_the_schedule() -> None:
    assert effect(schedule(OFFICE), off(NOW + timedelta(minutes=10))).sentence == (
        "TimeBasedSpotSchedule/hours becomes inactive until Fri 2027-03-12 17:40 Europe/Berlin (in 10m); then it is "
        "active by its own schedule"
    )


def test_an_end_before_the_close_changes_nothing() -> None:
    found = effect(schedule(OFFICE), on(NOW + timedelta(minutes=10)))
    assert not found.changes
    assert "this override would end at Fri 2027-03-12 17:40 Europe/Berlin (in 10m)" in found.sentence


def test_a_disabled_schedule_takes_no_overrides() -> None:
    found = effect(schedule({**OFFICE, "enabled": False}), on(EVENING))
    assert not found.changes
    assert "disabled by spec.enabled" in found.sentence
    assert "overrides have no effect" in found.sentence


def test_a_switch_never_changes_by_itself() -> None:
    found = effect(schedule({"enabled": False}, "ManualSchedule"), on())
    assert found.changes
    assert "until the override is removed (fivespot override clear ManualSchedule/hours -n prod)" in found.sentence
    assert "never changes by itself" in found.sentence
    same = effect(schedule({"enabled": True}, "ManualSchedule"), on("forever"))
    assert not same.changes
    assert "changes nothing" in same.sentence


def test_an_override_that_starts_later_takes_over() -> None:
    later = {"name": "freeze", "active": False, "from": "2027-03-12T18:00:00Z", "until": "2027-03-12T22:00:00Z"}
    found = effect(schedule({**OFFICE, "overrides": [later]}), on(EVENING))
    assert found.sentence.endswith(
        "stays active until Fri 2027-03-12 19:00 Europe/Berlin (in 1h30m), when override freeze takes over"
    )


def test_an_override_that_started_later_by_its_own_clock_decides() -> None:
    entry = {"name": "freeze", "active": False, "from": "2027-03-12T16:30:00Z", "until": "forever"}
    found = effect(schedule({**OFFICE, "overrides": [entry]}), on(EVENING))
    assert not found.changes
    assert "override freeze" in found.sentence


def test_an_entry_of_the_same_name_is_replaced() -> None:
    entry = {"name": "by-hand", "active": True, "from": "2027-03-12T10:00:00Z", "until": "2027-03-12T23:00:00Z"}
    found = effect(schedule({**OFFICE, "overrides": [entry]}), on(EVENING))
    assert found.changes
    assert "until Fri 2027-03-12 20:00" in found.sentence


def test_the_status_has_to_do_for_kinds_that_are_not_computed_here() -> None:
    status = {"active": True, "nextTransitionTime": "2027-03-12T17:00:00Z"}
    found = effect(schedule({}, "OfficeHours", status), on())
    assert not found.changes
    assert "until Fri 2027-03-12 17:00 UTC (in 30m)" in found.sentence
    assert effect(schedule({}, "OfficeHours", status), on(EVENING)).sentence == (
        "OfficeHours/hours stays active until Fri 2027-03-12 19:00 UTC (in 2h30m); then it is inactive by its own "
        "schedule"
    )


@pytest.mark.parametrize(
    "status",
    [
        {},
        {"active": True, "conditions": [{"type": "Ready", "status": "False"}]},
        {"active": "yes"},
        {
            "active": True,
            "overrides": [
                {
                    "name": "x",
                    "active": True,
                    "state": "InForce",
                    "until": "forever",
                    "startedAt": "2027-01-01T00:00:00Z",
                }
            ],
        },
    ],
)
def test_without_a_verdict_only_the_end_is_reported(status: Mapping[str, Any]) -> None:
    found = effect(schedule({}, "OfficeHours", status), on(EVENING))
    assert found.changes
    assert found.sentence.endswith("until Fri 2027-03-12 19:00 UTC (in 2h30m); then its own schedule decides")


def test_a_base_that_may_change_at_any_time_ends_the_override() -> None:
    found = effect(schedule({"base": {"kind": "X", "name": "y"}}, "ManualSchedule", {"active": False}), on())
    assert found.sentence == "ManualSchedule/hours becomes active until the verdict of its own schedule changes next"


def test_the_remaining_verdict_is_described() -> None:
    assert describe(schedule(OFFICE), [], NOW, load_zone("Europe/Berlin")) == (
        "TimeBasedSpotSchedule/hours is active until Fri 2027-03-12 18:00 Europe/Berlin (in 30m)"
    )
    assert (
        describe(schedule({}, "OfficeHours"), [], NOW, load_zone("Europe/Berlin"))
        == "OfficeHours/hours follows its own schedule"
    )


@pytest.mark.long
@given(
    active=st.booleans(),
    minutes=st.integers(1, 20_000),
    offset=st.integers(0, 10_000),
    other=st.booleans(),
)
def test_an_override_that_changes_nothing_can_be_left_out(active: bool, minutes: int, offset: int, other: bool) -> None:
    """The schedule's verdict at every instant of the override is its own, or it is reported as a change."""
    now = NOW + timedelta(minutes=offset)
    end = now + timedelta(minutes=minutes)
    found = effect(schedule(OFFICE), Override("by-hand", active, now, end if other else "nextTransition"), now)
    provider = shipped_provider("TimeBasedSpotSchedule")
    rule = provider.prepare(provider.model.model_validate(OFFICE))
    until = end if other else provider.decide(rule, now).until  # type: ignore[union-attr]
    assert until is not None
    instants = [now]
    while (change := provider.decide(rule, instants[-1]).until) is not None and change < until:  # type: ignore[union-attr]
        instants.append(change)
    differs = any(provider.decide(rule, at).active is not active for at in instants)  # type: ignore[union-attr]
    assert found.changes is differs


def test_an_exchange_is_predicted_from_the_managers_data() -> None:
    recorded = {**Catalog().get("XETR").document(), "dates": {"2027-03-15": "closed"}}
    found = schedule({"exchange": "XETR", "timezone": "UTC"}, "CapitalMarketsSchedule", {"calendar": recorded})
    earlier = NOW - timedelta(hours=1)
    assert "until Tue 2027-03-16 09:00 Europe/Berlin" in effect(found, off(now=earlier), earlier).sentence


def test_lifting_a_freeze_lasts_until_the_next_one() -> None:
    found = schedule({"timezone": "UTC", "dates": ["2027-03-12", "2027-03-20"]}, "ChangeFreezeSchedule")
    assert "becomes active until Sat 2027-03-20 00:00 UTC" in effect(found, on()).sentence


def test_no_lasting_verdict_is_promised_beyond_what_the_status_announces() -> None:
    status = {"active": False, "nextTransitionTime": "2027-03-12T17:00:00Z"}
    found = effect(schedule({}, "OfficeHours", status), on(EVENING))
    assert found.sentence.endswith("until Fri 2027-03-12 19:00 UTC (in 2h30m); then its own schedule decides")


@pytest.mark.parametrize("kind", ["TimeBasedSpotSchedule", "CompositeSchedule", "Tide"])
def test_an_override_of_an_invalid_schedule_is_not_said_to_work(kind: str) -> None:
    ready = {"type": "Ready", "status": "False", "reason": "InvalidSpec", "message": "spec.timezone: is wrong"}
    found = schedule({"timezone": "Europe/Munich"}, kind, {"active": False, "conditions": [ready]})
    assert effect(found, on(EVENING)) == Effect(
        False, f"{kind}/hours is invalid, and overrides have no effect until it is corrected: spec.timezone: is wrong"
    )


JULY = datetime(2027, 7, 5, 8, tzinfo=UTC)
"""Monday, 10:00 in Berlin, and further ahead than a simulation from now reaches."""


def shown_times(found: Effect) -> list[str]:
    return re.findall(r"2027-(\d\d-\d\d \d\d:\d\d)", found.sentence)


@pytest.mark.parametrize(
    ("active", "until", "changes", "times"),
    [
        (False, JULY + timedelta(days=2), True, ["07-05 10:00", "07-07 10:00"]),
        (False, "nextTransition", True, ["07-05 10:00", "07-06 08:00", "07-05 18:00"]),
        (False, "forever", True, ["07-05 10:00"]),
        (True, JULY + timedelta(hours=10), True, ["07-05 10:00", "07-05 20:00"]),
        (True, "nextTransition", False, ["07-05 10:00", "07-05 18:00"]),
    ],
)
def test_a_later_override_is_judged_from_its_start(active: bool, until: Any, changes: bool, times: list[str]) -> None:
    found = effect(schedule(OFFICE), Override("summer", active, JULY, until))
    assert (found.changes, shown_times(found)) == (changes, times)


@pytest.mark.parametrize("begin", ["2027-03-01T00:00:00Z", "2027-07-05T08:00:00Z", "2027-07-05T09:00:00Z"])
def test_the_override_that_decides_after_or_instead_of_a_later_one_is_named(begin: str) -> None:
    other = {"name": "works", "active": True, "from": begin, "until": "forever"}
    found = effect(schedule(OFFICE | {"overrides": [other]}), Override("summer", False, JULY, JULY + timedelta(days=5)))
    assert "override works" in found.sentence
    assert "own schedule" not in found.sentence


def test_an_announcement_is_not_taken_for_the_state_after_a_later_override() -> None:
    status = {"active": True, "nextTransitionTime": "2027-03-12T17:00:00Z"}
    found = effect(schedule({}, "OfficeHours", status), Override("summer", False, JULY, JULY + timedelta(days=5)))
    assert found.changes
    assert found.sentence.endswith("its own schedule decides")


@pytest.mark.parametrize("until", ["nextTransition", datetime(2036, 7, 9, tzinfo=UTC)])
def test_a_start_beyond_the_calendar_of_an_exchange_is_described(until: Any) -> None:
    found = schedule({"exchange": "XETR"}, "CapitalMarketsSchedule", {"calendar": Catalog().get("XETR").document()})
    assert "2036-07-05" in effect(found, Override("far", True, JULY.replace(year=2036), until)).sentence
