"""What the outcomes of reading a schedule say about it."""

import pytest

from fivespot.contract import Display, Reference, Resolved, Unresolved, object_missing
from fivespot.contract.resolution import describe_not_ready, kind_missing, kind_unusable


@pytest.mark.parametrize(
    ("observed", "generation", "behind"),
    [(1, 2, True), (0, 1, True), (2, 2, False), (3, 2, False), (None, 2, False), (1, None, False), (None, None, False)],
)
def test_a_provider_is_behind_only_if_it_says_that_it_has_seen_an_earlier_spec(observed, generation, behind):
    assert Display(generation=generation, observed_generation=observed).behind is behind


def test_an_outcome_shows_and_announces_nothing_by_default():
    nothing = Display("", "", None, None, "")
    assert Resolved(True) == Resolved(True, nothing, None, None)
    assert Unresolved("ProviderNotFound", "gone") == Unresolved("ProviderNotFound", "gone", nothing, None)


@pytest.mark.parametrize(
    ("display", "cause"),
    [
        (Display("InvalidSpec", "spec.closes is no time"), "spec.closes is no time"),
        (Display("InvalidSpec"), "InvalidSpec"),
        (Display("BaseUnresolved"), "BaseUnresolved"),
        (Display(), "no cause"),
    ],
)
def test_a_schedule_that_is_not_ready_is_named_with_its_message_or_else_its_reason(display, cause):
    text = describe_not_ready("Hours/office", display)
    assert text.startswith("Hours/office")
    assert text.endswith(cause)


@pytest.mark.parametrize("reason", ["MemberUnresolved", "BaseUnresolved", "SourceUnresolved"])
def test_a_schedule_that_only_lacks_the_verdict_of_another_is_not_blamed(reason):
    assert describe_not_ready("Hours/office", Display(reason, "Hours/base is gone")) == "Hours/base is gone"


@pytest.mark.contract("A7")
@pytest.mark.parametrize(
    ("found", "reason", "named"),
    [
        (
            lambda: kind_missing("Hours", group="example.org", field="spec.base"),
            "ProviderCRDNotInstalled",
            ["kind Hours", "group example.org", "spec.base.kind"],
        ),
        (
            lambda: kind_unusable("hours.example.org", "serves no version"),
            "ProviderCRDNotInstalled",
            ["hours.example.org", "serves no version"],
        ),
        (
            lambda: object_missing(Reference("Hours", "office"), namespace="lab", field="spec.base"),
            "ProviderNotFound",
            ["Hours/office", "namespace lab", "spec.base.name"],
        ),
    ],
    ids=["kind", "definition", "object"],
)
def test_the_message_names_what_is_missing(found, reason, named):
    assert found().reason == reason
    assert [each for each in named if each not in found().message] == []
