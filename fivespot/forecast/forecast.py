"""The future of a schedule: its state at a start, and every change after it.

The provider is called for one change after the other, as far as a period needs them, and once for each.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from itertools import zip_longest
from typing import TYPE_CHECKING, Final

from fivespot.runtime import ConfigError, FivespotError
from fivespot.runtime.objects import rfc3339
from fivespot.schedule.period import Period

if TYPE_CHECKING:  # hold and why start faster without the SDK
    from fivespot.providers.sdk import EventNote, Verdict

LIMIT: Final = 20_000
"""The most decisions for one schedule: some seconds of work. Hourly changes for two years need fewer."""

SIGHT: Final = 1_000
"""Decisions for finding the next change after the shown period."""

_MAX_UNANNOUNCED_LOOKAHEAD: Final = 64
_BLIND_TIME: Final = timedelta(days=3660)
"""The limits of that search while the schedule announces no change, and so may never have one. A period with more
decisions gets as many again."""


class TooManyChanges(ConfigError):
    """The schedule changes too often within the period to be shown."""


class HorizonReached(ConfigError):
    """The calendar data of the schedule, or of one that it depends on, has ended.

    :ivar reason: the reason and message of its ``Ready=False``.
    :ivar horizon: the end of the data.
    """

    def __init__(self, name: str, at: datetime, reason: str, horizon: datetime) -> None:
        super().__init__(f"{name}: no verdict at {rfc3339(at)}: {reason}")
        self.reason = reason
        self.horizon = horizon


class DecisionFailed(FivespotError):
    """The provider's code failed, or returned an invalid answer."""


@dataclass(frozen=True, slots=True)
class Transition:
    """A change of the schedule's ``status.active`` at an instant."""

    at: datetime
    active: bool


@dataclass(frozen=True, slots=True)
class Interval:
    """A time in which the schedule is active, clipped to the requested period.

    :param whole_end: its end without clipping; None if no end is known.
    """

    start: datetime
    end: datetime
    whole_end: datetime | None


class Forecast:
    """One schedule from ``start`` on.

    :param name: its name in messages.
    :param decide: the verdict at an instant. It is called once for an instant and in order of time, so it may keep
        state between calls.
    :ivar horizon: the instant from which there is no verdict, once the forecast has been computed that far.
    :ivar horizon_reason: the reason and message that the schedule reports from then on.
    """

    def __init__(
        self,
        name: str,
        decide: Callable[[datetime], Verdict],
        start: datetime,
        *,
        limit: int = LIMIT,
        sight: int = SIGHT,
    ) -> None:
        self.name = name
        self.start = start
        self._decide = decide
        self._limit = limit
        self._sight = sight
        self.horizon: datetime | None = None
        self.horizon_reason = ""
        self._decisions = 0
        self.verdicts: list[tuple[datetime, Verdict]] = []
        """Every decision so far, with its instant."""
        self._notes: dict[str, EventNote] = {}
        first = self._ask(start)
        self.initial = first.active
        self._changes: list[Transition] = []
        self._instants: list[datetime] = []
        # The state is known up to here, exclusive; None: forever.
        self._known_until = _next_decision(first)
        self.reason = first.message or first.reason
        """The provider's message about the state at the start."""

    @property
    def notes(self) -> tuple[EventNote, ...]:
        """Return the provider's notes at the evaluated instants, each once, in order."""
        return tuple(self._notes.values())

    def changes(self, end: datetime) -> list[Transition]:
        """Return every change after the start and before ``end``."""
        self._extend(end)
        return self._changes[: bisect_left(self._instants, end)]

    def active_at(self, instant: datetime) -> bool:
        """Return the state at an instant that is not before the start."""
        self._extend(instant)
        index = bisect_right(self._instants, instant)
        return self._changes[index - 1].active if index else self.initial

    def next_decision(self, instant: datetime) -> datetime | None:
        """Return the instant until which the state at another is known to last; None for forever."""
        self._extend(instant)
        index = bisect_right(self._instants, instant)
        return self._instants[index] if index < len(self._instants) else self._known_until or self.horizon

    @property
    def settled(self) -> bool:
        """Whether it is known that nothing changes after the computed part."""
        return self._known_until is None and self.horizon is None

    def covered(self, period: Period) -> Period:
        """Return the part of a period before the horizon."""
        self._extend(period.end)
        return Period(period.start, max(period.start, min(period.end, self.horizon or period.end)))

    def active_times(self, period: Period) -> list[Interval]:
        """As :meth:`intervals`, but decides nothing beyond the period, so the last one may lack its ``whole_end``."""
        period = self.covered(period)
        edges = [period.start] if self.active_at(period.start) and period.start < period.end else []
        edges += [change.at for change in self.changes(period.end) if change.at > period.start]
        return [Interval(start, end or period.end, end) for start, end in zip_longest(edges[::2], edges[1::2])]

    def intervals(self, period: Period) -> list[Interval]:
        """Return the active times of a period, which begins at the start or later."""
        found = self.active_times(period)
        if found and found[-1].whole_end is None and (following := self.next_change(found[-1].end)) is not None:
            found[-1] = replace(found[-1], whole_end=following.at)
        return found

    def next_change(self, instant: datetime) -> Transition | None:
        """Return the first change at or after an instant; None if there is none, or none is known (see
        :attr:`settled`).
        """
        self._extend(instant)
        asked = bisect_right(self.verdicts, instant, key=lambda decision: decision[0])
        while (index := bisect_left(self._instants, instant)) == len(self._instants):
            ahead = len(self.verdicts) - asked
            if self._known_until is None or ahead >= self._sight:
                return None
            far = ahead >= max(_MAX_UNANNOUNCED_LOOKAHEAD, asked) or self._known_until - instant > _BLIND_TIME
            if far and self.verdicts[-1][1].until is None:
                return None
            self._step()
        return self._changes[index]

    def _extend(self, instant: datetime) -> None:
        while self._known_until is not None and self._known_until <= instant:
            self._step()

    def _step(self) -> None:
        """Make the next decision."""
        at = self._known_until
        assert at is not None
        try:
            verdict = self._ask(at)
        except HorizonReached as reached:
            self.horizon, self.horizon_reason, self._known_until = at, reached.reason, None
            return
        before = self._changes[-1].active if self._changes else self.initial
        # A provider may ask to decide again at an instant without a change.
        if verdict.active is not before:
            self._changes.append(Transition(at, verdict.active))
            self._instants.append(at)
        self._known_until = _next_decision(verdict)

    def _ask(self, at: datetime) -> Verdict:
        self._decisions += 1
        if self._decisions > self._limit:
            raise TooManyChanges(
                f"{self.name} changes more than {self._limit} times between {rfc3339(self.start)} and "
                f"{rfc3339(at)}: ask for a shorter period (--from, --to)"
            )
        try:
            verdict = self._decide(at)
        except FivespotError:
            raise
        except Exception as error:
            # A provider's decision is foreign code.
            what = f"{type(error).__name__}: {error}"
            raise DecisionFailed(f"{self.name}: the decision at {rfc3339(at)} failed: {what}") from error
        following = _next_decision(verdict)
        if following is not None and following <= at:
            raise DecisionFailed(
                f"{self.name}: the decision at {rfc3339(at)} holds until {rfc3339(following)}, not later"
            )
        for note in verdict.notes:
            self._notes.setdefault(note.once, note)
        self.verdicts.append((at, verdict))
        return verdict


def _next_decision(verdict: Verdict) -> datetime | None:
    return min((instant for instant in (verdict.until, verdict.again) if instant is not None), default=None)
