"""The other ScheduledMachines of a server, as status reports them."""

import pytest

from fivespot.api import Reason
from fivespot.controllers.scheduledmachine.observe.siblings import NO_SIBLINGS, Siblings, TakenBack, reported_siblings
from fivespot.lending.controls import Want
from unit.controllers.scheduledmachine.build import at, stored_status


@pytest.mark.parametrize(
    ("type_", "reason", "more", "expected"),
    [
        ("Scheduled", Want.KILLED, {}, NO_SIBLINGS),
        ("Scheduled", Want.TAKEN_BACK, {"takenBackBy": "twin"}, Siblings(TakenBack("why", at_once=True, by="twin"))),
        ("Scheduled", Want.TAKEN_BACK, {"nextCleanup": at()}, Siblings(TakenBack("why"))),
        ("Reconciling", Reason.WAITING_FOR_SERVER, {}, Siblings(in_use="why", has_machine=True)),
        ("Launchable", Reason.SERVER_SHARED, {}, Siblings(running="why")),
    ],
)
def test_each_use_of_the_server_is_read_from_its_condition(type_, reason, more, expected):
    conditions = [{"type": type_, "reason": reason, "message": "why"}]
    assert reported_siblings(stored_status(conditions=conditions, **more).written) == expected
