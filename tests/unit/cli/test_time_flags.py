"""Ends of overrides as people write them."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from fivespot.cli.shared.period import read_period
from fivespot.cli.shared.time_flags import read_duration, read_from, read_until
from fivespot.runtime import ConfigError
from fivespot.schedule import load_zone

BERLIN = load_zone("Europe/Berlin")
NOW = datetime(2027, 3, 12, 16, 30, tzinfo=UTC)
"""Friday, 17:30 in Berlin."""


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("90m", timedelta(minutes=90)),
        ("2h", timedelta(hours=2)),
        ("1.5h", timedelta(minutes=90)),
        ("1d2h0m0s", timedelta(hours=26)),
        ("2h30m", timedelta(hours=2, minutes=30)),
        ("3d", timedelta(days=3)),
        (" 1D12H ", timedelta(hours=36)),
        ("45s", timedelta(seconds=45)),
    ],
)
def test_durations(text: str, expected: timedelta) -> None:
    assert read_duration(text) == expected


@pytest.mark.parametrize("text", ["", "0m", "2", "h", "-1h", "1,5h", "2h30", "2 h", "2h extra", "٢h"])
def test_other_durations_are_refused(text: str) -> None:
    with pytest.raises(ConfigError, match="write 90m, 2h, 2h30m or 3d"):
        read_duration(text)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("20:00", "2027-03-12T19:00:00Z"),
        ("8:00", "2027-03-13T07:00:00Z"),
        ("17:30", "2027-03-13T16:30:00Z"),
        ("fri 20:00", "2027-03-12T19:00:00Z"),
        ("fri 08:00", "2027-03-19T07:00:00Z"),
        ("Mon 06:15", "2027-03-15T05:15:00Z"),
        ("Friday 8:00", "2027-03-19T07:00:00Z"),
        ("tues 8:00", "2027-03-16T07:00:00Z"),
        ("today 20:00", "2027-03-12T19:00:00Z"),
        ("Tomorrow  20:00", "2027-03-13T19:00:00Z"),
        ("2027-03-13", "2027-03-12T23:00:00Z"),
        ("2027-03-12 20:00", "2027-03-12T19:00:00Z"),
        ("2027-03-12T20:00:30", "2027-03-12T19:00:30Z"),
        ("2027-03-12T20:00:00-05:00", "2027-03-13T01:00:00Z"),
        ("2027-03-28 02:30", "2027-03-28T01:00:00Z"),
        ("2027-06-01 20:00", "2027-06-01T18:00:00Z"),
    ],
)
def test_ends_are_read_in_the_zone_of_the_schedule(text: str, expected: str) -> None:
    assert read_until(text, NOW, BERLIN) == datetime.fromisoformat(expected)


@pytest.mark.parametrize(
    ("text", "expected"), [("forever", "forever"), ("Forever", "forever"), ("nexttransition", "nextTransition")]
)
def test_words_in_any_case(text: str, expected: Any) -> None:
    assert read_until(text, NOW, None) == expected


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("2027-03-12 17:30", "is in the past: it is Fri 2027-03-12 17:30 Europe/"),
        ("2027-03-12T16:30:00Z", "is in the past"),
        ("soon", "write a time of day such as 20:00"),
        ("", "write a time of day"),
        ("tomorrow", 'add a time, such as "tomorrow 08:00"'),
        ("Thu", "the start or the end of that day"),
        ("today 8:00", "is in the past"),
        ("25:00", "write a time of day"),
        ("xyz 20:00", "write a time of day"),
        ("2027-02-30", "write a time of day"),
        ("9000-01-01T00:00:00Z", "more than ten years ahead"),
    ],
)
def test_other_ends_are_refused(text: str, words: str) -> None:
    with pytest.raises(ConfigError) as refused:
        read_until(text, NOW, BERLIN)
    assert words in str(refused.value)


@pytest.mark.parametrize("text", ["20:00", "fri 20:00", "2027-03-13", "2027-03-13 20:00"])
def test_a_local_time_needs_a_zone(text: str) -> None:
    with pytest.raises(ConfigError, match="add --timezone with"):
        read_until(text, NOW, None)


@pytest.mark.parametrize("text", ["4000d", "99999h", "3000d20000h"])
def test_a_duration_that_is_too_long_is_called_so(text: str) -> None:
    with pytest.raises(ConfigError, match="more than ten years; write --until forever"):
        read_duration(text)


@pytest.mark.parametrize(
    ("text", "expected"),
    [("thu", "2027-03-17T23:00:00Z"), ("tomorrow", "2027-03-12T23:00:00Z"), ("Monday 8:00", "2027-03-15T07:00:00Z")],
)
def test_a_booking_and_a_timeline_start_at_the_same_time(text: str, expected: str) -> None:
    start = read_period(text, "+1d", BERLIN, NOW).start
    assert read_from(text, NOW, BERLIN) == start == datetime.fromisoformat(expected)


def test_a_booking_from_the_present_weekday_is_ambiguous() -> None:
    with pytest.raises(ConfigError, match="leave --from out to begin now, or write 2027-03-19"):
        read_from("fri", NOW, BERLIN)


def test_a_weekday_counts_from_the_start_and_tomorrow_from_now() -> None:
    start = read_from("tomorrow", NOW, BERLIN)
    assert read_until("tomorrow 9:00", NOW, BERLIN, start) == start + timedelta(hours=9)
    assert read_until("friday 20:00", NOW, BERLIN, start) == start + timedelta(days=6, hours=20)
