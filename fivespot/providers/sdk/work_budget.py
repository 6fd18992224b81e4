"""Bound the synchronous work in one turn of the event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

__all__ = ["TURN_BYTES", "WorkBudget"]

TURN_BYTES: Final = 65_536
"""Bytes of objects that are evaluated in one turn of the loop: some tens of ordinary schedules, or one of the largest
that the definitions admit, whose evaluation takes a few hundredths of a second."""
_TURN_SECONDS: Final = 0.02
"""The time after which a turn is over, whatever was spent: a small spec can be expensive too."""
_STALL_SECONDS: Final = 0.2
_REST_SECONDS: Final = 0.05
"""The pause after a turn that stalled the loop. A request takes several turns, and must not meet a stall in each."""


class WorkBudget:
    """A budget of bytes and time that is refilled in every turn of the event loop.

    Spend an object's size before evaluating it. That spreads a tenant's objects over turns, between which other tasks
    run, including the renewal of the leader election Lease.

    :param monotonic: the loop's clock, in seconds.
    """

    def __init__(self, monotonic: Callable[[], float], limit: int = TURN_BYTES) -> None:
        self._monotonic = monotonic
        self._limit = limit
        self._spent = 0
        self._began = 0.0
        self._resting = False

    async def spend(self, size: int) -> None:
        """Return at once while the turn's budget lasts, else in a later turn. Anything may be spent in a fresh turn."""
        while self._exceeded(size):  # noqa: ASYNC110 - each turn is what is waited for
            await asyncio.sleep(_REST_SECONDS if self._resting else 0)
        if not self._spent:
            self._began = self._monotonic()
            asyncio.get_running_loop().call_soon(self._end_turn)
        self._spent += max(size, 1)

    async def give_way(self) -> None:
        """Let waiting tasks go first if the work just done used up the turn."""
        if self._exceeded(0):
            await asyncio.sleep(0)

    def exhaust(self) -> None:
        """Leave no room in this turn, after work that its size did not predict."""
        if self._spent:
            self._spent = self._limit

    def _exceeded(self, size: int) -> bool:
        if not self._spent:
            return False
        return self._spent + size > self._limit or self._monotonic() - self._began > _TURN_SECONDS

    def _end_turn(self) -> None:
        self._resting = self._monotonic() - self._began > _STALL_SECONDS
        if self._resting:
            asyncio.get_running_loop().call_later(_REST_SECONDS, self._refill)
        else:
            self._refill()

    def _refill(self) -> None:
        self._spent, self._resting = 0, False
