"""Work beside the runs of a controller: a task for each object, and streams of keys."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncGenerator, AsyncIterable, Awaitable, Callable
from contextvars import copy_context
from dataclasses import dataclass
from functools import partial
from typing import Final

import msgspec
import structlog

from fivespot.runtime.backoff import Backoff
from fivespot.runtime.cache import Informer
from fivespot.runtime.clock import Clock, Random
from fivespot.runtime.errors import FivespotError, ProtocolError, TerminalError
from fivespot.runtime.objects import Key, Object
from fivespot.runtime.telemetry.logs import error_text, traceback_text

__all__ = ["Background"]

_RESTARTS: Final = Backoff(base=1.0, cap=60.0)
"""Between two starts. Work that lasted longer than the cap begins at the base again."""

_log = structlog.get_logger(__name__)

Work = Callable[[Object], Awaitable[object]]


@dataclass(slots=True)
class _Started:
    """The task of one object, and the uid and generation that it was started for."""

    identity: tuple[str, int | bytes]
    task: asyncio.Task[None]
    stopping: bool = False


@dataclass(frozen=True, slots=True)
class Background:
    """Runs the user's coroutines for one controller.

    :param stopped: whether the controller is being stopped.
    :param on_error: called with each error of such a coroutine.
    """

    controller: str
    clock: Clock
    rng: Random
    stopped: Callable[[], bool]
    on_error: Callable[[BaseException], None]

    async def stream(self, open_: Callable[[], AsyncIterable[Key]], enqueue: Callable[[Key], None]) -> None:
        """Enqueue the keys of a stream, and open it again whenever it ends."""

        async def read() -> None:
            keys = open_()
            try:
                async for key in keys:
                    if self.stopped():
                        return
                    enqueue(Key(*key))
                    # A stream that never waits must not starve the workers.
                    await asyncio.sleep(0)
            finally:
                if isinstance(keys, AsyncGenerator):
                    await keys.aclose()

        await self._keep("a stream of keys", read, self.stopped, may_end=False)

    async def daemon(self, informer: Informer, work: Work, interval: float | None = None) -> None:
        """Keep one task for each object. With an interval, it calls ``work`` again and again."""
        started: dict[Key, _Started] = {}
        # Changes are delivered in the context of whoever caused them, which may be a run.
        context = copy_context()

        async def serve(key: Key) -> None:
            def stopped() -> bool:
                return self.stopped() or started[key].stopping

            async def call() -> None:
                while (obj := informer.get(key)) is not None:
                    await work(obj)
                    # The work may have swallowed its cancellation.
                    if interval is None or stopped():
                        return
                    await asyncio.sleep(interval)

            structlog.contextvars.bind_contextvars(namespace=key.namespace, name=key.name)
            await self._keep("a daemon" if interval is None else "a timer", call, stopped, may_end=True)

        def sync(key: Key, _: object = None) -> None:
            obj, present = informer.get(key), started.get(key)
            wanted = None if obj is None or obj.head.deleting else (obj.head.uid, obj.head.generation or _content(obj))
            if self.stopped() or (present is not None and present.identity == wanted and not present.stopping):
                return
            if present is not None and not present.task.done():
                # Its end calls this function again, so that two tasks of one key never overlap.
                if not present.stopping:
                    present.stopping = True
                    present.task.cancel()
            elif wanted is None:
                started.pop(key, None)
            else:
                task = group.create_task(serve(key), name=f"{self.controller} {key}", context=context.copy())
                task.add_done_callback(partial(sync, key))
                started[key] = _Started(wanted, task)

        async with asyncio.TaskGroup() as group:
            subscription = informer.subscribe(lambda change: sync(change.key))
            try:
                await asyncio.Event().wait()
            finally:
                subscription.close()

    async def _keep(
        self, what: str, work: Callable[[], Awaitable[None]], stopped: Callable[[], bool], *, may_end: bool
    ) -> None:
        failures = 0
        while True:
            began = self.clock.monotonic()
            try:
                await work()
                if may_end:
                    return
            except (Exception, asyncio.CancelledError) as error:
                # A cancellation that is not ours comes from something that the work awaited.
                if isinstance(error, asyncio.CancelledError) and stopped():
                    raise
                self._report(what, error)
                if isinstance(error, TerminalError):
                    return
            if stopped():
                return
            failures = 1 if self.clock.monotonic() - began > _RESTARTS.cap else failures + 1
            await asyncio.sleep(_RESTARTS.delay(failures, self.rng))

    def _report(self, what: str, error: BaseException) -> None:
        if isinstance(error, (FivespotError, TimeoutError, asyncio.CancelledError)):
            _log.warning(f"{what} failed", controller=self.controller, error=error_text(error))
        else:
            _log.error(f"{what} failed", controller=self.controller, exception=traceback_text(error))
            self.on_error(error)


def _content(obj: Object) -> bytes:
    """Stand in for the generation, which kinds such as ConfigMap lack."""
    try:
        fields = obj.decode(truncate=True) | {"metadata": None, "status": None}
    except ProtocolError:
        return b""
    return hashlib.blake2b(msgspec.json.encode(fields, order="sorted"), digest_size=16).digest()
