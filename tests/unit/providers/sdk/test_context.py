"""A decision reads only what its provider declares."""

from __future__ import annotations

import pytest

from fivespot.providers.sdk.context import Context, Index
from fivespot.runtime import Resource

PODS = Resource("", "v1", "pods", "Pod")


def test_an_undeclared_read_is_an_error_and_not_an_absent_object():
    context = Context("prod", "web")
    for read in (
        lambda: context.schedule("ManualSchedule", "base"),
        lambda: context.get(PODS, "web"),
        lambda: context.reader.find(Index(PODS, "field", list), "prod", "spec"),
        lambda: context.latest("query"),
    ):
        with pytest.raises(ValueError, match="declare"):
            read()
