"""The ``process_*`` metrics that Prometheus' client libraries export, read from /proc."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from .exposition import FamilySamples

__all__ = ["process_samples"]


def process_samples() -> list[FamilySamples]:
    """Return memory, CPU time and file descriptors of this process; nothing where /proc cannot be read."""
    with contextlib.suppress(OSError):
        return [
            FamilySamples(f"process_{name}", text, "counter" if name.endswith("_total") else "gauge", [("", {}, value)])
            for name, text, value in _read()
        ]
    return []


def _read() -> Iterator[tuple[str, str, float]]:
    # Numbered as in proc(5). The second field is the command in parentheses, which may hold any character.
    fields = dict(enumerate(Path("/proc/self/stat").read_bytes().rpartition(b")")[2].split(), start=3))
    user, system, started, virtual, pages = (int(fields[number]) for number in (14, 15, 22, 23, 24))
    ticks = os.sysconf("SC_CLK_TCK")
    yield "virtual_memory_bytes", "Virtual memory size in bytes.", virtual
    yield "resident_memory_bytes", "Resident memory size in bytes.", pages * os.sysconf("SC_PAGE_SIZE")
    if (boot := _boot_time()) is not None:
        yield "start_time_seconds", "Start time of the process since unix epoch in seconds.", boot + started / ticks
    yield "cpu_seconds_total", "Total user and system CPU time spent in seconds.", (user + system) / ticks
    yield "open_fds", "Number of open file descriptors.", len(list(Path("/proc/self/fd").iterdir()))
    yield "max_fds", "Maximum number of open file descriptors.", os.sysconf("SC_OPEN_MAX")


@cache
def _boot_time() -> int | None:
    """Read it once: it moves when the clock is set, and a start time that moves looks like a restart."""
    lines = Path("/proc/stat").read_bytes().splitlines()
    return next((int(line.split()[1]) for line in lines if line.startswith(b"btime ")), None)
