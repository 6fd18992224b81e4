"""Keeps a provider's poller running. While it fails, the schedules say so, and their overrides go on working."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, Final

import structlog

from fivespot.runtime import Clock, Key, Random
from fivespot.runtime._redaction import SecretsRead, redact, secrets_read
from fivespot.runtime.backoff import Backoff
from fivespot.runtime.telemetry.logs import traceback_text

from .context import Poller
from .decider import DecisionFailure, failure_of
from .verdict import NOTHING_KNOWN, Verdict

_RESTARTS: Final = Backoff(base=1.0, cap=60.0)
_PROBATION: Final = 30.0
"""Seconds for which a poller has to run again before its answers count."""
_LATE_FAILURE: Final = 600.0
"""A poller that fails again within so many seconds has to announce its answers, or else to outlast that time.

It covers a request to a stalled service, which aiohttp gives up after 300 seconds."""
_SHORT_RUN: Final = 510.0
_SHORT_RUNS_IN_A_ROW: Final = 3
"""A poller that announces and fails within ``_SHORT_RUN`` seconds so often may be retrying a source that is gone.

Longer runs look like those of a poller that asks once a minute, and of whose requests every tenth fails."""
_RESTARTED: Final = "it is started again, and its answers count once it keeps running"

_log = structlog.get_logger("fivespot.provider")


@dataclass(slots=True)
class _Run:
    """What one call of the poller's ``run`` has shown about the age of its answers.

    :ivar suspect: it may announce answers that it has kept from before its failure.
    :ivar settled: it has lasted for the shortest probation.
    :ivar answered: the objects for which it has announced an answer, or given one after none, during its probation.
    :ivar undecided: the objects whose decisions have given no verdict during its probation.
    :ivar last_announcement: on the monotonic clock.
    """

    suspect: bool = False
    settled: bool = False
    answered: set[Key] = field(default_factory=set)
    undecided: set[Key] = field(default_factory=set)
    last_announcement: float | None = None

    def has_new_answer(self, key: Key) -> bool:
        return self.settled and not self.suspect and key in self.answered


class Polling:
    """Runs one poller for a term as leader.

    :param changed: enqueues all schedules.
    :param is_fatal: whether an error is to end the controller.
    """

    def __init__(
        self,
        poller: Poller,
        name: str,
        changed: Callable[[], None],
        is_fatal: Callable[[BaseException], bool],
        *,
        clock: Clock,
        rng: Random,
    ) -> None:
        self._poller = poller
        self._name, self._changed, self._is_fatal = name, changed, is_fatal
        self._clock, self._rng = clock, rng
        self._secrets = SecretsRead()
        self._failure: DecisionFailure | None = None
        self._run = _Run()

    def latest(self, key: Key, request: Any, /) -> Any:
        """Pass a decision's request on to the poller, and return its latest answer."""
        self._note_secrets_of_decision()
        return self._poller.latest(key, request)

    def forget(self, key: Key, /) -> None:
        """Stop polling for an object."""
        self._poller.forget(key)

    def note_answer(self, key: Key) -> None:
        """Note that the poller has announced an answer for an object."""
        self._run.last_announcement = self._clock.monotonic()
        if self._failure is not None:
            self._run.answered.add(key)

    def after_decision(self, key: Key, found: Verdict | DecisionFailure) -> Verdict | DecisionFailure:
        """Return the decision's result, or the poller's failure: a verdict may then rest on an answer from long ago."""
        self._note_secrets_of_decision()
        if self._failure is not None:
            self._review_probation(key, found)
        result = found if self._run.has_new_answer(key) else self._failure or found
        if isinstance(result, Verdict):
            return result
        # The decision may also have been handed an error of a poll. The poller's Secrets are searched in place: with a
        # copy, each decision would decode those of all schedules.
        token = secrets_read.set(self._secrets)
        try:
            return replace(result, message=redact(result.message))
        finally:
            secrets_read.reset(token)

    async def run(self) -> None:
        """Run the poller until it returns or is cancelled, and again after each failure."""
        secrets_read.set(self._secrets)
        self._failure, failures, probation = None, 0, _PROBATION
        hung, short_runs = False, 0
        while True:
            began = self._clock.monotonic()
            self._run = run = _Run(suspect=hung or short_runs >= _SHORT_RUNS_IN_A_ROW)
            if (error := await self._run_once(probation)) is None:
                return self._recover()
            lasted = self._clock.monotonic() - began
            probation = _PROBATION + lasted if failures > 0 and lasted < _LATE_FAILURE else _PROBATION
            # A poller that announces and then hangs in a request may also announce answers that it has kept.
            hung = run.last_announcement is not None and run.last_announcement - began < lasted / 2
            short_runs = short_runs + 1 if run.last_announcement is not None and lasted < _SHORT_RUN else 0
            failures = failures + 1 if lasted < _PROBATION else 1
            failure = failure_of("the poller", error)
            self._failure = replace(failure, message=f"{failure.message}; {_RESTARTED}", doubt=NOTHING_KNOWN)
            self._changed()
            await asyncio.sleep(_RESTARTS.delay(failures, self._rng))

    async def _run_once(self, probation: float) -> BaseException | None:
        later = asyncio.get_running_loop().call_later
        timers = [later(_PROBATION, self._settle), later(probation, self._recover)] if self._failure else []
        try:
            # Before Python 3.13, a TaskGroup that fails in the poller leaves the poller's task marked as cancelled.
            async with asyncio.TaskGroup() as group:
                polled = group.create_task(self._poll(), name=f"{self._name} poller")
        finally:
            self._run = _Run()
            for timer in timers:
                timer.cancel()
        error = polled.result()
        if isinstance(error, asyncio.CancelledError):
            # This task was not cancelled, so the poller has awaited something that was cancelled.
            self._log_failure(error)
        elif error is not None and self._is_fatal(error):
            raise error
        return error

    async def _poll(self) -> BaseException | None:
        if self._failure is not None:
            # A poller may forget its requests when it starts, and the decisions make them again.
            asyncio.get_running_loop().call_soon(self._changed)
        try:
            await self._poller.run()
        except asyncio.CancelledError as error:
            return error
        except Exception as error:
            self._log_failure(error)
            return error
        return None

    def _note_secrets_of_decision(self) -> None:
        """Hide them in the poller's errors too, because the decision may pass a token to the poller."""
        if (read := secrets_read.get()) is not None:
            self._secrets.add(read)

    def _log_failure(self, error: BaseException) -> None:
        _log.error("the poller failed", controller=self._name, exception=traceback_text(error))

    def _review_probation(self, key: Key, found: Verdict | DecisionFailure) -> None:
        """Trust a run in which a verdict was missing and came back: the poller had dropped its old answers."""
        if not isinstance(found, Verdict):
            self._run.undecided.add(key)
        elif key in self._run.undecided:
            self._run.answered.add(key)
            if self._run.suspect:
                self._run.suspect = False
                self._changed()

    def _settle(self) -> None:
        self._run.settled = True
        self._changed()

    def _recover(self) -> None:
        if self._failure is not None:
            self._failure = None
            self._changed()
