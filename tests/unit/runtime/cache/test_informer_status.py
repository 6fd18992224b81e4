"""The status of an informer that spans several namespaces."""

from __future__ import annotations

from typing import Any

import pytest

from fivespot.runtime.cache.informer_status import merged_status
from fivespot.runtime.objects import replace
from unit.runtime.reconcile.fakes import FakeInformer

HEALTHY = FakeInformer().status


@pytest.mark.parametrize(
    ("field", "values", "merged"),
    [
        ("namespace", ["a", "b"], None),
        ("state", ["watching", "backing off", "listing"], "backing off"),
        ("synced", [True, False], False),
        ("version", [5, 3], 3),
        ("last_activity", [None, 5, 3], 3),
        ("error_since", [None, 5, 3], 3),
        *((count, [2, 3], 5) for count in ("objects", "relists", "watches", "faults", "undecodable")),
    ],
)
def test_it_has_the_worst_of_each_and_sums(field: str, values: list[Any], merged: Any) -> None:
    assert getattr(merged_status([replace(HEALTHY, **{field: value}) for value in values]), field) == merged


def test_an_error_that_lasts_is_shown_before_one_that_is_over() -> None:
    over, lasting = replace(HEALTHY, last_error=OSError()), replace(HEALTHY, last_error=OSError(), error_since=1)
    assert merged_status([HEALTHY, over]).last_error is over.last_error
    assert merged_status([over, lasting]).last_error is lasting.last_error
