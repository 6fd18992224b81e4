"""Functions and objects, plain or async, serve as reconcilers."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fivespot.runtime.objects import Key
from fivespot.runtime.reconcile.reconciler import Result, as_reconciler


async def test_the_result_of_each_form_can_be_awaited():
    def plain(key):
        return Result(phase=key.name)

    async def awaited(key):
        return plain(key)

    for given in (plain, awaited, SimpleNamespace(reconcile=plain), SimpleNamespace(reconcile=awaited)):
        assert await as_reconciler(given).reconcile(Key("prod", "web")) == Result(phase="web")


@pytest.mark.parametrize("given", [None, SimpleNamespace(reconcile=1)])
def test_anything_else_is_refused_before_the_first_run(given):
    with pytest.raises(TypeError):
        as_reconciler(given)
