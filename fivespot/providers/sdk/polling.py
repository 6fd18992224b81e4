"""Keeps a provider's poller running. While it fails, the schedules say so, and their overrides go on working."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import timedelta
from typing import Any, Final

import structlog

from fivespot.runtime import Clock, Key, Random
from fivespot.runtime._explain import MisuseError
from fivespot.runtime._redaction import SecretsRead, redact, secrets_read
from fivespot.runtime.backoff import Backoff
from fivespot.runtime.telemetry.logs import traceback_text
from fivespot.verdicts.verdict import NOTHING_KNOWN, Verdict

from .context import Poller
from .decider import DecisionFailure, failure_of
from .status import DECISION_FAILED

_RESTARTS: Final = Backoff(base=1.0, cap=60.0)
_PROBATION: Final = 30.0
"""Seconds for which a new poller has to run before the failure of the last one is over."""
_MAX_AGE: Final = 600.0
"""Seconds for which an answer counts, unless the poller has a ``max_age``."""
_RESTARTED: Final = "it is started again, and its answers count once it keeps running"

_log = structlog.get_logger("fivespot.provider")


class Polling:
    """Runs the poller of a provider, and lets its answers expire.

    :param make: makes a poller. It is called again after a failure, so that no old answer is left.
    :param changed: enqueues all schedules.
    :param is_fatal: whether an error is to end the controller.
    """

    def __init__(
        self,
        make: Callable[[], Poller],
        name: str,
        changed: Callable[[], None],
        is_fatal: Callable[[BaseException], bool],
        *,
        clock: Clock,
        rng: Random,
    ) -> None:
        self._make = make
        self._poller = make()
        self._poller_failed = False
        self._max_age = _max_age_of(self._poller)
        self._name, self._changed, self._is_fatal = name, changed, is_fatal
        self._clock, self._rng = clock, rng
        self._secrets = SecretsRead()
        self._failure: DecisionFailure | None = None
        self._answered: dict[Key, float] = {}
        """When the answer for each schedule was announced, on the monotonic clock."""

    def latest(self, key: Key, request: Any, /) -> Any:
        """Pass a decision's request on to the poller, and return its latest answer."""
        self._note_secrets_of_decision()
        if key not in self._answered:
            # An answer that the poller has already is no newer than its last announcement for any schedule.
            self._answered[key] = max(self._answered.values(), default=self._clock.monotonic())
        return self._poller.latest(key, request)

    def forget(self, key: Key, /) -> None:
        """Stop polling for an object."""
        self._answered.pop(key, None)
        self._poller.forget(key)

    def note_answer(self, key: Key) -> None:
        """Note that the poller has announced an answer for an object."""
        self._answered[key] = self._clock.monotonic()

    def after_decision(self, key: Key, found: Verdict | DecisionFailure) -> Verdict | DecisionFailure:
        """Return the decision's result, or a failure if the poller has failed or its answer has expired."""
        self._note_secrets_of_decision()
        result = self._failure or (self._expiring(key, found) if isinstance(found, Verdict) else found)
        if isinstance(result, Verdict):
            return result
        # The decision may also have been handed an error of a poll. The poller's Secrets are searched in place: with a
        # copy, each decision would decode those of all schedules.
        with self.secrets_hidden():
            return replace(result, message=redact(result.message))

    @contextmanager
    def secrets_hidden(self) -> Iterator[None]:
        """Hide the Secrets of the poller and of all decisions in the texts that are redacted meanwhile."""
        token = secrets_read.set(self._secrets)
        try:
            yield
        finally:
            secrets_read.reset(token)

    async def run(self) -> None:
        """Run the poller until it returns or is cancelled, and a new one after each failure."""
        secrets_read.set(self._secrets)
        self._failure, failures = None, 0
        while True:
            began = self._clock.monotonic()
            if (error := await self._run_once()) is None:
                return self._recover()
            failures = failures + 1 if self._clock.monotonic() - began < _PROBATION else 1
            failure = failure_of("the poller", error)
            message = f"{failure.message}; {_RESTARTED}"
            # The error is logged once, and not for each schedule.
            self._failure = replace(failure, message=message, doubt=NOTHING_KNOWN, cause=None)
            self._changed()
            await asyncio.sleep(_RESTARTS.delay(failures, self._rng))

    def _expiring(self, key: Key, verdict: Verdict) -> Verdict | DecisionFailure:
        """Withdraw a verdict that rests on an expired answer, or have it decided again when the answer expires."""
        left = self._answered.get(key, math.inf) + self._max_age - self._clock.monotonic()
        if left == math.inf:
            return verdict
        if left > 0:
            expiry = self._clock.now() + timedelta(seconds=left)
            return replace(verdict, again=min(expiry, verdict.again or expiry))
        message = f"the poller has announced no answer for {self._max_age:g} s, which is its max_age; check its source"
        return DecisionFailure(DECISION_FAILED, message, doubt=NOTHING_KNOWN)

    async def _run_once(self) -> BaseException | None:
        recovery = asyncio.get_running_loop().call_later(_PROBATION, self._recover)
        try:
            # Before Python 3.13, a TaskGroup that fails in the poller leaves the poller's task marked as cancelled.
            async with asyncio.TaskGroup() as group:
                polled = group.create_task(self._poll(), name=f"{self._name} poller")
        finally:
            recovery.cancel()
        error = polled.result()
        self._poller_failed = error is not None
        if isinstance(error, asyncio.CancelledError):
            # This task was not cancelled, so the poller has awaited something that was cancelled.
            self._log_failure(error)
        elif error is not None and self._is_fatal(error):
            raise error
        return error

    async def _poll(self) -> BaseException | None:
        try:
            if self._poller_failed:
                self._poller = self._make()
                # The decisions make their requests again.
                asyncio.get_running_loop().call_soon(self._changed)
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

    def _recover(self) -> None:
        if self._failure is not None:
            self._failure = None
            self._changed()


def _max_age_of(poller: Poller) -> float:
    max_age = getattr(poller, "max_age", _MAX_AGE)
    if not (isinstance(max_age, int | float) and max_age > 0):
        raise MisuseError(f"{type(poller).__name__}.max_age must be a number of seconds above zero: max_age = 3600")
    return max_age
