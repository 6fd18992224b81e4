"""Definitions of 0.1.0 whose successors are used differently; see :mod:`fivespot._deprecated`."""

from __future__ import annotations

from dataclasses import dataclass

from .errors import FivespotError
from .objects import Change


class NotSyncedError(FivespotError):
    """An error that programs could catch and that nothing raises."""


def not_own(change: Change) -> bool:
    """Whether a change was not written by this process."""
    return not change.own


@dataclass(frozen=True, slots=True)
class Note:
    """An ``EventNote`` that takes positional arguments, and is a warning by default."""

    reason: str
    message: str
    once: str
    warning: bool = True
