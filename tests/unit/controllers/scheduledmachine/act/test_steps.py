"""Refusals of the API server as people and the retries see them."""

from __future__ import annotations

import pytest

from fivespot.controllers.scheduledmachine.act.steps import changed_world
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.decide.plan import StepResults
from fivespot.controllers.scheduledmachine.decide.step_errors import refusal
from fivespot.runtime import ForbiddenError, InvalidError
from fivespot.runtime.errors import StatusCause
from unit.controllers.scheduledmachine.build import snapshot

REQUEST = "create machines.cluster.x-k8s.io team-a/web-1"


@pytest.mark.contract("B4.1")
def test_a_namespace_that_terminates_and_a_quota_may_pass_and_are_not_stalled() -> None:
    cause = StatusCause("NamespaceTerminating", "namespace team-a is being terminated", "metadata.namespace")
    ending = ForbiddenError(403, "Forbidden", "team-a is being terminated", request=REQUEST, causes=[cause])
    quota = ForbiddenError(403, "Forbidden", "exceeded quota: c, used: 3", request=REQUEST)
    right = ForbiddenError(403, "Forbidden", "is forbidden: User x cannot create", request=REQUEST)
    assert not refusal(ending, "MachineCreationFailed").stalled
    assert not refusal(quota, "MachineCreationFailed").stalled
    assert refusal(right, "MachineCreationFailed").stalled


def test_the_remedy_of_a_refused_deletion_is_no_edit_of_the_spec() -> None:
    error = InvalidError(422, "Invalid", "no", request="delete machines.cluster.x-k8s.io team-a/web-1")
    assert "correct the spec" not in refusal(error, "MachineDeletionFailed").message


@pytest.mark.parametrize(
    ("message", "remedy"),
    [
        ('admission webhook "a.example.com" denied the request', "contact the owner of that admission rule"),
        ("ValidatingAdmissionPolicy 'a' with binding 'a' denied request", "contact the owner of that admission rule"),
        ("exceeded quota: c, used: 3", "raise the quota or free some of it"),
    ],
)
def test_a_refusal_ends_with_the_remedy_for_its_cause(message: str, remedy: str) -> None:
    error = ForbiddenError(403, "Forbidden", message, request=REQUEST)
    assert refusal(error, "MachineCreationFailed").message.endswith(remedy)


@pytest.mark.parametrize("words", ['admission webhook "w" denied the request', "policy 'p' denied request"])
def test_a_denial_by_admission_points_to_the_owner_of_the_rule(words: str) -> None:
    refused = refusal(InvalidError(422, "Invalid", words, request=REQUEST), "MachineCreationFailed")
    assert "contact the owner of that admission rule" in refused.message


def test_a_creation_is_reported_without_another_evaluation() -> None:
    assert not changed_world(decide(snapshot()), StepResults(vanished=True))


def test_a_webhook_that_names_an_invalid_field_asks_for_an_edit_of_the_spec() -> None:
    cause = StatusCause("FieldValueInvalid", "must be a valid semantic version", "spec.version")
    words = 'admission webhook "validation.machine.cluster.x-k8s.io" denied the request: spec.version: Invalid value'
    error = InvalidError(422, "Invalid", words, request=REQUEST, causes=[cause])
    assert refusal(error, "MachineCreationFailed").message.endswith("correct the spec")
