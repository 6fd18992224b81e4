"""The rules of a schedule by weekday and date."""

from __future__ import annotations

from datetime import date
from typing import Any

import pytest

from fivespot.schedule import read_schedule
from fivespot.schedule.civil import day_of
from fivespot.schedule.grammar import HOUR
from fivespot.schedule.pattern import Pattern

from .windows import window

BAVARIA = {"country": "DE", "subdivision": "BY"}
EPIPHANY = day_of(date(2027, 1, 6))  # a Wednesday


def span(start: str, end: str) -> dict[str, Any]:
    return {"windows": [{"from": start, "until": end}]}


@pytest.mark.parametrize(
    ("spec", "alike", "covered"),
    [
        (span("mon 00:00", "sun 24:00"), True, True),
        (span("mon 00:01", "sun 24:00"), False, False),
        (span("mon 00:00", "sun 23:59"), False, False),
        ({"windows": [window("mon-sun", "19:00", "07:00")]}, True, False),
        ({"windows": [window("mon-sun", "19:00", "07:00"), window("mon-sun", "07:00", "19:00")]}, True, True),
        ({"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}, True, True),
        ({"daysOfWeek": ["mon-sat"], "hoursOfDay": ["0-23"]}, False, False),
    ],
)
def test_equal_days_and_a_full_week_are_recognized(spec: dict[str, Any], alike: bool, covered: bool) -> None:
    pattern = Pattern(read_schedule(spec))
    assert (pattern.days_are_alike, pattern.covers_every_week) == (alike, covered)


@pytest.mark.contract("C18")
@pytest.mark.parametrize(
    ("spec", "holiday", "day_after"),
    [
        (span("tue 19:00", "wed 12:00"), [(0, 12)], []),
        (span("tue 19:00", "wed 12:01"), [], []),
        (span("wed 08:00", "wed 11:00"), [], []),
        (span("wed 19:00", "thu 07:00"), [], []),
        (span("sun 19:00", "mon 07:00"), [(19, 24)], [(0, 7)]),
        (span("sun 19:00", "mon 07:00") | {"exceptions": [{"date": "2027-01-06"}]}, [], []),
        (span("wed 19:00", "thu 07:00") | {"exceptions": [{"date": "2027-01-06"}]}, [], [(0, 7)]),
    ],
)
def test_a_night_follows_its_evening_and_an_exception_outranks_a_holiday(
    spec: dict[str, Any], holiday: list[tuple[int, int]], day_after: list[tuple[int, int]]
) -> None:
    pattern = Pattern(read_schedule(spec | {"holidays": BAVARIA}))
    found = [[(start / HOUR, end / HOUR) for start, end in pattern.windows(day)] for day in (EPIPHANY, EPIPHANY + 1)]
    assert found == [holiday, day_after]
