"""Writes durations for messages and views."""

from __future__ import annotations

from datetime import timedelta


def length(span: timedelta) -> str:
    """Write a duration: ``24 h``, ``10 h 30 min``, ``45 min``, ``1 h 0 min 10 s``."""
    return length_of_seconds(round(span.total_seconds()))


def length_of_seconds(seconds: int) -> str:
    """Do as :func:`length` for a number from an object, which may be too large for a ``timedelta``."""
    hours, minutes, rest = seconds // 3600, seconds // 60 % 60, seconds % 60
    parts = [f"{hours} h"] if hours else []
    if minutes or (hours and rest):
        parts.append(f"{minutes} min")
    if rest:
        parts.append(f"{rest} s")
    return " ".join(parts) or "0 h"
