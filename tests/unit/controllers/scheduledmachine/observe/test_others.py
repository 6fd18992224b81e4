"""The other names of a server, as status reports them."""

import pytest

from fivespot.api import Reason
from fivespot.controllers.scheduledmachine.observe.others import ALONE, Others, TakenBack, reported_others
from fivespot.lending.controls import Want
from unit.controllers.scheduledmachine.build import at, stored_status


@pytest.mark.parametrize(
    ("type_", "reason", "more", "expected"),
    [
        ("Scheduled", Want.KILLED, {}, ALONE),
        ("Scheduled", Want.TAKEN_BACK, {"takenBackBy": "twin"}, Others(TakenBack("why", at_once=True, by="twin"))),
        ("Scheduled", Want.TAKEN_BACK, {"nextCleanup": at()}, Others(TakenBack("why"))),
        ("Reconciling", Reason.WAITING_FOR_SERVER, {}, Others(in_use="why", has_machine=True)),
        ("Launchable", Reason.SERVER_SHARED, {}, Others(running="why")),
    ],
)
def test_each_use_of_the_server_is_read_from_its_condition(type_, reason, more, expected):
    conditions = [{"type": type_, "reason": reason, "message": "why"}]
    assert reported_others(stored_status(conditions=conditions, **more)) == expected
