"""Guarded test hosts give themselves back, judged by `ps`. `./dev prove hosts` plays all cases."""

import pytest

from e2e.nights import cases
from e2e.nights.night import play_night
from support.log_folder import log_folder
from testhosts import Distribution

pytestmark = [
    pytest.mark.server,
    pytest.mark.slow,
    pytest.mark.usefixtures("hosts_available"),
]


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
