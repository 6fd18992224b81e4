"""B4.1: how refusals of the API server are classified."""

from __future__ import annotations

import pytest

from fivespot.api import Reason
from fivespot.api.names import RefusalCode
from fivespot.controllers.scheduledmachine.decide import step_errors
from fivespot.controllers.scheduledmachine.decide.step_errors import taints_differ
from fivespot.runtime.errors import StatusCause, api_error

FIELD, NO_FIELD = StatusCause("FieldValueInvalid", "", "spec.x"), StatusCause("", "", "")
TAINT = {"key": "a", "effect": "NoSchedule", "propagation": "Always"}


@pytest.mark.parametrize(
    ("status", "verb", "words", "causes", "code"),
    [
        (422, "create", "webhook denied the request", [NO_FIELD, FIELD], RefusalCode.INVALID_SPEC),
        (422, "create", "policy denied request", [NO_FIELD], RefusalCode.ADMISSION_RULE),
        (400, "create", "webhook denied the request", [FIELD], RefusalCode.ADMISSION_RULE),
        (422, "patch", "immutable", [FIELD], RefusalCode.CHANGE_REFUSED),
        (400, "delete", "no", [], RefusalCode.CHANGE_REFUSED),
        (403, "create", "exceeded quota", [], RefusalCode.QUOTA),
        (400, "create", "exceeded quota", [], RefusalCode.INVALID_SPEC),
        (403, "create", "web is forbidden: User x cannot", [], RefusalCode.MISSING_RIGHT),
        (403, "create", "no", [], RefusalCode.ADMISSION_RULE),
        (404, "create", "no such path", [], RefusalCode.NOT_SERVED),
    ],
)
def test_a_refusal_is_classified_by_what_would_end_it(status, verb, words, causes, code):
    refused = step_errors.refusal(api_error(status, "", words, request=f"{verb} machines a/b", causes=causes), "No")
    assert (refused.request, refused.stalled) == ((code, verb, "machines"), code is not RefusalCode.QUOTA)
    assert words in refused.message


def test_a_terminating_namespace_needs_no_person():
    error = api_error(403, "", "no", request="create", causes=[FIELD, StatusCause("NamespaceTerminating", "", "")])
    assert not step_errors.refusal(error, "No").stalled


@pytest.mark.parametrize(
    ("status", "sent", "words", "reason"),
    [
        (422, "create machines", "spec.taints: off", Reason.NODE_TAINTS_UNSUPPORTED),
        (403, "create machines", "spec.taints: off", "No"),
        (422, "create kubeadmconfigs", "spec.taints: off", "No"),
        (422, "create machines", "spec.version: off", "No"),
    ],
)
def test_only_invalid_taints_of_a_new_machine_count_as_unsupported(status, sent, words, reason):
    refused = step_errors.refusal(api_error(status, "", "hunter2", request=sent), "No", words)
    assert (refused.reason, refused.stalled) == (reason, True)
    assert words in refused.message
    assert "hunter2" not in refused.message


@pytest.mark.parametrize("field", ["key", "value", "effect", "propagation"])
def test_taints_differ_by_any_field_but_not_by_order_or_an_empty_value(field):
    def having(*taints):
        return {"spec": {"taints": list(taints)}}

    other = TAINT | {field: "other"}
    assert taints_differ(having(TAINT), having(other))
    assert taints_differ(having(TAINT), {})
    assert not taints_differ(having(TAINT, other), having(other, TAINT | {"value": ""}))
