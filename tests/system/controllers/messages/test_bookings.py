"""What the owner of a guarded server is told of a booking that is not kept. It is lent from minute 1 to 20."""

from __future__ import annotations

import pytest

from support.messages import post_office
from support.nights import ADDRESS, SSH, lent

pytestmark = pytest.mark.virtual_time

OWNER = "user6@example.com"


@pytest.mark.contract("G1", "B13.5")
@pytest.mark.parametrize(("address", "titles"), [(ADDRESS, ["Your server web is late"]), ("192.0.2.99", [])])
async def test_a_booking_that_no_manager_saw_is_missed_by_every_scheduledmachine_of_its_server(
    tmp_path, address, titles
):
    async with lent(owners={"users": [OWNER]}) as night, post_office(night.rig.cluster, tmp_path) as post:
        await post.start()
        night.lend("by-day", (60, 90), script={"address": address, **SSH})
        await night.until(4)
        await night.stop_manager()
        post.book(night.rig.named("by-day"), OWNER, 12, 40)
        await night.until(12)
        assert post.counts() == {}
        await night.until(14)
        assert night.host.running
        assert post.titles(OWNER) == titles
