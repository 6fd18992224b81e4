"""Compute ``requeue_after`` for a schedule: the seconds until its next change, retry, poll or deferred write."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from fivespot.runtime import Clock, Random
from fivespot.runtime.workqueue import Backoff
from fivespot.verdicts.overrides import OverrideOutcome
from fivespot.verdicts.verdict import Verdict

from .decider import DecisionFailure
from .object_state import ObjectState

LONGEST_SLEEP: Final = 43_200.0
"""Seconds after which even an idle schedule is decided again. A change of the wall clock is noticed elsewhere; this is
for events of decisions, which may look back for a day."""
_OUTDATED_RETRY: Final = 30.0
_SLOWEST_RETRY: Final = 300.0
_MARGIN: Final = 0.001


class RequeueDelays:
    """Computes the delay for each way in which a reconciliation can end.

    :param poll: the provider's polling interval in seconds, if it has one.
    """

    def __init__(self, clock: Clock, rng: Random, poll: float | None) -> None:
        self._clock = clock
        self._rng = rng
        self._poll = poll
        # The end of an outage is noticed as soon as any other change of the source.
        slowest = poll or _SLOWEST_RETRY
        self._backoff = Backoff(base=min(1.0, slowest), cap=slowest)

    def after_verdict(
        self, state: ObjectState, verdict: Verdict, outcome: OverrideOutcome, base: Verdict | DecisionFailure
    ) -> float:
        """Return the delay until the verdict may change. Reads the wall clock again, because the write took time.

        :param verdict: the reported verdict, with overrides applied.
        :param outcome: the state of the overrides; ``again`` is when the next one starts or ends.
        :param base: the provider's result before overrides.
        """
        now = self._clock.now()
        waits = [
            LONGEST_SLEEP * self._rng.uniform(0.5, 1.0),
            *_seconds(now, verdict.until),
            *_seconds(now, outcome.again),
        ]
        if isinstance(base, DecisionFailure):
            waits.append(self._retry(state, base))
        else:
            waits += _seconds(now, base.again)
            if outcome.overridden:
                waits += _seconds(now, base.until)
        waits += self.until_write(state)
        if self._poll is not None:
            waits.append(self._poll * self._rng.uniform(0.9, 1.1))
        return min(waits)

    def before_report(
        self, state: ObjectState, failure: DecisionFailure, outcome: OverrideOutcome, now: datetime, longest: float
    ) -> float | None:
        """Return the delay after a failure that is too recent to report; None once its ``patience`` has run out.

        It counts from the first unreported failure, because reasons that alternate would otherwise renew it for ever.

        :param longest: seconds to which that wait is limited.
        """
        assert state.failing is not None
        since = state.failing[1] if state.unreported_since is None else state.unreported_since
        grace = since + min(failure.patience, longest) - self._clock.monotonic()
        state.unreported_since = since if grace > 0 else None
        return min(grace + _MARGIN, self._retry(state, failure), *_seconds(now, outcome.again)) if grace > 0 else None

    def after_failure(
        self, state: ObjectState, failure: DecisionFailure, outcome: OverrideOutcome, now: datetime
    ) -> float:
        """Return the delay after a failure that was reported."""
        return min([self._retry(state, failure), *_seconds(now, outcome.again), *self.until_write(state)])

    def after_outdated_write(self) -> float:
        """Return the delay after a write to an object that had changed, in case its watch event never arrives."""
        return _OUTDATED_RETRY * self._rng.uniform(0.8, 1.2)

    def until_write(self, state: ObjectState) -> list[float]:
        """Return the delay until a status that was held back is written; empty if none was."""
        until = state.status.due
        return [max(until - self._clock.monotonic(), 0.0) + _MARGIN] if until is not None else []

    def _retry(self, state: ObjectState, failure: DecisionFailure) -> float:
        if failure.retry is not None:
            return max(failure.retry, _MARGIN) * self._rng.uniform(0.8, 1.2)
        return self._backoff.delay(state.failures, self._rng)


def _seconds(now: datetime, instant: datetime | None) -> list[float]:
    return [max((instant - now).total_seconds(), 0.0) + _MARGIN] if instant is not None else []
