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
_LONGEST_PATIENCE: Final = 300.0


class Withdrawal:
    """A context manager around a call of ``decide``, which yields a callback for reporting the timeout.

    The reconciliation is stuck in that call, so the callback starts a separate task to write the status.

    :param tasks: the task group of the controller's term of leadership.
    :param report: writes a failure into the schedule's status; False if that has to be repeated.
    :param usual_delay: the :attr:`delay` after which earlier decisions still gave verdicts. This one gets twice that.
    :ivar delay: the seconds for which the decision went on after the callback.
    """

    def __init__(
        self, tasks: asyncio.TaskGroup, report: Callable[[DecisionFailure], Awaitable[bool]], usual_delay: float
    ) -> None:
        self.delay = 0.0
        self._tasks, self._report = tasks, report
        self._patience = min(2 * usual_delay, _LONGEST_PATIENCE)
        self._began = 0.0
        self._context = contextvars.copy_context()
        self._task: asyncio.Task[None] | None = None
        self._writing = asyncio.Lock()

    async def __aenter__(self) -> Callable[[DecisionFailure], None]:
        return self._begin

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if self._task is None:
            return
        self.delay = asyncio.get_running_loop().time() - self._began
        try:
            if kind is None:
                # A write that is cut off may still take effect, and would then hide the decision's result.
                await self._writing.acquire()
        finally:
            self._task.cancel()

    def _begin(self, failure: DecisionFailure) -> None:
        self._began = asyncio.get_running_loop().time()
        self._task = self._tasks.create_task(self._write(failure), context=self._context)

    async def _write(self, failure: DecisionFailure) -> None:
        await asyncio.sleep(self._patience)
        while True:
            async with self._writing:
                with suppress(FivespotError):
                    if await self._report(failure):
                        return
            await asyncio.sleep(_RETRY_SECONDS)
