"""Work out how a composite is affected when a member, one of the schedules it combines, runs out of calendar. Pure.

An exchange's data ends on some date. After it the member gives no verdict (active or inactive), so the composite may be
stuck in its last state. An outlook is a function from an instant to a schedule's state.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from fivespot.contract import CalendarEnd, Reference
from fivespot.providers.sdk import Context, Resolved
from fivespot.verdicts.verdict import NEVER

from .composition import Composition
from .outlook import UNKNOWN, Outlook, StateSpan

_ONE_SECOND: Final = timedelta(seconds=1)
_STEPS: Final = 8
"""Spans after the end in which the other members may still change the result."""


def calendar_end(
    rule: Composition, outlooks: Mapping[Reference, Outlook], at: datetime, context: Context
) -> CalendarEnd | None:
    """Return the earliest calendar end among the members; None if no member reports one.

    Its ``active`` is the state that the composite stays in afterwards, or None if that is unknown or may still change.
    """
    ends = {
        member: found.calendar_end
        for member in outlooks
        if isinstance(found := context.schedule(member.kind, member.name), Resolved) and found.calendar_end
    }
    if not ends:
        return None
    member, end = min(ends.items(), key=lambda item: item[1].time)
    ending = {each: _truncated_outlook(outlooks[each], ends[each]) for each in ends}
    evaluation = rule.evaluate({**outlooks, **ending}, context.status, at)
    cursor = max(at, end.time - _ONE_SECOND)
    last = evaluation.outlook(cursor).state
    # Lead time does not begin for an opening that is not known.
    states = {evaluation.result(cursor).state if last is None else last}
    for _ in range(_STEPS):
        state, cursor = evaluation.outlook(cursor)
        if state is not None:
            states.add(state)
        if cursor >= NEVER:
            break
    return replace(end.of(str(member)), active=states.pop() if len(states) == 1 else None)


def _truncated_outlook(outlook: Outlook, end: CalendarEnd) -> Outlook:
    """Cut a member's outlook off at the end of its calendar, after which its state is unknown."""
    last = end.time - _ONE_SECOND

    def ending(at: datetime) -> StateSpan:
        if at >= last:
            return StateSpan(end.active, end.time) if at < end.time else UNKNOWN
        state, until = outlook(at)
        return StateSpan(state, min(until, last))

    return ending
