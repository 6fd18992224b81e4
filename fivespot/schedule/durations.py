"""Durations in the notation of Go's ``time.ParseDuration``, which Kubernetes' tools read and write."""

from __future__ import annotations

import re
from typing import Final

SECOND: Final = 10**9
"""Nanoseconds in a second."""

_UNITS: Final = {
    "ns": 1,
    **dict.fromkeys(("us", "\N{MICRO SIGN}s", "\N{GREEK SMALL LETTER MU}s"), 10**3),
    "ms": 10**6,
    "s": SECOND,
    "m": 60 * SECOND,
    "h": 3600 * SECOND,
    "d": 86_400 * SECOND,
}
_PART: Final = re.compile(rf"(?=\.?[0-9])0*+([0-9]*+)(?:\.([0-9]*+))?({'|'.join(_UNITS)})")
_DIGITS: Final = 20
"""Digits of a number that are read. One with more is beyond every limit."""


def nanoseconds(text: str, *, days: bool = False) -> int | None:
    """Return the length of a duration such as ``90m``, ``1h30m0s`` or ``1.5h``; None if it is none, or negative.

    :param days: also accept the unit ``d`` of 24 hours, which Go does not have.
    """
    text = text.removeprefix("+")
    if text == "0":
        return 0
    total = at = 0
    while (part := _PART.match(text, at)) and (days or part[3] != "d"):
        unit, fraction = _UNITS[part[3]], (part[2] or "0")[:_DIGITS]
        total += int(part[1][:_DIGITS] or 0) * unit + int(fraction) * unit // 10 ** len(fraction)
        at = part.end()
    return total if 0 < at == len(text) else None


def whole_seconds(text: str, *, days: bool = False) -> int | None:
    """As :func:`nanoseconds`, in seconds. It rounds up, because zero often has a meaning of its own."""
    found = nanoseconds(text, days=days)
    return None if found is None else -(-found // SECOND)


def seconds(text: str) -> float:
    """Read the value of a setting in seconds: a number, or a duration. Raises ValueError."""
    found = nanoseconds(text)
    return float(text) if found is None else found / SECOND
