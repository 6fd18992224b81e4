"""The time that was offered, and the time without a manager."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from fivespot.history.record import read_history
from fivespot.history.update import Facts, advance

pytestmark = pytest.mark.contract("B14.12", "B14.13")


def at(hours):
    return None if hours is None else datetime(2027, 5, 10, tzinfo=UTC) + timedelta(hours=hours)


def lived(*reports, stored=None):
    """Return the history after reports of the hour, whether it is offered, and the next change. Each comes twice."""
    for hour, offered, next_change in reports:
        facts = Facts(
            now=at(hour), wanted=False, ready=False, exists=False, offered=offered, next_change=at(next_change)
        )
        stored = advance(stored, facts)
        assert advance(json.loads(json.dumps(stored)), facts) == stored
    return stored


def hours_at(stored, hour):
    months = read_history(stored).totals(at(hour)).values()
    return sum(each.offered_seconds for each in months) / 3600, sum(each.unmanaged_seconds for each in months) / 3600


@pytest.mark.parametrize(
    ("reports", "now", "expected"),
    [
        pytest.param([(2, True, 8), (8, False, 26)], 20, (6, 0), id="a window"),
        pytest.param([(2, True, 8)], 5, (3, 0), id="still open"),
        pytest.param([(2, True, 8), (3, False, 8), (5, True, 8), (8, False, 26)], 9, (4, 0), id="withheld in part"),
        pytest.param([(2, True, None)], 100, (98, 0), id="no close"),
        pytest.param([(0, False, 2), (2.125, True, 8)], 8, (5.875, 0), id="a restart at the opening"),
        pytest.param([(0, False, 2)], 50, (0, 48), id="still away"),
        pytest.param([(0, False, 2), (51, True, 56), (56, False, 74)], 60, (5, 49), id="back in a window"),
        pytest.param([(2, True, 8), (51, True, 56)], 52, (7, 43), id="away from one window to another"),
        pytest.param([(2, True, 8), (9, True, 8), (12, True, 8), (14, False, 26)], 15, (6, 6), id="no provider"),
    ],
)
def test_time_is_offered_or_without_a_manager_or_neither(reports, now, expected):
    assert hours_at(lived(*reports), now) == expected


@pytest.mark.parametrize(
    "windows", ["text", {}, {"since": "0001-01-01T00:00:00Z"}, {"since": "2027-05-10T00:00:00Z", "spans": "1\n"}]
)
def test_a_damaged_record_begins_again_and_says_that_it_lacks_the_time_before(windows):
    history = read_history(lived((30, True, None), stored=lived((0, False, None)) | {"windows": windows}))
    assert (history.since, history.lacks_windows(at(29)), history.lacks_windows(at(30))) == (at(0), True, False)


def test_the_record_stays_small_and_loses_no_time_over_many_outages():
    stored = lived(*((hour, True, hour + 1) for hour in range(0, 3000, 3)))
    assert len(json.dumps(stored["windows"] | {"recent": ""})) <= 1500
    assert len(stored["windows"]["recent"]) <= 240
    assert hours_at(stored, 3000) == (1000, 2000)


@pytest.mark.parametrize(("now", "ready"), [(5, 3), (70, 6)])
def test_time_ready_does_not_run_on_past_a_close_that_no_manager_has_reported(now, ready):
    facts = Facts(now=at(2), wanted=True, ready=True, exists=True, offered=True, next_change=at(8))
    assert read_history(advance(None, facts)).totals(at(now))["2027-05"].ready_seconds == ready * 3600
