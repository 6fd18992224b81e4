"""Limit the workers of a controller that one namespace occupies."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable

from fivespot.runtime import DONE, Key, Result

__all__ = ["WorkerQuota"]


class WorkerQuota:
    """Sets keys aside while their namespace is at its limit. Unlike a semaphore, that frees the worker.

    :param enqueue: returns a key to the work queue.
    """

    def __init__(self, limit: int, enqueue: Callable[[Key], None]) -> None:
        self._limit = limit
        self._enqueue = enqueue
        self._running: Counter[str] = Counter()
        self._waiting: dict[str, dict[Key, None]] = {}

    async def run(self, key: Key, reconcile: Callable[[Key], Awaitable[Result]]) -> Result:
        """Reconcile a key now, or have it enqueued when a run of its namespace ends."""
        namespace = key.namespace
        waiting = self._waiting.setdefault(namespace, {})
        if self._running[namespace] >= self._limit:
            waiting[key] = None
            return DONE
        waiting.pop(key, None)
        self._running[namespace] += 1
        try:
            return await reconcile(key)
        finally:
            self._running -= Counter([namespace])
            if waiting:
                oldest = next(iter(waiting))
                del waiting[oldest]
                self._enqueue(oldest)
            if not waiting and namespace not in self._running:
                del self._waiting[namespace]
