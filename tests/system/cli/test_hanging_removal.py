"""A window that is missed because the removal of the night before never ends."""

import pytest

from fivespot.history.record import read_history
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.lending.status import read_status
from fivespot.runtime.objects import rfc3339
from system.cli.lab import march

pytestmark = pytest.mark.contract("B12.8")


def status_of(lab):
    return read_status(lab.rig.of(SCHEDULED_MACHINES, "lab-1").status)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(("fault", "cause"), [("off", "unreachable since"), (None, "still being removed")])
def test_the_missed_window_has_its_own_start_and_the_first_cause(lab, fault, cause):
    lab.until(1, "18:59")
    lab.lend({"delete": "Never"})
    lab.until(2, "03:00")
    if fault:
        lab.set_fault(1, fault)
    lab.until(3, "08:00")
    missed = status_of(lab).condition("StartMissed").message
    assert rfc3339(march(2, "19:00")) in missed
    assert cause in missed
    periods = read_history(status_of(lab).raw["history"]).all_periods()
    assert [each.wanted for each in periods] == [march(1, "19:00"), march(2, "19:00")]


@pytest.mark.long
def test_a_window_that_began_under_a_reclaim_keeps_its_start(lab):
    lab.until(1, "18:00")
    lab.lend({"create": "Never"})
    lab.rig.wait(60)
    lab.run("reclaim lab-1 --until 22:00")
    lab.until(2, "08:00")
    assert rfc3339(march(1, "19:00")) in status_of(lab).condition("StartMissed").message
