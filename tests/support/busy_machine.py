"""What keeps tests in real time from failing on a machine that other programs keep busy."""

from __future__ import annotations

import asyncio
import os
from contextlib import suppress

HANG_SECONDS = 300.0
"""The limit of a wait for another process or thread: only a hang reaches it, however busy the machine is."""


def overload() -> float:
    """Return how many times longer things take than on an idle machine, by its load."""
    return max(1.0, os.getloadavg()[0] / (os.cpu_count() or 1))


class PatientLoop(asyncio.SelectorEventLoop):
    """An event loop in real time, whose clock stands still while its thread waits for a processor.

    A client and a server on it meet their time-outs in the same order as on an idle machine.
    """

    def __init__(self) -> None:
        self._statistics: int | None = None
        self._waited = self._now = 0.0
        # Without the scheduler's statistics, which only Linux has, it is an ordinary loop.
        with suppress(OSError):
            self._statistics = os.open("/proc/thread-self/schedstat", os.O_RDONLY)
        super().__init__()

    def time(self) -> float:
        now = super().time()
        if self._statistics is not None:
            self._waited = int(os.pread(self._statistics, 100, 0).split()[1]) / 1e9
        # A wait between the two readings would set it back.
        self._now = max(self._now, now - self._waited)
        return self._now

    def close(self) -> None:
        super().close()
        if self._statistics is not None:
            os.close(self._statistics)
            self._statistics = None
