"""The controller of one kind of schedule: the runtime's Controller, which here also notices wall clock changes."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, nullcontext
from functools import partial
from typing import Any, Final

import structlog

from fivespot.runtime import (
    Controller,
    Informer,
    Key,
    ManagerContext,
    Object,
    Records,
    Resource,
    Result,
    not_written_by,
)
from fivespot.runtime.clock import LoopClock
from fivespot.runtime.telemetry.own_code import note_own_code
from fivespot.runtime.thread_pool import THREADS_PER_CONTROLLER
from fivespot.runtime.workqueue import Backoff

from .definition import PURE_WORKERS, Provider
from .dependencies import Dependencies
from .long_decisions import LongDecisionSlot
from .object_state import ObjectState
from .polling import Polling
from .reconciler import ProviderReconciler
from .shared_requests import SharedRequests

RETRIES: Final = Backoff(base=0.1, cap=30.0)
"""Between retries after transient errors. While the API server cannot be reached, the waits stay at 3 seconds; the cap
is the longest delay of a status change while the server answers with errors."""
CLOCK_INTERVAL: Final = 15.0
"""Seconds between two checks of the wall clock."""
CLOCK_STEP: Final = 0.25
"""Change of the wall clock, in seconds, from which on it is noticed."""
_WORKERS_PER_NAMESPACE: Final = 4
"""Applies to providers whose ``decide`` is a generator, which may occupy a worker for seconds."""

_log = structlog.get_logger("fivespot.provider")


def build_controller(provider: Provider[Any], context: ManagerContext) -> Controller:
    """The controller of one kind of schedule. Its CRD may be installed later; it is waited for."""
    return build_confined_controller(provider, None, context)


def build_confined_controller(
    provider: Provider[Any], selects: Callable[[Object], bool] | None, context: ManagerContext
) -> Controller:
    """As :func:`build_controller`, but only for the schedules that ``selects`` accepts. Decisions may read any."""
    controller = _ProviderController(provider.name, lambda: provider, context, provider.workers, provider.timeout)
    controller.selects = selects
    controller.default_workers = provider._default_workers
    controller.watches(controller.open(provider.resource), predicate=not_written_by(controller.name))
    controller.reconciler()
    return controller


def build_optional_controller(
    resource: Resource, load: Callable[[], Provider[Any]], context: ManagerContext
) -> Controller:
    """The controller of a kind that a cluster may do without: it is ready while the CRD is not installed.

    :param load: returns the provider, whose ``decide`` does not wait; called when the first object is seen.
    """
    controller = _ProviderController(resource.kind.lower(), load, context, PURE_WORKERS, 0.0)
    controller.watches_kind(
        context.cache.kinds,
        resource.group_kind,
        controller.open,
        predicate=not_written_by(controller.name),
        version=lambda state: resource.version if resource.version in state.served else "",
    )
    return controller


class _ProviderController(Controller):
    """Reconciles all schedules when the wall clock is set, because their timers run on the loop's clock.

    One check of the clock for all of them is cheap, where a wake-up of each would not be.
    """

    selects: Callable[[Object], bool] | None = None
    default_workers = 0

    def __init__(
        self, name: str, load: Callable[[], Provider[Any]], context: ManagerContext, workers: int, timeout: float
    ) -> None:
        self._states = Records(ObjectState, dropped=lambda key, _: self.reconciler().forget(key))
        super().__init__(
            name,
            self,
            clock=context.clock,
            rng=context.rng,
            workers=workers,
            timeout=120.0 + timeout,
            backoff=RETRIES,
            records=self._states,
            metrics=context.metrics.controller(name),
            queue_metrics=context.metrics.queue(name),
        )
        self._runner.guard = nullcontext
        self._load = load
        self._manager_context = context
        self._wall_clock = context.clock
        self._informer: Informer | None = None
        self._provider_reconciler: ProviderReconciler[Any] | None = None
        self._dependencies: Dependencies | None = None
        self._polling: Polling | None = None
        self._term_tasks: asyncio.TaskGroup | None = None
        self._decide_is_generator = False
        self._long_slot = LongDecisionSlot(self.enqueue)
        self._has_poller = asyncio.Event()
        self._reconciling = 0
        self.at_start(self._long_slot.reset)

    def open(self, resource: Resource) -> Informer:
        """Open the informer of the kind. It is called again when the CRD is reinstalled."""
        self._informer = self._manager_context.cache.informer(resource)
        return self._informer

    def reconciler(self) -> ProviderReconciler[Any]:
        """Return the reconciler. The first call loads the provider and sets up its poller and dependencies."""
        if self._provider_reconciler is None:
            provider, context = self._load(), self._manager_context
            note_own_code(provider.decide)
            if provider.pauses:
                self._decide_is_generator, self.queue.per_turn = True, _WORKERS_PER_NAMESPACE
            if provider.poller is not None:
                make = partial(provider.poller, context, self._announce)
                self._polling = Polling(
                    make, self.name, self._enqueue_all, self._is_bug, clock=context.clock, rng=context.rng
                )
                self._has_poller.set()
            if provider.reads or self._polling is not None:
                settings = context.settings
                self._dependencies = Dependencies(
                    context.cache,
                    provider.reads,
                    self.enqueue,
                    self._polling,
                    settings.namespaces,
                    settings.own_namespace,
                )
            self._provider_reconciler = ProviderReconciler(
                provider, self._cached, self._states, context, self._dependencies, self._long_slot.take, self.enqueue
            )
            self._provider_reconciler.polling, self._provider_reconciler.term_tasks = (
                self._polling,
                lambda: self._term_tasks,
            )
        return self._provider_reconciler

    async def reconcile(self, key: Key) -> Result:
        self._reconciling += 1
        try:
            reconcile = self.reconciler().reconcile
            return await (self._long_slot.run(key, reconcile) if self._decide_is_generator else reconcile(key))
        finally:
            self._reconciling -= 1

    @property
    def first_pass_done(self) -> bool:
        """Whether machines can trust the verdicts. Also waits for reconciliations that other kinds' startup causes."""
        if (self._dependencies or self._decide_is_generator) and (self._reconciling or len(self.queue)):
            return False
        if self._dependencies is not None and self._dependencies.loading:
            return False
        return super().first_pass_done

    async def run(self) -> None:
        loaded = self._provider_reconciler
        if loaded is not None and loaded.lifespan is not None:
            from fivespot.runtime.reconcile.lifespan import with_client  # noqa: PLC0415 - few providers need it

            # Schedules that nobody reconciles stay active and Ready. So while the lifespan fails, the controller runs
            # without the poller and without decisions, reports the failure and applies overrides.
            lifespan = with_client(loaded.lifespan, self._manager_context.client)
            self._run_within(lifespan, partial(setattr, loaded, "state"), fallback=super()._run_term)
            loaded.lifespan_error = self._lifespan_error
        await super().run()

    def _most_threads(self) -> int:
        return THREADS_PER_CONTROLLER if self.workers == self.default_workers else super()._most_threads()

    def _lifespan_error(self) -> BaseException | None:
        return self._lifespan.error if self._lifespan is not None else None

    async def _run_term(self) -> None:
        """Run the workers, their sources and the check of the wall clock for one term of leadership."""
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self._poll(), name=f"{self.name} poller")]
            # A clock that follows the loop's own cannot be set apart from it.
            if type(self._wall_clock) is not LoopClock:
                tasks.append(group.create_task(self._watch_clock(), name=f"{self.name} wall clock"))
            self._term_tasks = group
            try:
                if self._polling is not None:
                    # The poller gets a task of its own, which has to start before the first decision asks it.
                    await asyncio.sleep(0)
                with self._sharing_requests(group):
                    await super()._run_term()
            finally:
                self._term_tasks = None
                for task in tasks:
                    task.cancel()

    @contextmanager
    def _sharing_requests(self, tasks: asyncio.TaskGroup) -> Iterator[None]:
        """Serve ``context.shared`` for one term, so that no answer outlives the term or its lifespan."""
        reconciler = self._provider_reconciler
        if reconciler is None or not reconciler.provider.asynchronous:
            yield
            return
        context = self._manager_context
        reconciler.shared = SharedRequests(reconciler.provider, tasks, self.enqueue, context.clock, context.rng)
        with closing(reconciler.shared):
            yield

    def _cached(self, key: Key) -> Object | None:
        obj = self._informer.get(key) if self._informer is not None else None
        return obj if obj is None or self.selects is None or self.selects(obj) else None

    async def _poll(self) -> None:
        await self._has_poller.wait()
        assert self._polling is not None
        await self._polling.run()

    def _announce(self, key: Key) -> None:
        if self._polling is not None:
            self._polling.note_answer(key)
        self.enqueue(key)

    def _enqueue_all(self) -> None:
        for key in self._informer.keys() if self._informer is not None else ():
            self.enqueue(key)

    async def _watch_clock(self) -> None:
        offset = self._clock_offset()
        while True:
            await asyncio.sleep(CLOCK_INTERVAL)
            now = self._clock_offset()
            if now is None:
                # The next check compares, so that no change of the clock is missed.
                continue
            if offset is None:
                offset = now
            elif abs(now - offset) >= CLOCK_STEP:
                _log.warning("the wall clock was set", controller=self.name, seconds=round(now - offset, 3))
                offset = now
                self._enqueue_all()

    def _clock_offset(self) -> float | None:
        """The difference of the two clocks; None when the process was suspended while they were read."""
        before = self._wall_clock.monotonic()
        wall = self._wall_clock.now().timestamp()
        taken = self._wall_clock.monotonic() - before
        return wall - before if taken < CLOCK_STEP / 4 else None
