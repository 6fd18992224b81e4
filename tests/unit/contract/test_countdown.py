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
