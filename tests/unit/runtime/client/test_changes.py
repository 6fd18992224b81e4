"""Whether a write would change an object, or its identity."""

from __future__ import annotations

import pytest

from fivespot.runtime.client.changes import apply_mutation, has_values

STORED, LONG = "2027-01-04T09:00:00Z", "2027-01-04T09:00:00.000000Z"


@pytest.mark.parametrize(
    ("present", "same", "different"),
    [
        ({"a": 1, "b": 2}, [{}, {"a": 1, "c": None}], [{"a": 1, "b": 3}, {"a": None}, {"c": 1}, {"a": {}}, ["a", "b"]]),
        (STORED, [STORED, LONG], [STORED[:-1], LONG.replace("09", "10"), 1]),
        ([STORED, 1], [[LONG, 1]], [[LONG], [LONG, 2], [LONG, 1, 2], 1]),
        ([{"a": STORED, "b": 1}], [[{"a": LONG, "b": 1}]], [[{"a": LONG}], [{"a": LONG, "b": 2}], [1]]),
        (["a"], [["a"]], ["a", [["a"]], [{}]]),
    ],
)
def test_a_patch_merges_objects_replaces_lists_and_ignores_the_form_of_a_time(present, same, different):
    assert [wanted for wanted in same + different if has_values(present, wanted)] == same


@pytest.mark.parametrize("field", ["apiVersion", "kind", "metadata", "name", "namespace", "uid"])
def test_a_mutation_may_not_change_the_identity(field):
    body = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "namespace": "prod", "uid": "1"}}
    apply_mutation(body, lambda each: each["metadata"].update(labels={}))
    with pytest.raises(ValueError, match="Pod web"):
        apply_mutation(body, lambda each: (each if field in each else each["metadata"]).pop(field))
