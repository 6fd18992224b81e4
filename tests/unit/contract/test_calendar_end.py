"""The warning that a calendar ends, and what is passed on of it."""

from dataclasses import replace
from datetime import datetime

import pytest

from fivespot.contract import CalendarEnd

pytestmark = pytest.mark.contract("A16")

TIME = datetime.fromisoformat("2027-01-01T00:30:00+08:00")
OWN = CalendarEnd(TIME, True, "the calendar of XSES ends", "upgrade the calendars")


@pytest.mark.parametrize("active", [True, False, None])
def test_the_time_and_the_verdict_that_remains_are_passed_on(active):
    passed_on = replace(OWN, active=active).of("Hours/office")
    assert (passed_on.time, passed_on.active) == (TIME, active)


def test_a_dependent_object_names_the_schedule_and_the_time_in_utc_and_repeats_none_of_its_text():
    passed_on = OWN.of("Hours/office")
    assert "Hours/office" in passed_on.cause
    assert "2026-12-31" in passed_on.cause
    assert "16:30 UTC" in passed_on.cause
    assert "CalendarEnding" in passed_on.remedy
    assert "XSES" not in passed_on.message
    assert "upgrade" not in passed_on.message


@pytest.mark.parametrize(
    ("end", "effect"),
    [(CalendarEnd(TIME, True), "stay up"), (CalendarEnd(TIME, False), "stay down"), (CalendarEnd(TIME), "as they are")],
)
def test_the_message_says_whether_machines_stay_up_or_down(end, effect):
    assert "calendar ends" in end.message
    assert effect in end.message


def test_the_message_begins_with_the_cause_and_ends_with_the_remedy_if_there_is_one():
    assert OWN.message.startswith("the calendar of XSES ends")
    assert OWN.message == f"{CalendarEnd(TIME, True, OWN.cause).message}; upgrade the calendars"
