"""Encodes ``status.history`` as the JSON from which the web UI draws a machine's past lendings. Pure."""

from __future__ import annotations

from datetime import datetime
from typing import Final

import msgspec

from fivespot.history.detail import read_detail
from fivespot.history.outcomes import Lent
from fivespot.history.record import History, Period, read_history
from fivespot.history.windows import read_windows

NO_PAST: Final = msgspec.Raw(b"null")


def past(stored: object) -> msgspec.Raw:
    """Return ``{since, periods, unmanaged}`` as encoded JSON, which takes far less memory than Python objects.

    A period is one lending, as a list that ``past.js`` reads. Four Unix times say when the machine was requested,
    became ready, was no longer requested, and was removed. Two items of 0 or 1 say whether its start and its removal
    were late. An optional seventh item holds one-letter flags, such as ``m`` for a missed start.

    ``unmanaged`` lists the outages of the controller manager as ``[start, end]``. It is absent if there were none.
    """
    history = read_history(stored)
    if history is None:
        return NO_PAST
    periods = history.all_periods()
    activations = sum(history.counted(line[:7]).activations for line in history.months.splitlines())
    # The totals reach further back than the periods that the history retains.
    since = periods[0].wanted if 0 < len(periods) < activations else history.since
    outcomes = {lent.key: lent for lent in _period_outcomes(history, periods)}
    rows = [_encode_period(period, outcomes.get((period.wanted, period.ready))) for period in periods]
    document: dict[str, object] = {"since": _seconds(since), "periods": rows}
    windows = read_windows(history.windows)
    if outages := [span for span in (windows.kept() if windows else ()) if span.unmanaged and span.end > since]:
        document["unmanaged"] = [[_seconds(span.start), _seconds(span.end)] for span in outages]
    return msgspec.Raw(msgspec.json.encode(document))


def _period_outcomes(history: History, periods: list[Period]) -> list[Lent]:
    """Return the outcomes of the periods that may have a fault: those in ``history.detail``, and the current one."""
    detail = read_detail(history.detail)
    was_late = any(period.late_handback for period in periods)
    outcomes = detail.kept() if detail is not None and (detail.period_marks or was_late) else []
    if history.current is not None:
        outcomes.append(history.current.judged(history.updated))
    return outcomes


def _encode_period(period: Period, outcome: Lent | None) -> list[object]:
    unwanted = period.unwanted
    if period.late_handback and unwanted and outcome and outcome.back:
        # After an outage, the manager begins the hand-back when it is already late.
        unwanted = min(unwanted, outcome.back)
    instants = (period.wanted, period.ready, unwanted, period.gone)
    row: list[object] = [*map(_seconds, instants), int(period.late_start), int(period.late_handback)]
    if outcome is not None and (flags := outcome.marks()):
        row.append("".join(flag.letter for flag in flags))
    return row


def _seconds(instant: datetime | None) -> int | None:
    return int(instant.timestamp()) if instant is not None else None
