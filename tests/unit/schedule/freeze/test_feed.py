"""A feed is read up to each of its limits, and refused beyond."""

from __future__ import annotations

import pytest

from fivespot.schedule import load_zone
from fivespot.schedule.freeze.events import FeedError
from fivespot.schedule.freeze.feed import read_feed
from fivespot.schedule.work import Work
from harness.feeds import event, feed, recurring, vtimezone

pytestmark = pytest.mark.contract("C4")

START = "DTSTART:20270104T090000Z"


def readable(*parts: str) -> bool:
    try:
        list(read_feed(feed(*parts), load_zone("UTC"), Work()))
    except FeedError:
        return False
    return True


@pytest.mark.parametrize("excess", [0, 1])
def test_recurring_events_are_limited_and_single_ones_do_not_count(excess: int) -> None:
    daily = event("DTSTART:20270104", "RRULE:FREQ=DAILY")
    assert readable(event(START, "DURATION:PT1H"), *[daily] * (4000 + excess)) == (not excess)


@pytest.mark.parametrize("excess", [0, 1])
def test_added_and_excluded_dates_share_a_limit(excess: int) -> None:
    lines = ["EXDATE:" + ",".join([f"{year}0105"] * 1000) for year in range(2030, 2050)]
    assert readable(event(START, *lines, *["RDATE:20270106"] * excess)) == (not excess)


@pytest.mark.parametrize("excess", [0, 1])
def test_time_zones_are_limited(excess: int) -> None:
    names = [f"Zone{number}" for number in range(32 + excess)]
    events = [event(f"DTSTART;TZID={name}:20270104T090000") for name in names]
    assert readable(*(vtimezone(name, "+0100") for name in names), *events) == (not excess)


@pytest.mark.parametrize(
    ("part", "allowed", "refused"),
    [
        ("BYMINUTE", "0,59", "-1,5 5,60"),
        ("BYHOUR", "0,23", "-1 24"),
        ("BYMONTH", "1,12", "0 13"),
        ("BYMONTHDAY", "-31,31", "-32 0 32"),
        ("BYYEARDAY", "-366,366", "-367 0 367"),
        ("BYWEEKNO", "-53,53", "-54 0 54"),
        ("BYDAY=MO;BYSETPOS", "-366,366", "-367 0 367"),
        ("BYDAY", "-53MO,53SU", "-54MO 54SU XX"),
        ("INTERVAL", "1", "0"),
        ("COUNT", "1", "0"),
    ],
)
def test_the_parts_of_a_rule_have_the_ranges_of_rfc_5545(part: str, allowed: str, refused: str) -> None:
    values = [allowed, *refused.split()]
    assert [value for value in values if readable(recurring(f"FREQ=YEARLY;{part}={value}"))] == [allowed]


NEIGHBOURS = {
    "length": (recurring("FREQ=DAILY;X-A=".ljust(512, "A")), recurring("FREQ=DAILY;X-A=".ljust(513, "A"))),
    "times a day": (recurring("FREQ=HOURLY;BYMINUTE=0,1,2,3"), recurring("FREQ=HOURLY;BYSECOND=0,1,2,3,4")),
    "ordinal": (recurring("FREQ=MONTHLY;BYDAY=MO,1TU"), recurring("FREQ=WEEKLY;BYDAY=MO,1TU")),
    "hours of a date": (recurring("FREQ=DAILY", "20270104"), recurring("FREQ=HOURLY", "20270104")),
    "position": (recurring("FREQ=DAILY;BYSETPOS=1"), recurring("FREQ=HOURLY;BYSETPOS=1")),
    "duration": (event(START, "DURATION:PT0S"), event(START, "DURATION:-PT1S")),
    "end": (event(START, "DTEND:20270104T090000Z"), event(START, "DTEND:20270104T085959Z")),
    "last date": (event("DTSTART:20270104", "DTEND:20270104"), event("DTSTART:20270104", "DTEND:20270103")),
}


@pytest.mark.parametrize("case", NEIGHBOURS)
def test_an_event_is_refused_just_beyond_what_is_allowed(case: str) -> None:
    assert [readable(each) for each in NEIGHBOURS[case]] == [True, False]
