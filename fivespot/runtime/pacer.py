"""Leaves time for the Lease and the probes between slow runs."""

from __future__ import annotations

import asyncio
import sys
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextvars import ContextVar
from typing import Any, TypeVar

from fivespot.runtime.turn_budget import STALL_SECONDS, TurnBudget

T = TypeVar("T")


class Pacer:
    """Holds runs back in a turn that has stalled the loop, and lets them go on in the order of their arrival.

    All runs of a manager share one. Otherwise slow runs would add up in one turn, until the Lease or a probe fails.
    """

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._budget = TurnBudget(monotonic, sys.maxsize, STALL_SECONDS)
        self._order = asyncio.Lock()
        self._held = 0

    @types.coroutine
    def run(self, work: Coroutine[Any, Any, None]) -> Generator[Any, None, None]:
        """Await a coroutine, and hold it back where it begins and wherever it resumes.

        Runs that began together also wake together, so holding back their beginnings is not enough. A cancellation
        that arrives during the hold is delivered as asyncio delivers one to a task that is about to resume.
        """
        _current_pacer.set(self)
        suspension: tuple[Any, ...] = ()
        try:
            while True:
                try:
                    yield from suspension
                    if _current_pacer.get() is not None and not self._take_room():
                        yield from self._wait_for_room().__await__()
                except BaseException as caught:
                    error: BaseException | None = caught
                else:
                    error = None
                # Outside the handler, so that the error does not become the context of later ones.
                suspension = (work.send(None) if error is None else work.throw(error),)
        except StopIteration:
            return
        finally:
            error = None  # its traceback refers to this frame

    def _take_room(self) -> bool:
        if self._held or not self._budget.allows(1):
            return False
        self._budget.charge()
        return True

    async def _wait_for_room(self) -> None:
        self._held += 1
        try:
            async with self._order:
                await self._budget.spend(1)
        finally:
            self._held -= 1


_current_pacer: ContextVar[Pacer | None] = ContextVar("current_pacer", default=None)


async def without_holds(request: Awaitable[T]) -> T:
    """Await a request, and hold its run back only afterwards. A hold at each of its steps would use up its time."""
    pacer = _current_pacer.get()
    if pacer is None:
        return await request
    _current_pacer.set(None)
    try:
        response = await request
        # While holds are still off: otherwise the run would be held behind itself.
        if not pacer._take_room():
            await pacer._wait_for_room()
    finally:
        _current_pacer.set(pacer)
    return response
