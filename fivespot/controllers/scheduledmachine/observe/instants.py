"""Instants as API objects hold them: text with whole seconds."""

from __future__ import annotations

from datetime import datetime, timedelta


def whole_second(instant: datetime) -> datetime:
    """Round up to a whole second: status holds no fractions, and a wait must not end early."""
    return (instant + timedelta(microseconds=999_999)).replace(microsecond=0)
