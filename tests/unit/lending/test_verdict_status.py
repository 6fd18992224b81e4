"""``status.spotSchedule`` and condition SpotScheduleResolved, and the verdict that is read back from them."""

import pytest

from fivespot.contract import Display, EffectiveVerdict, HeldVerdict, Reference, Resolved, Unreadable, Unresolved
from fivespot.lending.status import read_status
from fivespot.lending.verdict_status import last_verdict, resolved_condition, shown_verdict
from fivespot.runtime.objects import Condition

HOURS = Reference("Hours", "office")
REFERENCE = {"kind": "Hours", "name": "office"}
NOON = "2026-01-05T12:00:00Z"
FRESH = EffectiveVerdict(True, known=True, fresh=True, may_begin=True)
HELD = EffectiveVerdict(True, known=True, fresh=False, may_begin=True)
NEVER = EffectiveVerdict(False, known=False, fresh=False, may_begin=True)
MISSING = Unresolved("ProviderNotFound", "gone")


def held_in(shown):
    return last_verdict(read_status({"spotSchedule": shown}).spot_schedule)


@pytest.mark.parametrize("active", [True, False])
def test_a_resolved_schedule_shows_its_verdict_and_its_reference(active):
    shown = shown_verdict(
        Resolved(active), EffectiveVerdict(active, known=True, fresh=True, may_begin=True), HOURS
    ).to_json()
    assert shown == {"resolved": True, "reason": "Resolved", "reference": REFERENCE, "active": active}
    assert held_in(shown) == HeldVerdict(active, HOURS)


@pytest.mark.parametrize(
    ("display", "message"), [(Display("Open"), "Open"), (Display("Open", "all day"), "Open: all day")]
)
def test_the_reason_and_the_message_of_a_provider_are_shown_as_the_message(display, message):
    shown = shown_verdict(Resolved(True, display), FRESH, HOURS).to_json()
    assert (shown["reason"], shown["message"]) == ("Resolved", message)


def test_the_message_of_a_provider_is_shown_also_without_a_reason():
    assert (
        shown_verdict(Resolved(True, Display(message="all day")), FRESH, HOURS).to_json()["message"].endswith("all day")
    )


@pytest.mark.parametrize("observed", [0, 2])
def test_the_generation_that_the_provider_has_seen_and_its_last_change_are_shown(observed):
    display = Display(generation=3, observed_generation=observed, last_transition_time=NOON)
    for resolution in (Resolved(True, display), Unresolved("ProviderNotReady", "broken", display)):
        shown = shown_verdict(resolution, HELD, HOURS).to_json()
        assert (shown["providerGeneration"], shown["lastTransitionTime"]) == (observed, NOON)


@pytest.mark.parametrize(
    ("resolution", "reason"),
    [
        (Unresolved("ProviderNotReady", "why", Display("InvalidSpec", "its own words")), "ProviderNotReady"),
        (Unreadable("why"), "ProviderUnreadable"),
    ],
)
def test_a_schedule_without_a_verdict_shows_why_and_the_verdict_that_is_held(resolution, reason):
    shown = shown_verdict(resolution, HELD, HOURS).to_json()
    assert shown == {"resolved": False, "reason": reason, "message": "why", "reference": REFERENCE, "active": True}


def test_a_schedule_that_never_gave_a_verdict_is_not_shown_as_inactive():
    shown = shown_verdict(MISSING, NEVER, HOURS).to_json()
    assert "active" not in shown
    assert held_in(shown) == HeldVerdict(None, HOURS)


@pytest.mark.parametrize("resolution", [Unresolved("ProviderNotReady", "a" + "b" * 2000), Unreadable("a" + "b" * 2000)])
def test_a_long_message_is_cut_after_1024_characters(resolution):
    assert shown_verdict(resolution, HELD, HOURS).to_json()["message"] == "a" + "b" * 1023


@pytest.mark.parametrize("shown", [None, {}, "active", ["active"]])
def test_a_status_without_a_schedule_holds_no_verdict(shown):
    assert held_in(shown) is None


@pytest.mark.parametrize(
    ("shown", "held"),
    [
        ({"active": True}, HeldVerdict(True, None)),
        ({"active": False, "reference": {}}, HeldVerdict(False, None)),
        ({"active": True, "reference": "Hours/office"}, HeldVerdict(True, None)),
        ({"active": 1, "reference": REFERENCE}, HeldVerdict(None, HOURS)),
        ({"active": True, "reference": {"kind": "Hours", "name": 7}}, HeldVerdict(True, Reference("Hours", ""))),
        ({"active": True, "reference": {"kind": 7, "name": "office"}}, HeldVerdict(True, Reference("", "office"))),
    ],
)
def test_a_stored_field_of_the_wrong_type_counts_as_absent(shown, held):
    assert held_in(shown) == held


@pytest.mark.contract("A8", "A9", "A15")
@pytest.mark.parametrize(
    ("resolution", "status", "reason", "message"),
    [
        (Resolved(True), "True", "Resolved", ""),
        (Resolved(False, Display("Closed", "until Monday")), "True", "Resolved", ""),
        (MISSING, "False", "ProviderNotFound", "gone"),
        (Unreadable("forbidden"), "Unknown", "ProviderUnreadable", "forbidden"),
    ],
)
def test_the_condition_tells_a_schedule_without_a_verdict_from_an_unreadable_one(resolution, status, reason, message):
    assert resolved_condition(resolution) == Condition("SpotScheduleResolved", status, reason, message)
