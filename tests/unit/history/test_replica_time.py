"""The replica hours of a capacity."""

from datetime import UTC, datetime, timedelta

import pytest

from fivespot.history.replica_time import Replicas, advance_replica_time, read_replica_time

pytestmark = pytest.mark.contract("E11")


def at(seconds):
    return datetime(2027, 2, 1, tzinfo=UTC) + timedelta(seconds=seconds)


def counted(*steps):
    stored = None
    for second, ready in steps:
        stored = read_replica_time(
            {"replicas": advance_replica_time(stored, None if ready is None else Replicas(ready), at(second))}
        )
    return stored


@pytest.mark.parametrize(
    ("steps", "seconds"),
    [
        ([(0, 0)], {}),
        ([(-10, 3), (20.5, 1)], {"2027-01": 30, "2027-02": 140}),
        ([(0, 2), (50, 0), (20, 1)], {"2027-02": 150}),
        ([(32 * 86400, 5), (0, 1)], {"2027-02": 100}),
    ],
    ids=["none", "two months", "clock set back", "clock was far ahead"],
)
def test_each_second_of_each_replica_counts_once_in_its_month(steps, seconds):
    assert counted(*steps).seconds(at(100)) == seconds


def test_the_same_or_an_unknown_number_changes_nothing():
    assert counted((0, 2), (10, 2), (20, None)) == counted((0, 2))


@pytest.mark.parametrize("damage", [{"ready": -1}, {"since": "2027-02-01T00:00:00+01:00"}, {"months": "2027-13 1\n"}])
def test_a_damaged_record_is_not_read(damage):
    assert read_replica_time({"replicas": advance_replica_time(None, Replicas(1), at(0)) | damage}) is None
