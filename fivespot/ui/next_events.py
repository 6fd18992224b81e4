"""Lists what comes next in the panel of a machine. Pure.

An explanation knows only the next change that a schedule announces. The row's forecast knows its windows, so the
lendings are taken from there.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Final

from fivespot.ui.rows import MachineRow
from fivespot.ui.rows.coming import FindRow, due_back, lendings_of, next_start
from fivespot.views.explanation.brief import Brief
from fivespot.views.facts import Claim, Fact
from fivespot.views.server import Word

_PROMISES: Final = (
    Claim.OPENS_AND_LENDS,
    Claim.OPENS_DURING_DRAIN,
    Claim.OPENS_LATE,
    Claim.OPENS_AND_RETRIES,
    Claim.OPENS_IF_IT_IS_FREE,
)
_TELLS_OF_START: Final = (*_PROMISES, Claim.OPENS_IF_IT_ANSWERS, Claim.LENT_AGAIN, Claim.BACK_UNTIL)


def next_events(brief: Brief, row: MachineRow, find: FindRow, now: datetime) -> list[Fact]:
    """Return the events of an explanation, with the next lending by each ScheduledMachine for the server."""
    events = [*_own_events(brief, row, find, now), *_lendings_by_siblings(row, find, now)]
    return sorted(events, key=lambda each: each.at or now)


def _lendings_by_siblings(row: MachineRow, find: FindRow, now: datetime) -> Iterator[Fact]:
    for sibling in map(find, row.siblings):
        if isinstance(sibling, MachineRow) and (start := next_start(sibling, find, int(now.timestamp()))):
            words = f"the next lending by ScheduledMachine {sibling.name}, which names the same server, is due"
            yield Fact(Claim.REMARK, datetime.fromtimestamp(start, UTC), words)


def _own_events(brief: Brief, row: MachineRow, find: FindRow, now: datetime) -> list[Fact]:
    """Return the events of an explanation, with the next lending of the machine's row and no other."""
    if lendings_of(row, find) is None:
        return list(brief.next)
    seconds = next_start(row, find, int(now.timestamp()))
    start = None if seconds is None else datetime.fromtimestamp(seconds, UTC)
    events = [each for each in brief.next if each.claim not in _PROMISES or each.at == start]
    if row.wanted and row.word == Word.RETURNING:
        events.append(Fact(Claim.REMARK, words="it is lent again for the present window as soon as it is back"))
    is_told = any(each.at == start and each.claim in _TELLS_OF_START for each in (*brief.headline_facts.place, *events))
    if start is not None and not is_told:
        # A short reclaim can end before the drain does, and a new Machine waits for the old one to go.
        back = due_back(row, find, int(now.timestamp()))
        waits = back is not None and back.at > start.timestamp()
        words = "the next lending is due, and begins once the server is back" if waits else "the next lending begins"
        events.append(Fact(Claim.REMARK, start, words))
    return events
