"""Decide a spec at any instant as its controller would, for the look-ahead of composites and for all previews."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from datetime import datetime
from typing import Any, TypeAlias

from fivespot.providers.sdk import Context, Provider, Verdict
from fivespot.providers.sdk.decider import Decider, DecisionFailure
from fivespot.providers.sdk.overrides import Rule
from fivespot.schedule.work import SliceOver, work_slice

Timer: TypeAlias = Callable[[], AbstractContextManager[object]]
"""Is entered around each piece of work, and raises an error of its own to give up."""


class Evaluator:
    """One spec of a provider that is not asynchronous. It needs neither an API server nor an event loop.

    :ivar prepared: the spec as the provider has read it. Nothing can be decided if that has a ``failure``.
    """

    def __init__(self, provider: Provider[Any], spec: Mapping[str, Any]) -> None:
        self.provider = provider
        self._decider = Decider(provider)
        self.prepared = self._decider.prepare("", 1, spec)

    def decide(
        self, at: datetime, context: Context, timer: Timer = nullcontext, proceed: Callable[[], bool] = lambda: True
    ) -> Verdict | DecisionFailure:
        """Return the verdict of the schedule itself, overrides left aside.

        :param proceed: called whenever the decision pauses; if it returns False, the decision fails.
        """
        while True:
            # Only a pure decision can be repeated freely: others advance the simulations of the schedules they read.
            with timer(), suppress(SliceOver), work_slice() if self.provider.pure else nullcontext():
                return self._decider.decide_now(self.prepared, at, context, proceed)

    def rule(self, base: Verdict, at: datetime, context: Context) -> Rule:
        """Return the verdicts at other instants, as far as the decision at one instant tells them."""
        return self._decider.rule(self.prepared, base, at, context)
