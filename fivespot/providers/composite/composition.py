"""The rule of a CompositeSchedule, in three-valued logic: unknown members count only where they could matter. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, NamedTuple

from fivespot.contract import Reference
from fivespot.providers.sdk.status import stored_instant

from .outlook import Outlook, StateSpan, shifted

__all__ = ["Clause", "CompositeEvaluation", "Composition"]


class Clause(NamedTuple):
    """The condition that at least ``needed`` of the members have the verdict ``active``.

    :param field: the list of the spec that it comes from.
    """

    field: str
    members: tuple[Reference, ...]
    needed: int
    active: bool

    def span(self, outlooks: Mapping[Reference, Outlook], at: datetime) -> StateSpan:
        """Return whether the condition holds at an instant."""
        return _at_least(self.needed, [outlooks[member](at) for member in self.members], self.active)


class CompositeEvaluation(NamedTuple):
    """A composition from one instant on.

    :param result: whether all clauses hold.
    :param outlook: the same with lead and lag time.
    :param closed: the closing that lag time counts from; None if there is none.
    """

    result: Outlook
    outlook: Outlook
    closed: datetime | None


class Composition(NamedTuple):
    """Clauses that must all hold, and the times by which the result is widened."""

    clauses: tuple[Clause, ...]
    lead: timedelta
    lag: timedelta

    def evaluate(
        self, outlooks: Mapping[Reference, Outlook], status: Mapping[str, Any], now: datetime
    ) -> CompositeEvaluation:
        """Combine the outlooks of the members.

        :param status: the stored status of the CompositeSchedule.
        """

        def result(at: datetime) -> StateSpan:
            return _at_least(len(self.clauses), [clause.span(outlooks, at) for clause in self.clauses], True)

        closed = self._closed(result, status.get("result"), now) if self.lag else None
        return CompositeEvaluation(result, shifted(result, self.lead, self.lag, now, closed), closed)

    def _closed(self, result: Outlook, stored: object, now: datetime) -> datetime | None:
        state = result(now).state
        if state:
            return None
        if not isinstance(stored, Mapping):
            # A new schedule has seen no closing, but calendars can tell the past.
            return _last_closing(result, now - self.lag, now)
        recorded = stored_instant(stored, "closingTime")
        # Whole windows may have passed while no manager ran.
        expected = recorded if stored.get("active") else stored_instant(stored, "openingTime")
        if expected is not None and (missed := _last_closing(result, max(expected, now - self.lag), now)):
            return missed
        if not stored.get("active"):
            return min(recorded, now) if recorded is not None else None
        # A closing that was expected while no manager ran counts from its own time.
        return min(recorded or now, now.replace(microsecond=0)) if state is False else None


def _last_closing(result: Outlook, cursor: datetime, now: datetime) -> datetime | None:
    closed = None
    while cursor < now:
        found, cursor = result(cursor)
        if found:
            closed = min(cursor, now)
    return closed


def _at_least(needed: int, spans: Sequence[StateSpan], wanted: bool) -> StateSpan:
    """Return whether enough spans have the wanted state. The answer holds while enough of those that decide it do."""
    for answer, state, enough in ((True, wanted, needed), (False, not wanted, len(spans) - needed + 1)):
        ends = sorted(span.until for span in spans if span.state is state)
        if len(ends) >= enough:
            return StateSpan(answer, ends[-enough])
    return StateSpan(None, min(span.until for span in spans))
