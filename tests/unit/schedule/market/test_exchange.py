"""The calendar of an exchange: what is refused, and what an update takes away."""

from __future__ import annotations

from datetime import date
from typing import Any

import pytest

from fivespot.schedule import ScheduleError
from fivespot.schedule.market.exchange import describe_withdrawals, read_exchange, withdrawn_dates
from unit.schedule.windows import MONDAY, z

FRIDAY, WEEK = "2027-01-08", {"mon-fri": "09:00-17:00"}
NAMES = {"code": "XTST", "name": "Test", "release": "1", "timezone": "UTC"}
CALENDAR: dict[str, Any] = {**NAMES, "lastDate": FRIDAY, "weeks": {MONDAY: WEEK}, "dates": {}}


@pytest.mark.parametrize(
    ("change", "field"),
    [
        ({"other": 1}, "other"),
        ({"code": "xtst"}, "code"),
        ({"lastDate": "9999-01-01"}, "lastDate"),
        *(({"weeks": weeks}, "weeks") for weeks in (None, [], {}, {"2027-01-09": WEEK})),
        ({"weeks": {MONDAY: WEEK, "2027-01-09": WEEK}}, "weeks"),
        ({"weeks": {MONDAY: WEEK, "1990-01-01": WEEK}}, "weeks"),
        ({"weeks": {MONDAY: "09:00-17:00"}}, f"weeks.{MONDAY}"),
        ({"weeks": {MONDAY: {"mon": "closed"}}}, f"weeks.{MONDAY}"),
        ({"weeks": {MONDAY: WEEK | {"fri": "closed"}}}, f"weeks.{MONDAY}.fri"),
        ({"dates": [FRIDAY]}, "dates"),
        *(({"dates": {day: "closed"}}, f"dates.{day}") for day in ("2027-01-03", "2027-01-09")),
        *(({"dates": {FRIDAY: hours}}, f"dates.{FRIDAY}") for hours in (9, "09:00", "09:00-12:00, 12:00-13:00")),
    ],
)
def test_a_mistake_is_refused_with_the_path_of_its_field(change: dict[str, Any], field: str) -> None:
    with pytest.raises(ScheduleError) as raised:
        read_exchange(CALENDAR | change)
    assert raised.value.field == field


def test_a_calendar_is_written_as_it_was_read_and_never_cut_beyond_its_last_date() -> None:
    later = {FRIDAY: {"mon-thu": "17:00-16:00", "sun": "09:00-12:00, 13:00-14:00"}}
    document = CALENDAR | {"weeks": {MONDAY: WEEK, **later}, "dates": {MONDAY: "10:00-11:00", FRIDAY: "closed; Feast"}}
    exchange = read_exchange(document)
    assert exchange.document() == document
    assert exchange.document(date.max, names=False) == CALENDAR | {"weeks": later, "dates": {FRIDAY: "closed"}}


@pytest.mark.parametrize(
    ("change", "days", "lines"),
    [
        ({"dates": {MONDAY: "12:00-17:00", FRIDAY: "08:00-18:00"}}, [], 0),
        ({"dates": {MONDAY: "12:01-17:00", FRIDAY: "closed"}}, [4, 8], 2),
        ({"dates": {"2027-01-11": "closed"}, "lastDate": "2027-01-11"}, [], 0),
        ({"weeks": {FRIDAY: WEEK}}, [], 0),
        ({"timezone": "Europe/Berlin", "lastDate": "2027-01-05"}, [4, 5], 3),
    ],
)
def test_only_future_open_time_within_both_calendars_is_withdrawn(
    change: dict[str, Any], days: list[int], lines: int
) -> None:
    update = read_exchange(CALENDAR), read_exchange(CALENDAR | change), z(f"{MONDAY}T12:00")
    assert [day.day for day in withdrawn_dates(*update)] == days
    assert len(list(describe_withdrawals(*update))) == lines
