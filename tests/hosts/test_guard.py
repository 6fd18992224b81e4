"""Guarded test hosts give themselves back, judged by `ps`. `./dev prove hosts` plays all cases."""

import pytest

from hosts.nights import cases
from hosts.nights.night import play_night
from support.log_folder import log_folder
from testhosts import Distribution

pytestmark = pytest.mark.usefixtures("hosts_available")


@pytest.mark.contract("B18.1", "B18.2", "B18.8", "B19.4", "B19.5", "B19.8", "B19.9")
@pytest.mark.timeout(1200)
def test_hosts_are_free_on_time_no_view_says_more_than_is_known_and_they_join_again():
    night = [
        (cases.sshd_down, Distribution.K0S),
        (cases.deadline_moved_earlier, Distribution.KUBEADM),
        (cases.take_back, Distribution.KUBEADM),
        (cases.cut_off_without_guard, Distribution.K0S),
    ]
    outcomes = play_night(night, log_folder() / "real-guard")
    assert {outcome.case: outcome.failure for outcome in outcomes if outcome.failure} == {}


@pytest.mark.long
@pytest.mark.contract("B18.6")
@pytest.mark.timeout(1200)
def test_hosts_confirm_that_a_kill_switch_has_freed_them():
    outcomes = play_night([(cases.kill_switch, each) for each in Distribution], log_folder() / "real-kill-switch")
    assert {outcome.case: outcome.failure for outcome in outcomes if outcome.failure} == {}
