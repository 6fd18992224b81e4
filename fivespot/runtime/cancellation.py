"""Work that is cancelled when something else happens first, and errors that only look like a cancellation."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any, Final, TypeVar

__all__ = ["CALLBACK_ERRORS", "run_unless"]

T = TypeVar("T")

CALLBACK_ERRORS: Final = (Exception, asyncio.CancelledError)
"""Errors to contain around a synchronous call of user code; never around an ``await``.

A function that reads the result of a cancelled task raises CancelledError. If that passed, the calling task would end
as if it had been stopped, without an error."""


async def run_unless(stop: Coroutine[Any, Any, object], work: Coroutine[Any, Any, T]) -> T | None:
    """Return the result of ``work`` or raise its error; cancel it and return None if ``stop`` ends first."""
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(_outcome(work))
        stopped = tasks.create_task(stop)
        await asyncio.wait({running, stopped}, return_when=asyncio.FIRST_COMPLETED)
        running.cancel()
        stopped.cancel()
    if running.cancelled():
        return None
    result, error = running.result()
    if error is not None:
        raise error
    return result


async def _outcome(work: Coroutine[Any, Any, T]) -> tuple[T | None, Exception | None]:
    # A task group would wrap the error in a group.
    try:
        return await work, None
    except Exception as error:
        return None, error
