"""The instants of a hand-back: as they follow from the settings, and as they are read back from a status."""

from datetime import datetime, timedelta

import pytest

from fivespot.contract.handback import Handback
from fivespot.lending.controls import Want
from fivespot.lending.deadline import (
    NO_DEADLINE,
    Deadline,
    DeadlineCause,
    DeadlineState,
    DeadlineTerms,
    booking_terms,
    planned_deadline,
    reported_deadline,
)
from fivespot.lending.status import read_status
from fivespot.runtime.objects import replace

MINUTE = timedelta(minutes=1)


def at(time):
    return time and datetime.fromisoformat(f"2026-03-03T{time}Z")


# No two of these durations are equal, and none is a default.
HANDBACK = Handback(10 * MINUTE, reserve=3 * MINUTE, min_drain=4 * MINUTE)
TERMS = DeadlineTerms(handback=HANDBACK, grace=5 * MINUTE, drain=20 * MINUTE)
WITHOUT_HANDBACK = replace(TERMS, handback=None)
SHORT_DRAIN = replace(TERMS, drain=MINUTE / 2)
GONE_BY = at("07:10")


def with_shortest_grace(minutes, terms=TERMS):
    return replace(terms, shortest_grace=minutes * MINUTE)


def with_reserve(minutes):
    return replace(TERMS, handback=replace(HANDBACK, reserve=minutes * MINUTE))


@pytest.mark.contract("B13.5")
def test_a_booking_has_the_machines_settings_or_the_defaults_with_a_deadline_of_zero():
    assert booking_terms(HANDBACK) == Handback(0 * MINUTE, reserve=3 * MINUTE, min_drain=4 * MINUTE)
    assert booking_terms(None) == Handback(0 * MINUTE, reserve=2 * MINUTE, min_drain=MINUTE)


@pytest.mark.parametrize(
    ("handback", "hands_back"), [(HANDBACK, True), (replace(HANDBACK, despite_failure=False), False), (None, False)]
)
def test_only_a_machine_with_spec_handback_and_without_keep_is_handed_back_on_a_failure(handback, hands_back):
    assert replace(TERMS, handback=handback).hands_back_on_failure is hands_back


@pytest.mark.parametrize(
    ("terms", "minutes"), [(TERMS, 10), (WITHOUT_HANDBACK, 27), (with_shortest_grace(9, WITHOUT_HANDBACK), 31)]
)
def test_the_longest_return_is_the_deadline_or_else_grace_drain_and_clean_up(terms, minutes):
    assert terms.longest_return == minutes * MINUTE


@pytest.mark.parametrize(
    ("terms", "start"), [(TERMS, "06:47"), (with_shortest_grace(9), "06:47"), (WITHOUT_HANDBACK, "06:48")]
)
def test_the_latest_start_of_a_drain_leaves_all_of_it_and_the_reserve(terms, start):
    assert terms.latest_drain_start(GONE_BY) == at(start)


@pytest.mark.parametrize(
    ("terms", "coming_close", "at_least_until", "end"),
    [
        (TERMS, None, None, "06:05"),
        (with_shortest_grace(2), None, None, "06:05"),
        (with_shortest_grace(9), None, None, "06:09"),
        (TERMS, "06:10", None, "06:15"),
        (with_shortest_grace(9), "06:10", None, "06:19"),
        (TERMS, "05:50", None, "06:05"),
        (TERMS, None, "06:30", "06:30"),
        (TERMS, None, "06:02", "06:05"),
    ],
)
@pytest.mark.parametrize("gone_by", [None, GONE_BY])
def test_with_enough_time_grace_counts_from_the_shutdown_or_the_coming_close(
    terms, coming_close, at_least_until, end, gone_by
):
    given = {"coming_close": at(coming_close), "at_least_until": at(at_least_until)}
    assert terms.grace_end(at("06:00"), gone_by=gone_by, **given) == at(end)


@pytest.mark.contract("B11.3", "B11.6")
@pytest.mark.parametrize(
    ("begun", "shortest", "end"),
    [("06:44", 0, "06:47"), ("06:44", 2, "06:47"), ("06:46", 2, "06:48"), ("06:50", 0, "06:50")],
)
@pytest.mark.parametrize(
    "given", [{"coming_close": None}, {"coming_close": at("07:00"), "at_least_until": at("08:00")}]
)
def test_a_deadline_shortens_grace_but_not_below_the_administrators_shortest(begun, shortest, end, given):
    assert with_shortest_grace(shortest).grace_end(at(begun), gone_by=GONE_BY, **given) == at(end)


def test_there_is_no_shortest_grace_unless_the_administrator_sets_one():
    assert TERMS.grace_end(at("07:00"), coming_close=None, gone_by=GONE_BY) == at("07:00")


@pytest.mark.parametrize(("terms", "start"), [(TERMS, "07:03"), (SHORT_DRAIN, "07:06:30"), (WITHOUT_HANDBACK, "07:07")])
def test_the_last_timely_start_leaves_the_shortest_drain_and_the_reserve(terms, start):
    assert terms.last_timely_start(GONE_BY) == at(start)


@pytest.mark.parametrize(
    ("terms", "start"),
    [(TERMS, "07:03:30"), (with_reserve(1), "07:05:15"), (with_reserve(0), "07:06"), (WITHOUT_HANDBACK, "07:07:30")],
)
def test_a_deadline_is_at_risk_once_30_s_or_a_quarter_of_the_reserve_are_lost(terms, start):
    assert terms.at_risk_after(GONE_BY) == at(start)


@pytest.mark.contract("B11.4")
@pytest.mark.parametrize(
    ("terms", "deleted", "end"),
    [
        (TERMS, "06:47", "07:07"),
        (TERMS, "07:05", "07:09"),
        (SHORT_DRAIN, "07:08", "07:08:30"),
        (WITHOUT_HANDBACK, "06:47", "07:08"),
    ],
)
def test_a_drain_ends_as_the_reserve_begins_or_after_its_minimum(terms, deleted, end):
    assert terms.drain_end(GONE_BY, at(deleted)) == at(end)


@pytest.mark.parametrize(
    ("terms", "for_close", "for_booking"),
    [
        (TERMS, "06:47", "06:37"),
        (with_shortest_grace(9), "06:38", "06:28"),
        (SHORT_DRAIN, "07:00", "06:56:30"),
        (WITHOUT_HANDBACK, "07:00", "06:38"),
    ],
)
def test_the_hand_back_is_due_earlier_for_a_booking_than_for_a_close_at_the_same_time(terms, for_close, for_booking):
    assert terms.unwanted_for_close(at("07:00")) == at(for_close)
    assert terms.unwanted_for_booking(at("07:00")) == at(for_booking)


@pytest.mark.parametrize(
    ("booked_from", "cause", "gone_by", "drain_start"),
    [
        (None, DeadlineCause.CLOSE, "07:10", "06:47"),
        ("07:10:01", DeadlineCause.CLOSE, "07:10", "06:47"),
        ("07:10", DeadlineCause.CLOSE, "07:10", "06:47"),
        ("07:09:59", DeadlineCause.BOOKING, "07:09:59", "06:46:59"),
    ],
)
def test_the_earlier_deadline_counts_and_in_a_tie_that_of_the_close(booked_from, cause, gone_by, drain_start):
    assert planned_deadline(with_shortest_grace(2), close=at("07:00"), booked_from=at(booked_from)) == Deadline(
        state=DeadlineState.ANNOUNCED,
        cause=cause,
        gone_by=at(gone_by),
        drain_start=at(drain_start),
        close=at("07:00"),
        handing_back_from=at("06:45"),
    )


@pytest.mark.parametrize(
    ("terms", "close", "drain_start"), [(TERMS, None, "08:37"), (WITHOUT_HANDBACK, "07:00", "08:38")]
)
def test_without_a_close_or_without_spec_handback_only_a_booking_sets_a_deadline(terms, close, drain_start):
    assert planned_deadline(terms, close=at(close)) == NO_DEADLINE
    assert planned_deadline(terms, close=at(close), booked_from=at("09:00")) == Deadline(
        state=DeadlineState.ANNOUNCED, cause=DeadlineCause.BOOKING, gone_by=at("09:00"), drain_start=at(drain_start)
    )


def test_a_deadline_has_passed_from_its_instant_on_and_keeps_its_other_fields():
    planned = planned_deadline(TERMS, close=at("07:00"))
    assert planned.at(at("07:09:59")) == planned
    assert planned.at(at("07:10")) == planned.at(at("09:00")) == replace(planned, state=DeadlineState.PASSED)
    assert NO_DEADLINE.at(at("09:00")).state is DeadlineState.NONE


def test_the_states_and_causes_keep_their_names():
    assert list(DeadlineState) == ["none", "announced", "unconfirmed", "due", "passed"]
    assert list(DeadlineCause) == ["close", "booking"]


def reported(want=Want.ACTIVE, resolved="True", **fields):
    times = {"handbackStart": "06:47:00", "handbackClose": "07:00:00", "handbackDeadline": "07:10:00"} | fields
    status = {name: f"2026-03-03T{time}Z" for name, time in times.items() if time}
    conditions = [{"type": "Scheduled", "reason": want}, {"type": "SpotScheduleResolved", "status": resolved}]
    return reported_deadline(read_status(status | {"conditions": conditions}))


@pytest.mark.contract("B11.1")
def test_the_instants_are_read_back_from_a_status():
    assert reported() == Deadline(
        state=DeadlineState.ANNOUNCED,
        cause=DeadlineCause.CLOSE,
        gone_by=at("07:10"),
        drain_start=at("06:47"),
        close=at("07:00"),
    )


def test_a_status_without_the_instant_of_a_deadline_has_none():
    assert reported(Want.INACTIVE, handbackDeadline=None) == NO_DEADLINE


@pytest.mark.parametrize("want", Want)
@pytest.mark.parametrize(
    ("resolved", "otherwise"),
    [("True", DeadlineState.ANNOUNCED), ("False", DeadlineState.UNCONFIRMED), ("Unknown", DeadlineState.UNCONFIRMED)],
)
def test_a_reported_deadline_is_due_only_if_the_close_or_a_booking_removes_the_machine(want, resolved, otherwise):
    found = reported(want, resolved)
    due = want in (Want.HANDING_BACK, Want.INACTIVE, Want.BOOKED)
    assert found.state is (DeadlineState.DUE if due else otherwise)
    assert found.handing_back is (want is Want.HANDING_BACK)


@pytest.mark.parametrize(
    ("booked_from", "cause", "state"),
    [
        ("07:10:00", DeadlineCause.BOOKING, DeadlineState.ANNOUNCED),
        ("07:10:01", DeadlineCause.CLOSE, DeadlineState.UNCONFIRMED),
    ],
)
def test_a_reported_deadline_at_the_start_of_a_booking_needs_no_schedule(booked_from, cause, state):
    found = reported(resolved="False", bookedFrom=booked_from)
    assert (found.cause, found.state) == (cause, state)
