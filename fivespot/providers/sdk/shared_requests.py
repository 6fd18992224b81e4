"""Asks an outside source for the decisions of a kind: once for all that need the same answer, which expires.

A request is repeated at each poll for as long as the last decision of some schedule has read it. It runs in a task of
its own, so a decision waits only while there is neither an answer nor an error.
"""

from __future__ import annotations

import asyncio
import contextvars
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from types import TracebackType
from typing import Any, Final, NamedTuple

import structlog

from fivespot.runtime import Clock, Key, Random
from fivespot.runtime._explain import MisuseError
from fivespot.runtime._redaction import SecretsRead, secrets_read
from fivespot.runtime.backoff import Backoff
from fivespot.runtime.blocking_calls import advice_on_threads
from fivespot.runtime.overrun import OverrunWatch
from fivespot.runtime.telemetry.logs import traceback_text
from fivespot.runtime.thread_pool import Caller, ThreadBound, current_caller
from fivespot.verdicts.verdict import NoVerdict

from .decider import DECISION_TIMED_OUT, PROVIDER_ERRORS
from .definition import Provider
from .requeue_delays import LONGEST_SLEEP

_POLLS_OF_TRUST: Final = 3
_JITTER: Final = 0.1
_MARGIN: Final = 0.001
_SAME_FUNCTION: Final = (
    "context.shared needs the same function in every decision; define it outside decide, with no lambda or partial, "
    "and write await context.shared(fetch, *arguments)"
)

_log = structlog.get_logger("fivespot.provider")


class _Question(NamedTuple):
    fetch: Callable[..., Awaitable[Any]]
    arguments: tuple[object, ...]


@dataclass(slots=True, eq=False)
class _Request:
    """One question that is being repeated.

    :ivar readers: the schedules whose last decision has read it.
    :ivar waiting: the readers whose decisions wait for the next outcome, and so need not be woken by it.
    :ivar expires: the end of ``value`` on the monotonic clock.
    :ivar error: of the last call, if that failed. Raising it lengthens its traceback, so ``trace`` keeps the original.
    :ivar settled: set at the end of each call, and cleared again.
    """

    question: _Question
    threads: ThreadBound | None
    secrets: SecretsRead = field(default_factory=SecretsRead)
    readers: set[Key] = field(default_factory=set)
    waiting: set[Key] = field(default_factory=set)
    value: Any = None
    expires: float = -math.inf
    error: BaseException | None = None
    trace: TracebackType | None = None
    failures: int = 0
    settled: asyncio.Event = field(default_factory=asyncio.Event)
    call: asyncio.Task[None] | None = None
    next_call: asyncio.TimerHandle | None = None
    expiry: asyncio.TimerHandle | None = None


class SharedRequests:
    """The requests of one term of leadership.

    :param wake: enqueues a schedule.
    """

    def __init__(
        self, provider: Provider[Any], tasks: asyncio.TaskGroup, wake: Callable[[Key], None], clock: Clock, rng: Random
    ) -> None:
        self._provider, self._tasks, self._wake = provider, tasks, wake
        self._now, self._rng = clock.monotonic, rng
        self._poll = provider.poll if provider.poll is not None and provider.polls else LONGEST_SLEEP
        self._retries = Backoff(base=min(1.0, self._poll), cap=self._poll)
        self._slots = asyncio.Semaphore(provider.workers)
        # A call belongs to no schedule, so it must not inherit the log fields and the span of a decision.
        self._context = contextvars.copy_context()
        self._requests: dict[_Question, _Request] = {}
        self._read_before: dict[Key, set[_Request]] = {}
        self._read_now: dict[Key, set[_Request]] = {}
        self._closed = False

    async def answer(self, key: Key, fetch: Callable[..., Awaitable[Any]], arguments: tuple[object, ...]) -> Any:
        """Return the answer that counts, or raise the error of the last call."""
        request = self._request(self._question(fetch, arguments))
        request.readers.add(key)
        self._read_now.setdefault(key, set()).add(request)
        if self._now() >= request.expires and request.error is None:
            request.waiting.add(key)
            try:
                await request.settled.wait()
            finally:
                request.waiting.discard(key)
        if (read := secrets_read.get()) is not None:
            read.add(request.secrets)
        if request.error is not None and self._now() >= request.expires:
            raise request.error.with_traceback(request.trace)
        return request.value

    def end(self, key: Key) -> None:
        """Complete a decision, and stop the requests that no schedule reads any more."""
        read = self._read_now.pop(key, set())
        for request in self._read_before.pop(key, set()) - read:
            request.readers.discard(key)
            if not request.readers:
                self._stop(request)
        if read:
            self._read_before[key] = read

    def forget(self, key: Key) -> None:
        """Stop asking for a schedule."""
        self._read_before.setdefault(key, set()).update(self._read_now.pop(key, ()))
        self.end(key)

    def close(self) -> None:
        """Stop all requests."""
        self._closed = True
        for request in list(self._requests.values()):
            self._stop(request)
        self._read_before.clear()
        self._read_now.clear()

    def _question(self, fetch: Any, arguments: tuple[object, ...]) -> _Question:
        """Refuse a question that no two decisions could have in common."""
        name = getattr(fetch, "__qualname__", "")
        inside_decide = f"{getattr(self._provider.decide, '__qualname__', '')}.<locals>."
        if isinstance(fetch, partial) or name.endswith("<lambda>") or name.startswith(inside_decide):
            raise MisuseError(_SAME_FUNCTION)
        if asyncio.iscoroutine(fetch):
            fetch.close()
            raise MisuseError(_SAME_FUNCTION)
        if any(isinstance(each, self._provider.spec) for each in arguments):
            # It might be hashable today, but not once somebody adds an override.
            raise MisuseError("context.shared needs single fields of the spec as arguments, and not the whole spec")
        question = _Question(fetch, arguments)
        try:
            hash(question)
        except TypeError:
            kinds = ", ".join(type(each).__name__ for each in arguments)
            remedy = "pass a tuple for a list, and the fields of an object one by one"
            raise MisuseError(f"context.shared needs hashable arguments, and got {kinds}; {remedy}") from None
        return question

    def _request(self, question: _Question) -> _Request:
        if (request := self._requests.get(question)) is None:
            if self._closed:
                raise MisuseError("context.shared was called after its decision had ended")
            request = self._requests[question] = _Request(question, current_caller.get().bound)
            # An argument may be a token that the decision has read.
            if (read := secrets_read.get()) is not None:
                request.secrets.add(read)
            self._start(request)
        return request

    def _start(self, request: _Request) -> None:
        name = f"{self._provider.name} shared request"
        request.call = self._tasks.create_task(self._call(request), name=name, context=self._context.copy())

    def _stop(self, request: _Request) -> None:
        del self._requests[request.question]
        for pending in (request.call, request.next_call, request.expiry):
            if pending is not None:
                pending.cancel()

    async def _call(self, request: _Request) -> None:
        """Ask the source once, publish the outcome, and set the timer for the next time."""
        secrets_read.set(request.secrets)
        current_caller.set(Caller(request, None, request.threads))
        async with self._slots:
            began = self._now()
            value, error = await self._fetch(request.question)
        if self._requests.get(request.question) is not request:
            # It was stopped, which ``fetch`` may have turned into any outcome.
            return
        if error is None:
            self._answered(request, value)
            delay = began + self._poll * self._rng.uniform(1 - _JITTER, 1 + _JITTER) - self._now()
        else:
            delay = self._failed(request, error)
        request.settled.set()
        request.settled.clear()
        request.next_call = asyncio.get_running_loop().call_later(delay, self._start, request)

    async def _fetch(self, question: _Question) -> tuple[Any, BaseException | None]:
        limit = asyncio.timeout(self._provider.timeout)
        try:
            async with limit:
                with OverrunWatch(limit, function=getattr(question.fetch, "__qualname__", "fetch")):
                    return await question.fetch(*question.arguments), None
        except PROVIDER_ERRORS as error:
            if not limit.expired():
                return None, error
            message = f"the source did not answer within {self._provider.timeout:g} s{advice_on_threads()}"
            return None, NoVerdict(DECISION_TIMED_OUT, message)

    def _answered(self, request: _Request, value: object) -> None:
        lifetime = _POLLS_OF_TRUST * self._poll
        request.value, request.expires = value, self._now() + lifetime
        request.error, request.trace, request.failures = None, None, 0
        if request.expiry is not None:
            request.expiry.cancel()
        request.expiry = asyncio.get_running_loop().call_later(lifetime + _MARGIN, self._wake_readers, request)
        self._wake_readers(request)

    def _failed(self, request: _Request, error: BaseException) -> float:
        """Record a failed call, and return the delay until the next."""
        request.error, request.trace = error, error.__traceback__
        request.failures += 1
        if request.failures == 1:
            _log.warning("a shared request failed", kind=self._provider.kind, exception=traceback_text(error))
        if isinstance(error, NoVerdict) and error.retry:
            return error.retry
        return self._retries.delay(request.failures, self._rng)

    def _wake_readers(self, request: _Request) -> None:
        for key in request.readers - request.waiting:
            self._wake(key)
