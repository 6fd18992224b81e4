"""B9.3: what a provider says about its object."""

from __future__ import annotations

import pytest

from fivespot.controllers.scheduledmachine.observe.provider_reports import read_provider_report
from unit.controllers.scheduledmachine.inputs import obj


def unmet(*conditions):
    return {"conditions": [{"type": "Ready", "status": "False"} | each for each in conditions]}


@pytest.mark.parametrize(
    ("status", "failed"),
    [
        (unmet({}, {"message": "this"}, {"message": "another"}), False),
        (unmet({"message": "another"}, {"message": "this", "severity": "Error"}), True),
        (unmet({"message": "this", "reason": "ImageNotFound"}), True),
        (unmet({"severity": "Error"}) | {"failureMessage": "this"}, True),
        ({"v1beta2": unmet({"message": "this", "status": "Unknown"})}, False),
        ({"deprecated": {"v1beta1": {"failureMessage": "this"}}}, True),
    ],
)
def test_the_first_failure_is_reported_or_else_the_first_wait(status, failed):
    found = read_provider_report(obj(status=status))
    assert (found.text.endswith("this"), found.failed) == (True, failed)


@pytest.mark.parametrize(
    "status", [None, "text", unmet({"status": "True", "message": "m"}), unmet({"type": "Paused", "message": "m"})]
)
def test_a_status_that_is_healthy_or_unreadable_reports_nothing(status):
    found = read_provider_report(obj(status=status))
    assert (found.text, found.failed, found.removing, found.hostless, found.broke_off) == (
        "",
        False,
        False,
        False,
        False,
    )


@pytest.mark.parametrize(("reason", "removing"), [("Deprovisioning", True), ("NotDeleting", False)])
def test_one_condition_is_enough_to_report_a_removal(reason, removing):
    assert read_provider_report(obj(status=unmet({}, {"reason": reason}))).removing is removing


@pytest.mark.parametrize(
    ("spec", "hostless"), [({"pool": "p"}, True), ({"pool": "p", "address": "a"}, False), ({"pool": 5}, False)]
)
def test_an_object_of_a_pool_has_no_host_until_it_has_an_address(spec, hostless):
    assert read_provider_report(obj(spec=spec)).hostless is hostless
