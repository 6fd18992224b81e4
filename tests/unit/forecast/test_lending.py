"""The forecast of a machine, in the cases that need no controller."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from fivespot.contract.handback import Handback
from fivespot.contract.reclaim import Reclaim
from fivespot.forecast.inputs import ForecastInputs
from fivespot.forecast.lending import Window, forecast_machine
from fivespot.lending.deadline import DeadlineTerms
from fivespot.lending.inputs import OwnControls
from fivespot.schedule.period import Period

pytestmark = pytest.mark.contract("C15")

MINUTE = timedelta(minutes=1)
TERMS = DeadlineTerms(handback=Handback(0 * MINUTE), grace=10 * MINUTE, drain=20 * MINUTE)


def at(hours):
    return datetime(2027, 3, 4, tzinfo=UTC) + timedelta(hours=hours)


DAY = Period(at(0), at(24))


def test_without_an_announcement_the_shortest_drain_may_outlast_the_deadline():
    forecast = forecast_machine(ForecastInputs(terms=TERMS), [Window(at(1), at(7), announced=False)], DAY)
    assert forecast.first_shutdown == (at(7), at(7), at(7) + 3 * MINUTE)


def test_reclaims_that_overlap_adjoin_or_leave_too_little_time_are_one_absence():
    bookings = [Reclaim(start=at(start), until=at(end)) for start, end in [(1, 4), (4, 5), (5.1, 7)]]
    own = OwnControls(reclaims=(Reclaim(until=at(2)), *bookings, Reclaim(start=at(9))))
    forecast = forecast_machine(ForecastInputs(terms=TERMS, own=own), [Window(at(0))], DAY)
    assert [forecast.released(at(hour)) for hour in (0, 8, 9)] == [at(7), at(8), None]
    assert [(lending.start, lending.close) for lending in forecast.lendings] == [(at(7), at(9))]
