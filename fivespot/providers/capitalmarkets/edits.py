"""Record the trading hours that an edit of the spec leaves out, because a mistyped date lends servers then. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date
from itertools import islice
from typing import Final

from fivespot.providers.sdk import Context, EventNote
from fivespot.schedule.intervals import Interval
from fivespot.schedule.market.exchange import format_hours

HOURS_REMOVED: Final = "HoursRemoved"

_SHOWN: Final = 24
"""Dates that fit into the message of an event."""


def is_edited(context: Context) -> bool:
    """Whether the status is that of an earlier spec."""
    observed = context.status.get("observedGeneration")
    return isinstance(observed, int) and 0 < observed < context.generation


def removal_notes(removed: Iterable[tuple[date, list[Interval]]], calendar: str) -> tuple[EventNote, ...]:
    """Return the event for the hours that a spec takes from a calendar, if there are any."""
    dates = [f"{day} {format_hours(tuple(hours))}" for day, hours in islice(removed, _SHOWN + 1)]
    if not dates:
        return ()
    more = " and later dates" if len(dates) > _SHOWN else ""
    message = f"after an edit, the spec takes these hours from {calendar}: {'; '.join(dates[:_SHOWN])}{more}"
    return (EventNote(reason=HOURS_REMOVED, message=message, warning=False, once=message),)
