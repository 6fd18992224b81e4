"""Event loops: the listener runs on each that the manager can be told to use."""

from __future__ import annotations

import asyncio

import pytest
import uvloop


def pytest_asyncio_loop_factories(item: pytest.Item):
    if item.path.stem in {"test_listener", "test_secure_metrics"}:
        return {"asyncio": asyncio.new_event_loop, "uvloop": uvloop.new_event_loop}
    return None
