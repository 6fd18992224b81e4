"""The verdicts of a schedule over time, as far as they are known. Pure.

A state is True, False, or None for unknown. An outlook is asked for single instants, and says how long its answer
holds, so a search skips from one possible change to the next, however far apart they are.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from datetime import datetime, timedelta
from functools import partial
from typing import Final, NamedTuple, TypeAlias

from fivespot.providers.sdk import OverrideRecord, Verdict
from fivespot.verdicts.overrides import OverrideTimeline
from fivespot.verdicts.verdict import NEVER

_STEPS: Final = 32
"""Spans that a search for the next change looks at. Members may alternate forever without changing the result."""


class StateSpan(NamedTuple):
    """A state, which holds at least until an instant."""

    state: bool | None
    until: datetime = NEVER


class FinalSpan(StateSpan):
    """The state of a disabled schedule, which its overrides do not change."""

    __slots__ = ()


Outlook: TypeAlias = Callable[[datetime], StateSpan]

UNKNOWN: Final = StateSpan(None)


def constant(state: bool | None) -> Outlook:
    """Return the outlook of a state that does not change."""
    return lambda at: StateSpan(state)


def announced(active: bool, change: datetime) -> Outlook:
    """Return the outlook that a status gives: the next change is known, and nothing after it."""

    def outlook(at: datetime) -> StateSpan:
        if at < change:
            return StateSpan(active, change)
        return StateSpan(not active, at + timedelta.resolution) if at == change else UNKNOWN

    return outlook


def shifted(result: Outlook, lead: timedelta, lag: timedelta, now: datetime, closed: datetime | None) -> Outlook:
    """Make every active period begin earlier by ``lead`` and end later by ``lag``.

    :param closed: when ``result`` last became inactive. From ``now`` on it replaces what calendars tell of the past.
    """

    def outlook(at: datetime) -> StateSpan:
        if closed is not None and min(closed, now) <= at < closed + lag:
            return StateSpan(True, closed + lag)
        if at >= now:
            return widened(max(now, at - lag), at)
        state, until = widened(at - lag, at)
        return StateSpan(state, min(until, closed if closed is not None and at < closed else now))

    def widened(cursor: datetime, at: datetime) -> StateSpan:
        unknown = None
        while cursor <= at + lead and cursor < NEVER:
            found, cursor = result(cursor)
            if found:
                return StateSpan(True, min(cursor + lag, NEVER))
            if found is None:
                unknown = cursor
        until = cursor - lead if cursor < NEVER else NEVER
        return StateSpan(False, until) if unknown is None else StateSpan(None, min(until, unknown + lag))

    return outlook if lead or lag else result


def overridden(base: Outlook, records: Collection[OverrideRecord], now: datetime) -> Outlook:
    """Lay the overrides that a status records over the schedule's own outlook."""
    timeline = OverrideTimeline(records, partial(verdict_at, base), now)

    def outlook(at: datetime) -> StateSpan:
        override = timeline.deciding(at)
        span = StateSpan(override.active) if override is not None else base(at)
        return StateSpan(span.state, min(span.until, timeline.next_edge(at) or span.until))

    return outlook if records else base


def verdict_at(outlook: Outlook, at: datetime) -> Verdict | None:
    """Return the state at an instant with its next change; None if the state is unknown.

    Where the next change is not found, ``again`` is the instant up to which there is none.
    """
    state, until = outlook(at)
    if state is None:
        return None
    for _ in range(_STEPS):
        if until >= NEVER or (following := outlook(until)).state is None:
            break
        if following.state is not state:
            return Verdict(state, until, foreseen=False)
        until = following.until
    return Verdict(state, again=until if until < NEVER else None, foreseen=False)
