"""Limit the work of searches in one piece, for callers that share an event loop with others.

An exact answer can take a walk over decades of recurring dates. Within :func:`work_slice` a search stops when the slice
is used up, and continues from there when the same timeline is asked again. Elsewhere it runs to its end.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

__all__ = ["SLICE", "SliceOver", "is_slice_over", "work_slice"]

SLICE: Final = 5_000
"""Units of :attr:`~.search.Search.work` in one slice: one or two hundredths of a second."""

_left: Final[ContextVar[int | None]] = ContextVar("work_slice", default=None)


class SliceOver(Exception):
    """A search was interrupted, and keeps what it has found so far."""


@contextmanager
def work_slice() -> Iterator[None]:
    """Have the searches inside raise :class:`SliceOver` once they have done a slice of work together."""
    token = _left.set(SLICE)
    try:
        yield
    finally:
        _left.reset(token)


def is_slice_over(work: int) -> bool:
    """Take work off the current slice, if there is one, and return whether that is used up."""
    left = _left.get()
    if left is None:
        return False
    _left.set(left - work)
    return left <= work
