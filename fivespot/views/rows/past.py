"""The past of a machine as the page receives it, from ``status.history``. Pure."""

from __future__ import annotations

from datetime import datetime
from typing import Final

import msgspec

from fivespot.contract.history import read_history

NO_PAST: Final = msgspec.Raw(b"null")


def past(stored: object) -> msgspec.Raw:
    """Return ``{since, periods}`` as JSON, which takes a fraction of the memory of its values.

    Each period is ``[wanted, ready, unwanted, gone, late start, late hand-back]``, as ``past.js`` reads it.
    """
    history = read_history(stored)
    if history is None:
        return NO_PAST
    periods = [*history.past(), *filter(None, [history.current])]
    activations = sum(month.activations for month in history.totals(history.updated).values())
    # The totals reach further back than the periods that are kept.
    since = periods[0].wanted if 0 < len(periods) < activations else history.since
    rows = [
        [*map(_seconds, (each.wanted, each.ready, each.unwanted, each.gone)), +each.late_start, +each.late_handback]
        for each in periods
    ]
    return msgspec.Raw(msgspec.json.encode({"since": _seconds(since), "periods": rows}))


def _seconds(instant: datetime | None) -> int | None:
    return int(instant.timestamp()) if instant is not None else None
