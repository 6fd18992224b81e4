"""A container's CPU limit, imitated by signals, because a cgroup would need root."""

from __future__ import annotations

import os
import signal
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from ._process import cpu_seconds

_PERIOD = 0.1
"""Seconds for which the kubelet has a quota granted, by default."""
_SHORTEST_SLICE = 0.001


@contextmanager
def cpu_limit(pid: int, millicores: int) -> Iterator[None]:
    """Stop a child process for the rest of each period in which it has used its quota."""
    lifted = threading.Event()
    with ThreadPoolExecutor(1) as thread:
        enforcing = thread.submit(_enforce, pid, _PERIOD * millicores / 1000, lifted)
        try:
            yield
        finally:
            lifted.set()
            with suppress(OSError):  # the process has ended
                enforcing.result()


def _enforce(pid: int, quota: float, lifted: threading.Event) -> None:
    allowed = cpu_seconds(pid)
    while not lifted.is_set():
        period_ends = time.monotonic() + _PERIOD
        # What was used beyond the quota is owed, and what was left of it expires.
        allowed = min(allowed, cpu_seconds(pid)) + quota
        while (rest := period_ends - time.monotonic()) > 0:
            credit = allowed - cpu_seconds(pid)
            os.kill(pid, signal.SIGCONT if credit > 0 else signal.SIGSTOP)
            time.sleep(min(rest, max(credit, _SHORTEST_SLICE)) if credit > 0 else rest)
    os.kill(pid, signal.SIGCONT)
