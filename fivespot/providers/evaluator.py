"""Decide a spec at any instant as its controller would, for the look-ahead of composites and for all previews."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any, Final, TypeAlias

from fivespot.providers.sdk import Context, Provider, Verdict
from fivespot.providers.sdk.decider import Decider, DecisionFailure, asks_each_minute
from fivespot.schedule.work import SliceOver, work_slice
from fivespot.verdicts.overrides import Rule

Timer: TypeAlias = Callable[[], AbstractContextManager[object]]
"""Is entered around each piece of work, and raises an error of its own to give up."""

_LONGEST_STRIDE: Final = timedelta(hours=3)
"""How far one decision of a preview searches for a change that was not announced."""


class Evaluator:
    """One spec of a provider that is not asynchronous. It needs neither an API server nor an event loop.

    :ivar prepared: the spec as the provider has read it. Nothing can be decided if that has a ``failure``.
    """

    def __init__(self, provider: Provider[Any], spec: Mapping[str, Any]) -> None:
        self.provider = provider
        # A preview does not poll, so it looks at each full minute instead.
        self._previewed = replace(provider, poll=None) if provider.polls else provider
        self._decider = Decider(self._previewed)
        self.prepared = self._decider.prepare("", 1, spec)

    def decide(
        self, at: datetime, context: Context, timer: Timer = nullcontext, proceed: Callable[[], bool] = lambda: True
    ) -> Verdict | DecisionFailure:
        """Return the verdict of the schedule itself, overrides left aside.

        Where the controller would decide again each minute, ``again`` skips the minutes in which nothing changes.

        :param proceed: called whenever the decision pauses; if it returns False, the decision fails.
        """
        found = self._decide_once(at, context, timer, proceed)
        if isinstance(found, DecisionFailure):
            return found
        last = found
        while asks_each_minute(self._previewed, last) and last.again and last.again - at < _LONGEST_STRIDE:
            later = self._decide_once(last.again, context, timer, proceed)
            if not (isinstance(later, Verdict) and _outcome(later) == _outcome(found)):
                break
            last = later
        return found if last is found else replace(found, again=last.again)

    def _decide_once(
        self, at: datetime, context: Context, timer: Timer, proceed: Callable[[], bool]
    ) -> Verdict | DecisionFailure:
        while True:
            # Only a pure decision can be repeated freely: others advance the simulations of the schedules they read.
            with timer(), suppress(SliceOver), work_slice() if self.provider.pure else nullcontext():
                return self._decider.decide_now(self.prepared, at, context, proceed)

    def rule(self, base: Verdict, at: datetime, context: Context) -> Rule:
        """Return the verdicts at other instants, as far as the decision at one instant tells them."""
        return self._decider.rule(self.prepared, base, at, context)


def _outcome(verdict: Verdict) -> tuple[object, ...]:
    """Return the parts of a verdict that a preview acts on. A message may differ at every decision."""
    return verdict.active, verdict.until, verdict.final, verdict.foreseen, verdict.status, verdict.notes
