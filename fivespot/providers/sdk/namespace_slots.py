"""Limits the number of concurrent requests. Namespaces take turns, so that one cannot keep the others waiting."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterable


class NamespaceSlots:
    """A semaphore with one line of waiters for each namespace.

    A waiter is a future, which gets its result together with a slot. It may stand in several lines.
    """

    def __init__(self, count: int) -> None:
        self._free = count
        self._lines: dict[str, deque[asyncio.Future[None]]] = {}

    def line_up(self, turn: asyncio.Future[None], namespaces: Iterable[str]) -> None:
        """Have a waiter served at the first turn of any of these namespaces. Cancel the future to leave the lines."""
        if turn.done():
            return
        if self._free:
            self._free -= 1
            turn.set_result(None)
            return
        for namespace in sorted(set(namespaces)):
            self._lines.setdefault(namespace, deque()).append(turn)

    def leave(self, turn: asyncio.Future[None]) -> None:
        """Give up a waiter's place, or the slot that it has got."""
        if turn.cancel() or turn.cancelled():
            return
        while self._lines:
            namespace = next(iter(self._lines))
            line = self._lines.pop(namespace)
            while line and line[0].done():
                del line[0]
            if line:
                line.popleft().set_result(None)
                if line:
                    self._lines[namespace] = line
                return
        self._free += 1
