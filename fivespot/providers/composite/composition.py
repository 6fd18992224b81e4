"""The rule of a CompositeSchedule, in three-valued logic: unknown members count only where they could matter. Pure.

The members are the schedules that it combines. A closing is the instant at which their combined result turns inactive.
Lead time starts each active period earlier, and lag time ends it later. An outlook is a function that returns a
schedule's state at an instant, and the time until which that state holds.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

from fivespot.contract import Reference
from fivespot.providers.sdk.status import stored_instant

from .outlook import UNKNOWN, Outlook, StateSpan, shifted

_ANNOUNCEMENT_DELAY: Final = timedelta(minutes=5)
"""The time for which the end of a lag after an unforeseen closing is not announced: the members may come back, and a
machine with a deadline that has begun its drain cannot."""
_MIN_NOTICE: Final = timedelta(minutes=3)
"""The part of a lag that is announced in any case: a machine's default clean-up reserve plus its shortest drain."""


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
        return at_least(self.needed, [outlooks[member](at) for member in self.members], self.active)


class Exclusions(NamedTuple):
    """The limits that the markets and change freezes below a composite set; None where there is no such limit.

    :param in_force: active while every market under ``not`` has a calendar in force. The result needs that.
    :param margins: active while lead and lag time may widen the result.
    :param no_opening: active except in the margin before a market under ``not`` opens. The result needs that too.
    """

    in_force: Outlook | None = None
    margins: Outlook | None = None
    no_opening: Outlook | None = None


NO_EXCLUSIONS: Final = Exclusions()


class CompositeEvaluation(NamedTuple):
    """The combined state of the members, now and in the future.

    :param result: whether all clauses hold.
    :param outlook: the same with lead and lag time.
    :param closed: the closing that lag time counts from; None if there is none.
    :param withheld: the instant up to which the end of that lag is unknown to ``outlook``; None if it is known.
    """

    result: Outlook
    outlook: Outlook
    closed: datetime | None
    withheld: datetime | None = None


class Composition(NamedTuple):
    """Clauses that must all hold, and the times by which the result is widened.

    :param exclusions: they follow from the members, so each decision sets its own.
    """

    clauses: tuple[Clause, ...]
    lead: timedelta
    lag: timedelta
    exclusions: Exclusions = NO_EXCLUSIONS

    def evaluate(
        self, outlooks: Mapping[Reference, Outlook], status: Mapping[str, Any], now: datetime
    ) -> CompositeEvaluation:
        """Combine the outlooks of the members.

        :param status: the stored status of the CompositeSchedule.
        """
        in_force, margins, no_opening = self.exclusions

        def result(at: datetime) -> StateSpan:
            spans = [clause.span(outlooks, at) for clause in self.clauses]
            spans += [needed(at) for needed in (in_force, no_opening) if needed is not None]
            return at_least(len(spans), spans, True)

        closed = self._lag_start(result, status.get("result"), now) if self.lag else None
        withheld = self._announcement_time(status.get("result"), closed, now)
        widened = shifted(result, self.lead, self.lag, now, closed)
        if withheld is not None:
            widened = _unknown_from(withheld, widened)
        # The limit comes last, so that the close which it sets is known while the end of the lag is not.
        outlook = widened if margins is None else _limited(result, widened, margins)
        return CompositeEvaluation(result, outlook, closed, withheld)

    def _announcement_time(self, stored: object, closed: datetime | None, now: datetime) -> datetime | None:
        """Return until when the end of the lag stays out of the status after an unexpected closing; else None."""
        if closed is None or not isinstance(stored, Mapping):
            return None
        if stored.get("active"):
            expected = stored_instant(stored, "closingTime")
            unforeseen = expected is None or expected > now
        else:
            unforeseen = stored_instant(stored, "announcementTime") is not None
        ends = closed + min(_ANNOUNCEMENT_DELAY, self.lag - _MIN_NOTICE)
        return ends if unforeseen and now < ends else None

    def _lag_start(self, result: Outlook, stored: object, now: datetime) -> datetime | None:
        """Return the closing that lag time counts from; None if the result is active or no closing is known.

        :param stored: ``status.result``, as the previous reconciliation wrote it.
        """
        state = result(now).state
        if state:
            return None
        if not isinstance(stored, Mapping):
            # A new schedule has seen no closing, but calendars can tell the past.
            return _last_closing(result, now - self.lag, now)
        stored_closing = stored_instant(stored, "closingTime")
        # Whole windows may have passed while no manager ran.
        expected = stored_closing if stored.get("active") else stored_instant(stored, "openingTime")
        if expected is not None and (missed := _last_closing(result, max(expected, now - self.lag), now)):
            return missed
        if not stored.get("active"):
            return min(stored_closing, now) if stored_closing is not None else None
        # A closing that was expected while no manager ran counts from its own time.
        return min(stored_closing or now, now.replace(microsecond=0)) if state is False else None


def _unknown_from(instant: datetime, known: Outlook) -> Outlook:
    def outlook(at: datetime) -> StateSpan:
        if at >= instant:
            return UNKNOWN
        state, until = known(at)
        return StateSpan(state, min(until, instant))

    return outlook


def _limited(result: Outlook, widened: Outlook, margins: Outlook) -> Outlook:
    """Return the widened result, of which only the result itself is left while ``margins`` is inactive."""

    def outlook(at: datetime) -> StateSpan:
        permitted = at_least(1, [margins(at), result(at)], True)
        return at_least(2, [widened(at), permitted], True)

    return outlook


def _last_closing(result: Outlook, cursor: datetime, now: datetime) -> datetime | None:
    """Return the end of the last active period between ``cursor`` and ``now``; None if there is none."""
    closed = None
    while cursor < now:
        active, cursor = result(cursor)
        if active:
            closed = min(cursor, now)
    return closed


def at_least(needed: int, spans: Sequence[StateSpan], target_state: bool) -> StateSpan:
    """Return whether at least ``needed`` spans have the target state, and until when that answer holds."""
    for answer, state, enough in ((True, target_state, needed), (False, not target_state, len(spans) - needed + 1)):
        ends = sorted(span.until for span in spans if span.state is state)
        if len(ends) >= enough:
            return StateSpan(answer, ends[-enough])
    return StateSpan(None, min(span.until for span in spans))
