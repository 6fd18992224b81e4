"""The delay between attempts to create a machine that status has not recorded."""

from datetime import timedelta

import pytest

from fivespot.controllers.scheduledmachine.limits.creations import next_attempt
from fivespot.controllers.scheduledmachine.observe.record import Attempt, Record
from fivespot.controllers.scheduledmachine.timings import Timings
from unit.controllers.scheduledmachine.build import NOW, snapshot


@pytest.mark.parametrize(
    ("in_burst", "created", "delay"),
    [(1, "m-1", Timings().replacement_delay(1).total_seconds()), (9, "", 0), (10, "", Timings().refusal_base)],
)
@pytest.mark.parametrize("share", [0, 0.5, 1, 2])
def test_a_lost_machine_or_a_burst_delays_the_next_attempt_until_the_delay_is_over(in_burst, created, delay, share):
    s, record = snapshot(), Record()
    record.attempt = Attempt(s.monotonic - share * delay, in_burst, created)
    held, left = next_attempt(record, s), (1 - share) * delay
    assert (held and held.until) == (NOW + timedelta(seconds=left) if left > 0 else None)
