"""Times, durations and rules of events mean what RFC 5545 says, and are refused outside its ranges."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from fivespot.schedule import load_zone
from fivespot.schedule.freeze.components import Property
from fivespot.schedule.freeze.events import FeedError
from fivespot.schedule.freeze.values import named_day, read_duration, read_rule, read_time
from fivespot.schedule.work import Work
from unit.schedule.freeze.steps import result_of

SOURCE = Property(7, "RRULE", "")
DATE, TIME = "20270104", "20270104T091530"


def time(text, zone="Europe/Berlin"):
    return read_time(SOURCE, text, load_zone(zone))


def rule(text, start=TIME):
    return result_of(read_rule(SOURCE._replace(value=text), time(start), Work()))


@pytest.mark.parametrize(
    ("text", "allowed", "refused"),
    [
        ("FREQ=DAILY;BYSECOND={}", ["0,59"], ["-1,5", "5,61"]),
        ("FREQ=DAILY;BYMINUTE={}", ["0,59"], [-1, 60]),
        ("FREQ=DAILY;BYHOUR={}", ["0,23"], [-1, 24]),
        ("FREQ=YEARLY;BYMONTH={}", ["1,12"], [0, 13]),
        ("FREQ=YEARLY;BYMONTHDAY={}", ["-31,31"], [-32, 0, 32]),
        ("FREQ=YEARLY;BYYEARDAY={}", ["-366,366"], [-367, 0, 367]),
        ("FREQ=YEARLY;BYWEEKNO={}", ["-53,53"], [-54, 0, 54]),
        ("FREQ=YEARLY;BYDAY={}MO", [-53, 53], [-54, 54]),
        ("FREQ=DAILY;INTERVAL={}", [1], [0, "X"]),
        ("FREQ=DAILY;COUNT={}", [1], [0]),
        ("FREQ={};BYDAY=TU,1MO", ["MONTHLY", "YEARLY"], ["WEEKLY", "DAILY"]),
        ("FREQ={};BYMINUTE=0;BYSETPOS=1", ["DAILY"], ["HOURLY", "MINUTELY"]),
        ("FREQ=DAILY;{}", ["", "X-A=1", " wkst=su"], ["A=1", "FREQ=DAILY", "COUNT"]),
        ("FREQ=HOURLY;BYMINUTE=0,30;BYSECOND={}", ["0,1"], ["0,1,2"]),
        ("{}", ["FREQ=DAILY".ljust(512, ";")], ["FREQ=DAILY".ljust(513, ";"), "COUNT=1"]),
    ],
)
def test_a_rule_is_read_within_its_limits_and_refused_with_its_line_beyond(text, allowed, refused):
    for value in allowed:
        rule(text.format(value))
    for value in refused:
        with pytest.raises(FeedError) as caught:
            rule(text.format(value))
        assert caught.value.field == "line 7"


def test_an_all_day_event_cannot_recur_hourly():
    with pytest.raises(FeedError):
        rule("FREQ=HOURLY", DATE)


@pytest.mark.parametrize(
    ("start", "end", "last"),
    [
        (TIME, "COUNT=1", "01-04 08:15:30"),
        (TIME, "COUNT=4;BYSECOND=30,45", "01-05 08:15:45"),
        (TIME, "COUNT=2;UNTIL=20270110", "01-05 08:15:30"),
        (TIME, "COUNT=20;UNTIL=20270110", "01-10 22:59:59"),
        (TIME, "UNTIL=20270110T120500", "01-10 11:05:00"),
        (DATE, "UNTIL=20270110T120500", "01-10 22:59:59"),
        (DATE, "UNTIL=20270110T120500Z", "01-10 12:05:00"),
        (DATE, "UNTIL=20270111T045959Z", "01-10 22:59:59"),  # the end of the 10th in New York
        (DATE, "UNTIL=20270111T050000Z", "01-11 22:59:59"),
    ],
)
def test_a_series_ends_at_the_earlier_of_count_and_until(start, end, last):
    assert f"{datetime.fromtimestamp(rule(f'FREQ=DAILY;{end}', start)[1], UTC):%m-%d %T}" == last


@pytest.mark.parametrize(
    ("start", "zone", "written", "day"),
    [
        (TIME, "Europe/Berlin", "19990110", 10),
        (TIME, "Europe/Berlin", "19990110T000000Z", None),
        (DATE, "Europe/Berlin", "19990110T000000", 10),
        (DATE, "Europe/Berlin", "19990110T050000", None),
        (DATE, "Europe/Berlin", "19990110T050100Z", None),
        (DATE, "Europe/Berlin", "19990110T100000Z", 10),
        (DATE, "Europe/Berlin", "19990110T101500Z", 11),
        (DATE, "Pacific/Kiritimati", "19990110T100000Z", 11),
        (DATE, "Pacific/Pago_Pago", "19990110T110000Z", 10),
    ],
)
def test_a_midnight_names_a_date_of_an_all_day_series(start, zone, written, day):
    assert named_day(time(start, zone), time(written, zone)) == (day and time(f"199901{day}").reading // 86400)


def test_a_duration_keeps_calendar_days_apart_from_hours_and_is_not_negative():
    lengths = {"P1D": (1, 0), "PT24H": (0, 86400), "p2dt1s": (2, 1), "PT0S": (0, 0)}
    assert {text: read_duration(SOURCE, text) for text in lengths} == lengths
    with pytest.raises(FeedError):
        read_duration(SOURCE, "-PT1S")


@pytest.mark.parametrize("text", ["202701041", "20270230", "20270104T0900", "20270104T090000+0100"])
def test_a_malformed_time_is_not_guessed(text):
    with pytest.raises(FeedError):
        time(text)
