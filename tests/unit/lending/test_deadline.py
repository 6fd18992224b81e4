"""The night that the deadline's module describes, and what happens if something interferes with it."""

from __future__ import annotations

from datetime import datetime, timedelta

import pytest

from fivespot.contract import Display, EffectiveVerdict, Resolved, Unreadable, Unresolved
from fivespot.contract.handback import Handback
from fivespot.lending.controls import Want
from fivespot.lending.deadline import (
    Deadline,
    DeadlineCause,
    DeadlineFacts,
    DeadlineState,
    DeadlineTerms,
    Remembered,
    RestoredLending,
    deadline_of,
    planned_deadline,
)
from fivespot.runtime.objects import replace

MINUTE = timedelta(minutes=1)


def at(time):
    return datetime.fromisoformat(f"2026-03-03T{time}Z")


def closes(time):
    return Resolved(True, until=at(time))


def changed(time):
    return Display(last_transition_time=f"2026-03-03T{time}Z")


def vouches_for(time):
    """A schedule that is not Ready, and has condition CloseCertain."""
    return Unresolved("ProviderNotReady", "not Ready", close=at(time))


TERMS = DeadlineTerms(handback=Handback(5 * MINUTE, despite_failure=False), grace=5 * MINUTE, drain=20 * MINUTE)
HAND_BACK_ON_FAILURE = replace(TERMS, handback=Handback(5 * MINUTE))
CLOSED = Resolved(False)
SWITCHED_ON = Resolved(True)
FAILING = Unresolved("ProviderNotReady", "not Ready")
UNREADABLE = Unreadable("forbidden")
EDITED = Resolved(True, Display(generation=2, observed_generation=1), at("07:00"))
LENT = Remembered(close=at("07:00"), drain_start=at("06:43"), want=Want.ACTIVE, same_schedule=True)
LEAVING = replace(LENT, want=Want.HANDING_BACK)
either_policy = pytest.mark.parametrize("terms", [TERMS, HAND_BACK_ON_FAILURE], ids=["Keep", "HandBack"])


def deadline(time, schedule, **changes):
    fresh = isinstance(schedule, Resolved)
    active = schedule.active if fresh else True
    verdict = EffectiveVerdict(active, known=True, fresh=fresh, may_begin=schedule is not UNREADABLE)
    facts = DeadlineFacts(
        now=at(time), terms=TERMS, schedule=schedule, verdict=verdict, remembered=LENT, machine_running=True
    )
    return deadline_of(replace(facts, **changes))


@pytest.mark.contract("B11.1", "B11.2")
@pytest.mark.parametrize(
    ("time", "schedule", "state"),
    [
        ("02:00", FAILING, DeadlineState.UNCONFIRMED),
        ("06:42:59", closes("07:00"), DeadlineState.ANNOUNCED),
        ("06:43", closes("07:00"), DeadlineState.DUE),
        ("07:04:59", CLOSED, DeadlineState.DUE),
        ("07:05", CLOSED, DeadlineState.PASSED),
    ],
)
def test_the_state_moves_through_the_night_and_the_instants_stay(time, schedule, state):
    found = deadline(time, schedule)
    assert found.state is state
    assert (found.drain_start, found.close, found.gone_by) == (at("06:43"), at("07:00"), at("07:05"))


def test_a_close_that_is_withdrawn_leaves_no_deadline():
    assert deadline("03:00", SWITCHED_ON).state is DeadlineState.NONE


@pytest.mark.contract("B11.2")
@pytest.mark.parametrize(
    ("moved_to", "running", "counts"), [("09:00", True, "09:00"), ("09:00", False, "07:00"), ("06:55", False, "06:55")]
)
def test_once_the_machine_is_deleted_its_close_only_moves_earlier(moved_to, running, counts):
    assert deadline("06:50", closes(moved_to), remembered=LEAVING, machine_running=running).close == at(counts)


@pytest.mark.contract("B11.7")
@pytest.mark.parametrize("remembered", [LENT, LEAVING], ids=["lent", "leaving"])
def test_a_failing_schedule_keeps_only_a_running_machine_and_only_under_keep(remembered):
    assert not deadline("06:50", FAILING, remembered=remembered).handing_back
    assert deadline("06:50", FAILING, remembered=remembered, terms=HAND_BACK_ON_FAILURE).handing_back
    assert deadline("06:50", FAILING, remembered=remembered, machine_running=False).handing_back


@pytest.mark.contract("B11.7")
def test_without_a_status_the_close_is_the_one_that_a_stopped_provider_still_shows():
    assert deadline("07:02", closes("07:00:00.5"), remembered=Remembered()).close == at("07:00")


@pytest.mark.contract("B11.9")
def test_a_stale_status_neither_begins_a_hand_back_nor_calls_one_off():
    assert not deadline("06:50", EDITED).handing_back
    assert deadline("06:50", EDITED, remembered=LEAVING).handing_back


@pytest.mark.contract("B13.5")
@pytest.mark.parametrize(
    ("time", "state"),
    [("03:37", DeadlineState.ANNOUNCED), ("03:38", DeadlineState.DUE), ("04:00", DeadlineState.PASSED)],
)
@pytest.mark.parametrize("terms", [TERMS, replace(TERMS, handback=None)], ids=["handback", "defaults"])
def test_a_booking_is_a_deadline_whatever_the_schedule_says(time, state, terms):
    found = deadline(time, FAILING, terms=terms, booked_from=at("04:00"))
    assert (found.state, found.cause, found.drain_start) == (state, DeadlineCause.BOOKING, at("03:38"))


def test_a_generous_deadline_does_not_prolong_the_lending():
    terms = replace(TERMS, handback=Handback(120 * MINUTE))
    assert planned_deadline(terms, close=at("07:00"), booked_from=at("08:00")).drain_start == at("07:05")
    assert planned_deadline(replace(terms, shortest_grace=9 * MINUTE), close=at("07:00")).drain_start == at("07:09")


@pytest.mark.contract("B11.2")
@pytest.mark.parametrize("remembered", [Remembered(), LENT], ids=["new", "lent"])
def test_a_close_that_is_announced_or_moved_gives_all_instants(remembered):
    assert deadline("02:00", closes("08:00"), remembered=remembered) == Deadline(
        state=DeadlineState.ANNOUNCED,
        cause=DeadlineCause.CLOSE,
        gone_by=at("08:05"),
        drain_start=at("07:43"),
        close=at("08:00"),
        handing_back_from=at("07:43"),
        handing_back=False,
        went_early=False,
        schedule_silent=False,
    )


@pytest.mark.parametrize("schedule", [closes("07:00"), CLOSED, FAILING])
def test_without_spec_handback_a_schedule_sets_no_deadline(schedule):
    found = deadline("06:50", schedule, terms=replace(TERMS, handback=None))
    assert (found.state, found.cause, found.gone_by, found.close) == (DeadlineState.NONE, None, None, None)
    assert not any([found.drain_start, found.handing_back_from, found.handing_back, found.schedule_silent])


@pytest.mark.contract("B11.6")
@pytest.mark.parametrize(("time", "state"), [("06:39:59", DeadlineState.ANNOUNCED), ("06:40", DeadlineState.DUE)])
def test_the_shortest_grace_is_served_ahead_of_the_drain(time, state):
    found = deadline(time, closes("07:00"), terms=replace(TERMS, shortest_grace=3 * MINUTE))
    assert (found.state, found.drain_start) == (state, at("06:43"))
    assert found.handing_back is (state is DeadlineState.DUE)


@pytest.mark.contract("B11.5")
def test_a_window_that_is_too_short_for_a_drain_is_skipped():
    found = deadline("06:50", closes("07:00"), remembered=Remembered(), machine_running=False)
    assert (found.state, found.handing_back, found.went_early) == (DeadlineState.DUE, True, False)


@pytest.mark.parametrize(
    ("schedule", "silent"),
    [
        (SWITCHED_ON, False),
        (CLOSED, False),
        (FAILING, True),
        (UNREADABLE, True),
        (EDITED, True),
        (replace(EDITED, until=None), True),
        (replace(EDITED, active=False), True),
        (vouches_for("07:00"), False),
        (vouches_for("03:00"), True),
        (replace(vouches_for("07:00"), display=EDITED.display), True),
        (closes("03:00:01"), False),
        (closes("03:00"), True),
        (Resolved(True, changed("01:59:59"), at("02:00")), True),
        # The provider made the change, and left its announcement.
        (Resolved(True, changed("02:00:00"), at("02:00")), False),
        (Resolved(True, changed("02:00:01"), at("02:00")), False),
    ],
)
def test_a_schedule_is_silent_if_it_fails_is_behind_its_spec_or_has_missed_its_own_change(schedule, silent):
    assert deadline("03:00", schedule).schedule_silent is silent


@pytest.mark.contract("B11.7")
@either_policy
@pytest.mark.parametrize("schedule", [FAILING, UNREADABLE, replace(EDITED, until=at("09:00")), closes("02:00")])
def test_a_silent_schedule_neither_moves_nor_withdraws_the_stored_close(schedule, terms):
    found = deadline("03:00", schedule, terms=terms)
    assert (found.state, found.close, found.handing_back) == (DeadlineState.UNCONFIRMED, at("07:00"), False)
    assert found.handing_back_from == (at("06:43") if terms is HAND_BACK_ON_FAILURE else None)


@pytest.mark.contract("B11.9")
@either_policy
@pytest.mark.parametrize("schedule", [FAILING, UNREADABLE, EDITED, replace(EDITED, until=None)])
def test_a_silent_schedule_sets_no_deadline_if_no_close_is_stored(schedule, terms):
    assert deadline("06:50", schedule, terms=terms, remembered=Remembered()) == Deadline(schedule_silent=True)


def test_the_close_that_a_stopped_provider_still_shows_keeps_its_seconds():
    assert deadline("07:02", closes("07:00:07.5"), remembered=Remembered()).close == at("07:00:07")


def test_a_machine_that_is_kept_for_a_failing_schedule_is_late_but_not_handed_back():
    found = deadline("07:05", FAILING)
    assert (found.state, found.handing_back) == (DeadlineState.PASSED, False)


@pytest.mark.contract("B11.7")
@pytest.mark.parametrize(("time", "state"), [("06:42:59", DeadlineState.UNCONFIRMED), ("06:43", DeadlineState.DUE)])
def test_no_machine_is_created_for_a_failing_schedule_once_its_hand_back_is_due(time, state):
    held = EffectiveVerdict(True, known=True, fresh=False, may_begin=True)
    facts = DeadlineFacts(now=at(time), terms=TERMS, schedule=FAILING, verdict=held, remembered=LENT)
    assert deadline_of(facts).state is state


@pytest.mark.parametrize(
    ("schedule", "remembered", "state"),
    [
        (UNREADABLE, LENT, DeadlineState.UNCONFIRMED),
        (closes("07:00"), LENT, DeadlineState.DUE),
        (FAILING, LEAVING, DeadlineState.DUE),
    ],
)
def test_a_report_that_is_expected_is_awaited_only_before_a_hand_back_for_a_silent_schedule(
    schedule, remembered, state
):
    found = deadline("06:50", schedule, terms=HAND_BACK_ON_FAILURE, remembered=remembered, report_expected=True)
    assert (found.state, found.handing_back) == (state, state is DeadlineState.DUE)


@pytest.mark.contract("C16")
@either_policy
@pytest.mark.parametrize(("time", "state"), [("05:42:59", DeadlineState.ANNOUNCED), ("05:43", DeadlineState.DUE)])
def test_a_close_that_a_failing_schedule_vouches_for_counts_as_announced(time, state, terms):
    found = deadline(time, vouches_for("06:00"), terms=terms)
    assert (found.state, found.close) == (state, at("06:00"))


@pytest.mark.parametrize(
    ("schedule", "terms", "state"),
    [
        (closes("09:00"), TERMS, DeadlineState.ANNOUNCED),
        (closes("09:00"), HAND_BACK_ON_FAILURE, DeadlineState.ANNOUNCED),
        (SWITCHED_ON, HAND_BACK_ON_FAILURE, DeadlineState.NONE),
        (UNREADABLE, TERMS, DeadlineState.DUE),
        (EDITED, TERMS, DeadlineState.DUE),
        (closes("06:45"), TERMS, DeadlineState.DUE),
        (FAILING, TERMS, DeadlineState.UNCONFIRMED),
        (vouches_for("09:00"), TERMS, DeadlineState.ANNOUNCED),
        (vouches_for("09:00"), HAND_BACK_ON_FAILURE, DeadlineState.DUE),
    ],
)
def test_before_the_deletion_a_current_status_calls_a_hand_back_off_and_a_failure_only_under_keep(
    schedule, terms, state
):
    found = deadline("06:50", schedule, terms=terms, remembered=LEAVING)
    assert (found.state, found.handing_back) == (state, state is DeadlineState.DUE)


def test_a_hand_back_for_the_previous_schedule_is_not_continued_for_a_stale_new_one():
    assert not deadline("06:50", EDITED, remembered=replace(LEAVING, same_schedule=False)).handing_back


@pytest.mark.parametrize(("close", "state"), [(at("07:00"), DeadlineState.DUE), (None, DeadlineState.NONE)])
def test_under_a_schedule_that_never_answered_only_the_previous_close_limits_the_shutdown(close, state):
    never = EffectiveVerdict(False, known=False, fresh=False, may_begin=True)
    found = deadline("03:00", FAILING, verdict=never, remembered=Remembered(close=close))
    assert (found.state, found.close, found.handing_back, found.schedule_silent) == (state, close, False, True)


@pytest.mark.contract("B11.5")
@pytest.mark.parametrize(
    ("time", "schedule"),
    [
        ("06:50", SWITCHED_ON),
        ("06:59:59", closes("09:00")),
        ("07:00", closes("07:00")),
        ("07:04", FAILING),
        ("07:04", UNREADABLE),
        ("07:04", vouches_for("09:00")),
    ],
)
def test_a_machine_that_went_early_stays_away_until_the_close_has_passed_and_the_schedule_has_reported(time, schedule):
    found = deadline(time, schedule, remembered=LEAVING, machine_running=False)
    assert (found.state, found.close) == (DeadlineState.DUE, at("07:00"))
    assert (found.went_early, found.handing_back) == (True, True)


@pytest.mark.parametrize(
    ("time", "remembered", "running"),
    [
        ("07:00", LEAVING, False),
        ("06:50", LEAVING, True),
        ("06:50", replace(LEAVING, close=None), False),
        ("06:50", Remembered(close=at("07:00"), want=Want.HANDING_BACK), False),
    ],
    ids=["close is over", "still running", "no close stored", "another schedule"],
)
def test_otherwise_a_window_that_was_extended_is_used(time, remembered, running):
    found = deadline(time, closes("09:00"), remembered=remembered, machine_running=running)
    assert (found.state, found.close) == (DeadlineState.ANNOUNCED, at("09:00"))
    assert (found.went_early, found.handing_back) == (False, False)


@pytest.mark.parametrize("want", [*Want, ""])
def test_a_control_that_came_during_the_hand_back_does_not_hide_that_the_machine_went_early(want):
    found = deadline("06:50", closes("09:00"), remembered=replace(LENT, want=want), machine_running=False)
    assert found.went_early is (want not in (Want.ACTIVE, Want.INACTIVE, ""))


@pytest.mark.parametrize(
    ("time", "drain_start", "went_early"),
    [
        ("06:50", None, False),
        ("06:50", "06:42:59", False),
        ("06:42:59", "06:43", False),
        ("06:43", "06:43", True),
        ("07:01", "06:59:59", True),
        ("07:01", "07:00", False),
    ],
)
def test_a_reclaimed_machine_went_early_only_if_its_drain_began_within_the_hand_back(time, drain_start, went_early):
    reclaimed = replace(LENT, want=Want.RECLAIMED, drain_start=drain_start and at(drain_start))
    assert deadline(time, FAILING, remembered=reclaimed, machine_running=False).went_early is went_early


def test_a_schedule_that_closes_without_notice_has_closed_in_this_second():
    found = deadline("05:00:07.9", CLOSED, remembered=Remembered())
    assert (found.state, found.close, found.gone_by) == (DeadlineState.DUE, at("05:00:07"), at("05:05:07"))
    assert (found.handing_back, found.handing_back_from) == (False, None)


@pytest.mark.contract("B11.1")
@pytest.mark.parametrize(
    ("time", "last_change", "close"),
    [
        ("05:00", "04:00:07.5", "04:00:07"),
        ("05:00", "05:01:00", "05:00"),
        ("05:00", "garbled", "05:00"),
        ("09:00", "08:00:00", "07:00"),
    ],
)
def test_after_an_outage_the_close_is_the_earliest_of_the_announced_one_the_last_change_and_now(
    time, last_change, close
):
    assert deadline(time, Resolved(False, changed(last_change)), machine_created=at("01:00")).close == at(close)


@pytest.mark.parametrize(
    ("facts", "close"),
    [
        ({"machine_created": at("03:59:59")}, "04:00"),
        ({"machine_created": at("04:00")}, "05:00"),
        ({}, "05:00"),
        ({"machine_created": at("01:00"), "remembered": replace(LENT, same_schedule=False)}, "05:00"),
        # The lending is older than its Machine.
        (
            {"machine_created": at("04:30"), "remembered": Remembered(), "restored": RestoredLending(close=None)},
            "04:00",
        ),
    ],
)
def test_the_last_change_of_a_schedule_is_the_close_only_if_it_came_during_the_lending(facts, close):
    assert deadline("05:00", Resolved(False, changed("04:00:00")), **facts).close == at(close)


def test_the_last_change_of_a_schedule_without_a_verdict_is_not_the_close():
    held = EffectiveVerdict(False, known=True, fresh=False, may_begin=True)
    failing = replace(FAILING, display=changed("04:00:00"))
    assert deadline("05:00", failing, verdict=held, machine_created=at("01:00")).close == at("05:00")


@pytest.mark.parametrize(
    ("stored", "close"),
    [
        ({"close": at("04:30"), "schedule_active": False}, "04:30"),
        ({"close": at("07:00"), "schedule_active": False}, "05:00"),
        ({"close": at("04:30"), "schedule_active": True}, "04:00"),
        ({"close": at("04:30")}, "04:00"),
        ({"schedule_active": False}, "04:00"),
    ],
)
def test_a_close_that_was_dated_while_the_schedule_was_inactive_is_not_dated_again(stored, close):
    remembered = Remembered(same_schedule=True, **stored)
    found = deadline("05:00", Resolved(False, changed("04:00:00")), remembered=remembered, machine_created=at("01:00"))
    assert found.close == at(close)


@pytest.mark.parametrize(
    ("stored", "on_machine", "close"),
    [
        (None, at("03:00"), "03:00"),
        (None, at("07:00"), "04:40"),
        (None, None, "04:40"),
        (at("04:00"), at("03:00"), "04:00"),
    ],
)
def test_after_a_restore_the_close_on_the_machine_stands_in_for_a_lost_status(stored, on_machine, close):
    arrived = Resolved(False, changed("04:40:00"))
    lending = {"machine_created": at("04:45"), "restored": RestoredLending(close=on_machine)}
    assert deadline("05:00", arrived, remembered=Remembered(close=stored), **lending).close == at(close)


def test_a_booking_leaves_what_is_said_about_the_close_as_it_is():
    found = deadline("03:40", closes("07:00"), booked_from=at("04:00"))
    assert (found.state, found.cause, found.gone_by) == (DeadlineState.DUE, DeadlineCause.BOOKING, at("04:00"))
    assert (found.close, found.handing_back_from, found.handing_back) == (at("07:00"), at("06:43"), False)


@pytest.mark.parametrize(("time", "state"), [("07:37:59", DeadlineState.UNCONFIRMED), ("07:38", DeadlineState.DUE)])
def test_a_later_booking_does_not_confirm_a_close_but_still_comes_due(time, state):
    terms = replace(TERMS, handback=replace(TERMS.handback, deadline=55 * MINUTE))
    found = deadline(time, FAILING, terms=terms, booked_from=at("08:00"))
    assert (found.state, found.cause, found.gone_by) == (state, DeadlineCause.CLOSE, at("07:55"))


def test_a_hand_back_that_is_due_for_the_close_stays_due_if_a_booking_shortens_its_deadline():
    found = deadline("07:01", CLOSED, terms=replace(TERMS, handback=Handback(120 * MINUTE)), booked_from=at("08:00"))
    assert (found.state, found.cause, found.gone_by) == (DeadlineState.DUE, DeadlineCause.BOOKING, at("08:00"))
