"""Which sources and informers hold up the start and the readiness of a controller."""

from __future__ import annotations

import asyncio
from typing import Any
from unittest.mock import Mock

import pytest

from fivespot.runtime.clock import SystemClock
from fivespot.runtime.objects import GroupKind, Resource
from fivespot.runtime.reconcile.source_set import SourceSet

from .fakes import WIDGET, FakeInformer

pytestmark = pytest.mark.virtual_time


def source(**fields: Any) -> Mock:
    usual = {"gate": True, "delivered": True, "not_ready_reason": "", "kind_missing": False}
    return Mock(**usual | {"status": FakeInformer().status} | fields)


def set_of(*members: Mock, clock: Any = None) -> SourceSet:
    sources = SourceSet("test", clock or SystemClock())
    for each in members:
        sources.add(each)
    return sources


async def holds_up(sources: SourceSet) -> bool:
    start = asyncio.get_running_loop().time()
    await sources.wait(3)
    return asyncio.get_running_loop().time() - start > 2


@pytest.mark.parametrize(
    ("fields", "waits"),
    [
        ({}, True),
        ({"gate": False}, False),
        ({"gate": False, "status": None}, True),
        ({"gate": False, "status": FakeInformer(resource=Resource("", "v1", "pods", "Pod")).status}, True),
    ],
)
async def test_an_informer_is_awaited_unless_its_resource_is_optional(fields: dict[str, Any], waits: bool) -> None:
    sources = set_of(source(**fields))
    sources.wait_also_for([FakeInformer(synced=False), FakeInformer()])
    assert await holds_up(sources) is waits


@pytest.mark.parametrize("gate", [True, False])
async def test_one_gating_source_holds_up_the_controller_until_it_is_removed(gate: bool) -> None:
    missing = source(gate=gate, delivered=False, not_ready_reason="absent", kind_missing=True)
    sources = set_of(source(), missing)
    assert (await holds_up(sources), sources.kind_missing, bool(sources.not_ready_reason())) == (gate, gate, gate)
    asyncio.get_running_loop().call_later(1, sources.remove, missing)
    assert not await holds_up(sources)


def test_only_the_named_kinds_are_excused() -> None:
    assert set_of(source(not_ready_reason="why")).not_ready_reason([WIDGET]) == ""
    assert set_of(source(not_ready_reason="why")).not_ready_reason([GroupKind("", "Pod")]) == "why"
    assert set_of(source(not_ready_reason="why", status=None)).not_ready_reason([WIDGET]) == "why"


def test_a_source_is_stale_only_beyond_the_limit() -> None:
    informer = FakeInformer()
    informer.error_since = 40
    sources = set_of(source(), source(status=None), source(status=informer.status), clock=Mock(monotonic=lambda: 100))
    assert "60" in sources.stale_reason(59)
    assert sources.stale_reason(60) == sources.stale_reason(59, [WIDGET]) == ""
    sources.other_failure = lambda limit: "lifespan"
    assert sources.stale_reason(60) == "lifespan"


def test_sources_are_attached_only_while_the_set_is() -> None:
    before, during, after = source(), source(), source()
    sources = set_of(before)
    sources.attach()
    sources.add(during)
    sources.detach()
    sources.add(after)
    sources.close()
    calls = [[call[0] for call in each.method_calls] for each in (before, during, after)]
    assert calls == [["attach", "detach", "close"], ["attach", "detach", "close"], ["close"]]
