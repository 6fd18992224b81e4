"""Event loops: the listener runs on each that the manager can be told to use."""

from __future__ import annotations

import pytest
import uvloop

from support.busy_machine import PatientLoop


def pytest_asyncio_loop_factories(item: pytest.Item):
    if item.path.stem in {"test_listener", "test_secure_metrics"}:
        return {"asyncio": PatientLoop, "uvloop": uvloop.new_event_loop}
    return None
