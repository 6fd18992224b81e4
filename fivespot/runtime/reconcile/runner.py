"""One run of a reconciler: its time limit, its log lines and metrics, and the requeue that follows."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Protocol

import structlog

from fivespot.runtime._explain import leaf_errors
from fivespot.runtime._redaction import SecretsRead, secrets_read
from fivespot.runtime.blocking_calls import HungCallGuard, advice_on_threads
from fivespot.runtime.clock import Clock, Random
from fivespot.runtime.errors import (
    ApiError,
    ConflictError,
    ConnectError,
    FivespotError,
    NotLeaderError,
    StaleReadError,
    TerminalError,
)
from fivespot.runtime.objects import Key
from fivespot.runtime.telemetry import Tracer
from fivespot.runtime.telemetry.logs import error_text, traceback_text
from fivespot.runtime.thread_pool import Caller, ThreadBound, current_caller
from fivespot.runtime.workqueue import WorkQueue

from .reconciler import DONE, Reconciler, Result, new_reconcile_id, reconcile_id

_log = structlog.get_logger(__name__)


class ControllerMetrics(Protocol):
    """Receives the events of one controller, with the meaning of controller-runtime's metrics.

    All methods are called on the loop, must not block and must not raise.
    """

    def result(self, result: str, seconds: float, /) -> None:
        """A run ended after so many seconds (``controller_runtime_reconcile_total``, ``_time_seconds``).

        ``success``, ``requeue_after``, ``requeue``, ``error`` or ``terminal`` (an error that is not retried). A run
        that is cancelled because the controller stops has no result.
        """
        ...

    def active(self, change: int, /) -> None:
        """A worker became busy (+1) or free (-1) (``controller_runtime_active_workers``)."""
        ...

    def workers(self, count: int, /) -> None:
        """Set the limit of concurrent runs (``controller_runtime_max_concurrent_reconciles``)."""
        ...


class ReconcileRunner:
    """Calls the reconciler for the workers of a controller, whose parameters it shares.

    :ivar guard: makes the guard around the reconciler. A reconciler that guards its user's function itself, to report
        the wait, replaces it.
    """

    def __init__(
        self,
        name: str,
        reconciler: Reconciler,
        queue: WorkQueue[Key],
        priority_of: Callable[[Key], int],
        *,
        clock: Clock,
        rng: Random,
        timeout: float,
        threads: ThreadBound,
        metrics: ControllerMetrics | None,
        tracer: Tracer,
        on_bug: Callable[[BaseException], None],
    ) -> None:
        self.guard: Callable[[asyncio.Timeout], AbstractContextManager[object]] = partial(HungCallGuard, queue.add)
        self._on_bug = on_bug
        self._name = name
        self._reconciler = reconciler
        self._queue = queue
        self._priority_of = priority_of
        self._clock = clock
        self._rng = rng
        self._timeout = timeout
        self._threads = threads
        self._metrics = metrics
        self._measure = getattr(metrics, "measure", None)
        self._tracer = tracer

    async def run(self, key: Key) -> None:
        """Reconcile a key that was taken from the queue. An exception of the reconciler is logged, not raised."""
        # Bound to the worker's context until its next run; tasks that the run starts inherit it.
        run_id = new_reconcile_id(self._rng)
        reconcile_id.set(run_id)
        secrets_read.set(SecretsRead())
        current_caller.set(Caller(self, key, self._threads))
        structlog.contextvars.bind_contextvars(namespace=key.namespace, name=key.name, reconcile_id=run_id)
        if self._measure is not None:
            # The metrics of a manager that serves endpoints time a run themselves.
            await self._measure(self._attempt(key, run_id))
            return
        metrics = self._metrics
        if metrics is None:
            await self._attempt(key, run_id)
            return
        started = self._clock.monotonic()
        metrics.active(1)
        try:
            outcome = await self._attempt(key, run_id)
            metrics.result(outcome, self._clock.monotonic() - started)
        finally:
            metrics.active(-1)

    async def _attempt(self, key: Key, run_id: str) -> str:
        """Run the reconciler once and requeue the key as needed; return the result for the metrics."""
        limit = asyncio.timeout(self._timeout)
        try:
            async with limit:
                with (
                    self.guard(limit),
                    self._tracer.span(
                        "reconcile", controller=self._name, namespace=key.namespace, name=key.name, reconcile_id=run_id
                    ),
                ):
                    result: Result | None = await self._reconciler.reconcile(key)
            return self._succeeded(key, DONE if result is None else result)
        except asyncio.CancelledError as error:
            if self._queue.closed:
                raise
            # This worker is not being stopped: the reconciler awaited something that was cancelled from elsewhere. If
            # the error passed, the worker would end and its task group would treat that as intended.
            return self._failed(key, run_id, error, self._cut_off(limit) or "something awaited was cancelled")
        except TimeoutError as error:
            return self._failed(key, run_id, error, self._cut_off(limit))
        except Exception as error:
            # A reconciler is user code and may raise anything. The error is logged, the key is retried and other keys
            # continue.
            if all(isinstance(leaf, TerminalError) for leaf in leaf_errors(error)):
                self._queue.forget(key)
                text = "reconcile failed, will be retried after a change"
                self._log_failure("error", text, key, run_id, error, "")
                return "terminal"
            return self._failed(key, run_id, error, "")

    def _cut_off(self, limit: asyncio.Timeout) -> str:
        return f"the run took longer than {self._timeout:g} s{advice_on_threads()}" if limit.expired() else ""

    def _succeeded(self, key: Key, result: Result) -> str:
        after = result.requeue_after
        outcome = "success"
        if after is not None and after != math.inf:
            self._queue.add_after(key, after, priority=self._priority_of(key))
            outcome = "requeue_after" if after > 0 else "requeue"
        # Last, because a delay that cannot be used fails the run.
        self._queue.forget(key)
        return outcome

    def _failed(self, key: Key, run_id: str, error: BaseException, message: str) -> str:
        leaves = leaf_errors(error)
        asked = max((leaf.retry_after or 0.0 for leaf in leaves if isinstance(leaf, ApiError)), default=0.0)
        wait = self._queue.add_rate_limited(
            key,
            priority=self._priority_of(key),
            at_least=asked,
            unreached=all(isinstance(leaf, ConnectError) for leaf in leaves),
        )
        if math.isfinite(due := self._queue.due(key)):
            # The run may have asked for an earlier one.
            wait = min(wait, max(0.0, due - self._clock.monotonic()))
        # A lost race is routine; an error of the API is a warning; anything else is a bug.
        if all(isinstance(leaf, (ConflictError, StaleReadError, NotLeaderError)) for leaf in leaves):
            level = "info"
        elif all(isinstance(leaf, (FivespotError, TimeoutError)) for leaf in leaves):
            level = "warning"
        else:
            level = "error"
        self._log_failure(
            level,
            "reconcile failed",
            key,
            run_id,
            error,
            message,
            attempt=self._queue.failures(key),
            retry_in=round(wait, 3),
        )
        if level == "error":
            self._on_bug(error)
        return "error"

    def _log_failure(
        self, level: str, event: str, key: Key, run_id: str, error: BaseException, message: str, **fields: object
    ) -> None:
        leaves = leaf_errors(error)
        expected = all(isinstance(leaf, (FivespotError, TimeoutError, asyncio.CancelledError)) for leaf in leaves)
        getattr(_log, level)(
            event,
            controller=self._name,
            namespace=key.namespace,
            name=key.name,
            reconcile_id=run_id,
            error=message or "; ".join(map(error_text, leaves)),
            error_type=", ".join(dict.fromkeys(type(leaf).__name__ for leaf in leaves)),
            **fields,
            **({} if expected else {"exception": traceback_text(error)}),
        )
