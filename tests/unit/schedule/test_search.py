"""The shortcuts of the search miss no transition, and are taken."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from unittest.mock import patch

from fivespot.schedule import Timeline, Zone, evaluate, read_schedule
from fivespot.schedule.grammar import DAY
from fivespot.schedule.search import Search
from unit.schedule.windows import MONDAY, open_times, window, z


def test_a_schedule_that_never_opens_has_no_transition_at_the_end_of_its_validity() -> None:
    assert evaluate(read_schedule({"validUntil": "2028-01-01T00:00:00Z"}), z(MONDAY)).until is None


def test_a_night_beside_shorter_windows_ends_by_the_clock_after_a_jump() -> None:
    spec = {"timezone": "Europe/Berlin", "windows": [window("sat", "22:00", "06:00"), window("wed", "09:00", "10:00")]}
    assert open_times(spec, "2027-03-27", 2) == ["27t21:00-28t04:00"]


def test_an_evening_is_found_in_a_zone_almost_sixteen_hours_behind_utc() -> None:
    schedule = read_schedule({"timezone": "Asia/Manila", "windows": [window("mon-sun", "20:00", "23:00")]})
    assert evaluate(schedule, z("1840-06-01T13:00")).active


def test_hours_before_a_window_of_the_same_day_are_found_from_afar() -> None:
    spec = {"daysOfWeek": ["fri"], "hoursOfDay": ["9"], "windows": [window("fri", "15:00", "16:00")]}
    assert open_times(spec) == ["08t09:00-08t10:00", "08t15:00-08t16:00"]


def test_the_only_gap_of_a_week_is_found_in_the_middle_of_a_day() -> None:
    spec = {
        "windows": [
            window("sat-thu", "00:00", "24:00"),
            window("fri", "00:00", "10:00"),
            window("fri", "11:00", "24:00"),
        ]
    }
    assert open_times(spec) == ["-08t10:00", "08t11:00-"]


def test_a_remembered_open_period_does_not_extend_the_closed_one_before_it() -> None:
    timeline, opening = Timeline(read_schedule({"windows": [window("fri", "09:00", "17:00")]})), z("2027-01-08T09:00")
    timeline.evaluate(opening)
    assert timeline.evaluate(z(MONDAY)).until == opening


def test_a_search_ends_where_it_meets_a_remembered_period() -> None:
    exceptions = [{"date": f"{year}-07-01"} for year in range(2028, 2078)]
    timeline = Timeline(read_schedule({"timezone": "Europe/Berlin", "exceptions": exceptions}))
    timeline.evaluate(z("2027-02-01"))
    first = timeline._search.work
    timeline.evaluate(z(MONDAY))
    assert timeline._search.work < 1.1 * first


def test_nights_that_leave_no_gap_need_no_exact_search() -> None:
    nights = {
        "recurrence": {"rule": "FREQ=DAILY;UNTIL=20271231", "startDate": "2027-01-01"},
        "start": "08:00",
        "end": "07:00",
    }
    timeline = Timeline(read_schedule({"windows": [nights], "leadTime": "1h"}))
    with patch.object(Search, "active", autospec=True, side_effect=Search.active) as exact:
        assert timeline.evaluate(z(MONDAY)).until == z("2028-01-01T07:00")
    assert exact.call_count < 5


def test_a_night_that_an_exception_shortens_is_found_on_the_day_of_a_jump() -> None:
    always = [window("mon-sun", "10:00", "23:00"), window("mon-sun", "22:00", "11:00")]
    exception = {"date": "2027-03-27", "windows": [{"start": "10:00", "end": "06:00"}]}
    schedule = read_schedule({"timezone": "Europe/Berlin", "windows": always, "exceptions": [exception]})
    assert evaluate(schedule, z("2027-03-27T01:00")).until == z("2027-03-28T04:00")


def test_a_harmless_jump_does_not_hide_another_on_the_next_day() -> None:
    first = z("2027-02-01")
    # Only the last jump makes a night longer than the lead time.
    jumps = [int(first.timestamp() + days * DAY) for days in (0, 28.5, 56, 57)]
    schedule = read_schedule({"windows": [window("mon-sun", "08:00", "20:00")], "leadTime": "12h"})
    timeline = Timeline(replace(schedule, zone=Zone("Test/Restless", jumps, [0, 3600, 0, 3600, 0])))
    assert timeline.evaluate(z(MONDAY)).until == first + timedelta(days=56, hours=19)


def test_closed_days_need_no_exact_search() -> None:
    timeline = Timeline(read_schedule({"windows": [window("sun", "09:00", "17:00")]}))
    with patch.object(Search, "active", autospec=True, side_effect=Search.active) as exact:
        assert timeline.evaluate(z(MONDAY)).until == z("2027-01-10T09:00")
    assert exact.call_count == 2


def test_each_kind_of_jump_is_searched_once() -> None:
    spec = {"timezone": "Europe/Berlin", "windows": [window("mon-sun", "08:00", "20:00")], "leadTime": "13h"}
    with patch.object(Search, "active", autospec=True, side_effect=Search.active) as exact:
        assert Timeline(read_schedule(spec)).evaluate(z(MONDAY)).until is None
    assert exact.call_count < 10
