"""B12.5: a pause or the stop keeps a machine whose server is booked from minute 15. Its drain was to begin at 8."""

from __future__ import annotations

import pytest

from fivespot.lending.bookings import new_reclaim
from fivespot.runtime.objects import rfc3339
from support.nights import at, lent
from unit.controllers.scheduledmachine.limits.leases import lease

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("B12.5", "B13.5")]


def pause(night, *, on):
    night.rig.pause_cluster(on=on)


def stop(night, *, on):
    night.restrictions.lease_observed(lease("maintenance") if on else lease())


def reclaim(night, start=None):
    made = new_reclaim("owner", at(3), start=start, until=at(25))
    night.rig.annotate({made.key: made.encode()})


@pytest.mark.parametrize("freeze", [pause, stop])
async def test_it_is_at_risk_until_the_booking_starts_and_late_from_then(freeze):
    async with lent() as night:
        reclaim(night, start=at(15))
        freeze(night, on=True)
        await night.until(14.9)
        assert night.rig.state("Late") == ("False", "HandbackAtRisk")
        await night.until(15.1)
        assert night.rig.state("Late") == ("True", "HeldPastClose")
        assert rfc3339(at(15)) in night.status.condition("Late").message


@pytest.mark.parametrize("freeze", [pause, stop])
async def test_it_counts_as_on_time_if_it_is_back_before_the_booking(freeze):
    async with lent() as night:
        reclaim(night, start=at(15))
        freeze(night, on=True)
        await night.until(10)
        freeze(night, on=False)
        await night.until(15)
        assert not night.host.running
        assert night.returns == {"on time": 1}


async def test_a_booking_does_not_excuse_a_reclaim_that_is_kept_waiting():
    async with lent() as night:
        reclaim(night, start=at(15))
        reclaim(night)
        stop(night, on=True)
        await night.until(10)
        assert night.rig.state("Late") == ("True", "HeldPastClose")
