"""The bounds of label minutes-left, for any drain and any machine."""

from collections import Counter
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fivespot.contract.countdown import countdown

pytestmark = pytest.mark.contract("B17.2")

DRAIN = datetime(2026, 3, 3, 6, 28, tzinfo=UTC)
MINUTE = timedelta(minutes=1)
INSTANT = timedelta(milliseconds=1)
machines = st.uuids().map(str)


def up_to(**longest):
    return st.timedeltas(timedelta(), timedelta(**longest))


def lending(length, machine):
    """Each value that the label takes, from when and until when."""
    now = DRAIN - length
    while now is not None:
        minutes, next_step = countdown(DRAIN, now, machine)
        yield minutes, now, next_step
        now = next_step and next_step + INSTANT


@given(up_to(hours=13) | up_to(days=400), machines)
def test_the_number_is_never_too_high_although_each_step_takes_a_minute_to_reach_the_node(length, machine):
    *counting, last = lending(length, machine)
    assert last[0] == 0
    for minutes, _, replaced in counting:
        assert replaced + MINUTE + minutes * MINUTE <= DRAIN


@pytest.mark.parametrize(("hours", "at_most"), [(12, 43), (6, 33), (1, 18), (1 / 3, 8)])
@given(st.data(), machines)
def test_near_the_end_it_is_less_and_less_too_low(hours, at_most, data, machine):
    for minutes, since, _ in lending(data.draw(up_to(hours=hours)), machine):
        assert DRAIN - since - minutes * MINUTE <= at_most * MINUTE


@given(up_to(days=4000), machines)
def test_it_only_falls_and_changes_at_most_thirty_times(length, machine):
    values = [minutes for minutes, _, _ in lending(length, machine)]
    assert values == sorted(set(values), reverse=True)
    assert len(values) <= 30


@given(up_to(hours=13) | up_to(days=9), machines, st.floats(0, 1))
def test_it_stays_the_same_until_its_next_step(left, machine, share):
    now = DRAIN - left
    minutes, next_step = first = countdown(DRAIN, now, machine)
    last = DRAIN + 60 * MINUTE if next_step is None else max(now, next_step - INSTANT)
    assert countdown(DRAIN, now + (last - now) * share, machine) == first
    assert next_step is None or countdown(DRAIN, next_step + INSTANT, machine).minutes < minutes


def test_machines_with_one_drain_take_a_step_evenly_over_two_minutes():
    steps = [countdown(DRAIN, DRAIN - 200 * MINUTE, f"machine-{number}").next_step for number in range(2400)]
    in_ten_seconds = Counter(int(step.timestamp()) // 10 for step in steps)
    assert len(in_ten_seconds) == 12
    assert max(in_ten_seconds.values()) < 250


def test_the_label_takes_the_values_that_the_reference_lists():
    days, hours = [10080, 2880, 1440], [720, 680, 640, 600, 560, 520, 480, 440, 400, 360, 330, 300, 270, 240, 210, 180]
    values = [minutes for minutes, _, _ in lending(timedelta(days=30), "machine")]
    assert values == [*days, *hours, 150, 120, 90, 60, 45, 30, 20, 15, 10, 5, 0]


# The empty identity has the checksum 0, so its steps are the latest: exactly a minute early.
@pytest.mark.parametrize(
    ("left", "minutes", "left_at_next_step"),
    [
        (61 * MINUTE + INSTANT, 60, 61 * MINUTE),
        (61 * MINUTE, 45, 46 * MINUTE),
        (6 * MINUTE + INSTANT, 5, 6 * MINUTE),
        (6 * MINUTE, 0, None),
        (MINUTE, 0, None),
        (-60 * MINUTE, 0, None),
    ],
)
def test_a_step_is_taken_at_the_very_instant_that_was_given_for_it(left, minutes, left_at_next_step):
    assert countdown(DRAIN, DRAIN - left, "") == (minutes, left_at_next_step and DRAIN - left_at_next_step)


def test_each_machine_takes_a_step_one_to_three_minutes_early():
    for number in range(100):
        minutes, next_step = countdown(DRAIN, DRAIN - 200 * MINUTE, f"machine-{number}")
        assert minutes == 180
        assert 181 * MINUTE <= DRAIN - next_step <= 183 * MINUTE
