"""Returns freed memory of the C heap to the operating system.

glibc shrinks its heap only from the top, and after the first large block is freed it serves blocks of up to 32 MiB from
the heap too (mallopt(3), M_MMAP_THRESHOLD). Without trimming, a process keeps the memory of its largest burst for good.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Final

_SMALL: Final = 64 * 2**20
"""Resident bytes below which there is less to gain than importing ctypes costs."""


def trim_heap() -> None:
    """Release the free pages of a large process. Does nothing on a C library without malloc_trim(3)."""
    if resident_bytes() > _SMALL and (trim := _malloc_trim()) is not None:
        trim(0)


def resident_bytes() -> int:
    """Return the resident memory of this process; 0 on a system without /proc."""
    try:
        return int(Path("/proc/self/statm").read_bytes().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    except OSError:
        return 0


@cache
def _malloc_trim() -> Callable[[int], int] | None:
    try:
        import ctypes  # noqa: PLC0415 - some builds of Python lack it

        trim = ctypes.CDLL(None).malloc_trim
    except (ImportError, OSError, AttributeError):
        return None
    trim.argtypes = [ctypes.c_size_t]
    return trim
