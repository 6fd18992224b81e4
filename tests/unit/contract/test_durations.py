"""Durations as messages and views write them."""

from datetime import timedelta

import pytest

from fivespot.contract.durations import length, length_of_seconds


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "0 h"),
        (1, "1 s"),
        (59, "59 s"),
        (60, "1 min"),
        (61, "1 min 1 s"),
        (3599, "59 min 59 s"),
        (3600, "1 h"),
        (3610, "1 h 0 min 10 s"),
        (37_800, "10 h 30 min"),
        (176_523, "49 h 2 min 3 s"),
    ],
)
def test_a_duration_has_only_the_units_that_it_needs_and_skips_none_between_them(seconds, text):
    assert length_of_seconds(seconds) == text
    assert length(timedelta(seconds=seconds)) == text


@pytest.mark.parametrize(("seconds", "text"), [(59.4, "59 s"), (59.6, "1 min")])
def test_a_fraction_is_rounded_to_the_nearest_second(seconds, text):
    assert length(timedelta(seconds=seconds)) == text


def test_a_number_that_is_too_large_for_a_timedelta_is_written_exactly():
    assert length_of_seconds(2**63 - 1) == "2562047788015215 h 30 min 7 s"
