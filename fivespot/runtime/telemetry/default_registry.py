"""The metrics that a program defines in the default registry of prometheus_client."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import prometheus_client
import structlog
from prometheus_client.core import Metric

from fivespot.runtime.clock import DedicatedThreads

from .logs import traceback_text

_BUILT_IN: Final = ("python_gc_", "python_info")
"""What prometheus_client registers by itself, besides the metrics of the process."""
_WAIT_SECONDS: Final = 5.0
"""Half of the time that Prometheus gives a scrape by default."""
_KEPT_SECONDS: Final = 300.0
"""How long earlier samples stand in for late ones. Prometheus itself looks back as far."""
_PAUSE_SECONDS: Final = 1.0
_WRONG_THREAD: Final = ("no running event loop", "no current event loop", "in that same thread")
"""How asyncio and sqlite3 refuse a call from another thread. Neither has an error class for that."""

_log = structlog.get_logger(__name__)


class DefaultRegistry:
    """Reads the default registry. Any library may have put a collector there, so none may spoil a scrape."""

    def __init__(self) -> None:
        self._collection: asyncio.Future[list[Metric] | None] | None = None
        self._latest: list[Metric] = []
        self._latest_until = 0.0

    def add_to(self, own: list[Metric]) -> list[Metric]:
        """Return the manager's metrics with those of the default registry, whose collectors run in this thread."""
        return _merged(own, self._collect())

    async def add_from_thread(self, own: list[Metric]) -> list[Metric]:
        """As :meth:`add_to`, but the collectors may block."""
        return _merged(own, await self._collect_in_thread())

    def _collect(self) -> list[Metric]:
        try:
            return list(prometheus_client.REGISTRY.collect())
        except Exception as error:
            _report(error)
            return []

    async def _collect_in_thread(self) -> list[Metric]:
        """Call the collectors in a thread, as prometheus_client's own server does.

        Scrapes share a collection that is under way, so a collector that hangs costs one thread.
        """
        loop = asyncio.get_running_loop()
        if self._collection is None or self._collection.done():
            self._collection = loop.run_in_executor(DedicatedThreads(), _collect_off_the_loop, loop)
            self._collection.add_done_callback(self._keep)
        collection = self._collection
        await asyncio.wait([collection], timeout=_WAIT_SECONDS)
        if not collection.done():
            _log.warning("a collector of the default registry is too slow for the scrape", seconds=_WAIT_SECONDS)
            return self._latest if loop.time() < self._latest_until else []
        defined = collection.result()
        return self._collect() if defined is None else defined

    def _keep(self, collection: asyncio.Future[list[Metric] | None]) -> None:
        self._latest = collection.result() or []
        self._latest_until = collection.get_loop().time() + _KEPT_SECONDS


def _merged(own: list[Metric], defined: list[Metric]) -> list[Metric]:
    """Add the metrics of the default registry to the manager's own, unless their names are taken."""
    taken = {metric.name for metric in own}
    return own + [each for each in defined if each.name not in taken and not each.name.startswith(_BUILT_IN)]


def _collect_off_the_loop(loop: asyncio.AbstractEventLoop) -> list[Metric] | None:
    """Return None if a collector works only in the thread of the event loop."""
    try:
        try:
            return list(prometheus_client.REGISTRY.collect())
        except RuntimeError as error:
            if "during iteration" not in str(error):
                raise
        # The event loop has changed a container over which a collector was iterating.
        with _paused(loop):
            return list(prometheus_client.REGISTRY.collect())
    except Exception as error:
        if any(text in str(error) for text in _WRONG_THREAD):
            return None
        _report(error)
        return []


@contextmanager
def _paused(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Keep the loop of another thread still, but only briefly, because a collector may be waiting for it."""
    began, ended = threading.Event(), threading.Event()

    def pause() -> None:
        began.set()
        ended.wait(_PAUSE_SECONDS)

    loop.call_soon_threadsafe(pause)
    began.wait(_WAIT_SECONDS)
    try:
        yield
    finally:
        ended.set()


def _report(error: Exception) -> None:
    _log.error("a collector of the default registry failed", exception=traceback_text(error))
