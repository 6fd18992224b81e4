"""Report a schedule as not Ready while its async ``decide`` has timed out and ignores cancellation."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from fivespot.runtime import FivespotError

from .decider import DecisionFailure

_RETRY_SECONDS: Final = 5.0


class Withdrawal:
    """A context manager around a call of ``decide``, which yields a callback for reporting the timeout.

    The reconciliation is stuck in that call, so the callback starts a separate task to write the status.

    :param tasks: the task group of the controller's term of leadership.
    :param report: writes a failure into the schedule's status; False if that has to be repeated.
    """

    def __init__(self, tasks: asyncio.TaskGroup, report: Callable[[DecisionFailure], Awaitable[bool]]) -> None:
        self._tasks, self._report = tasks, report
        self._context = contextvars.copy_context()
        self._task: asyncio.Task[None] | None = None
        self._writing = asyncio.Lock()

    async def __aenter__(self) -> Callable[[DecisionFailure], None]:
        return self._begin

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if self._task is None:
            return
        try:
            if kind is None:
                # A write that is cut off may still take effect, and would then hide the decision's result.
                await self._writing.acquire()
        finally:
            self._task.cancel()

    def _begin(self, failure: DecisionFailure) -> None:
        self._task = self._tasks.create_task(self._write(failure), context=self._context)

    async def _write(self, failure: DecisionFailure) -> None:
        while True:
            async with self._writing:
                with suppress(FivespotError):
                    if await self._report(failure):
                        return
            await asyncio.sleep(_RETRY_SECONDS)
