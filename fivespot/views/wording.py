"""The word for a schedule's verdict, in all that people read."""

from __future__ import annotations

from typing import Final

from fivespot.api.names import ProviderReason

_FROZEN: Final = "frozen"


def verdict_word(active: bool | None, reason: str, inactive: str = "inactive") -> str:
    """Name a verdict. "Inactive" would say of a freeze in force that it is not."""
    return "active" if active else _FROZEN if reason == ProviderReason.FROZEN else inactive


def stable_word(word: str, inactive: str = "inactive") -> str:
    """Return the word for ``-o json``, where scripts compare it."""
    return inactive if word == _FROZEN else word
