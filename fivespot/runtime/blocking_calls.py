"""The threads of ``asyncio.to_thread``, kept apart by the key whose run has asked for them.

Python cannot interrupt a thread, so a blocking call outlives the run that was cancelled while it waited. Such a call
is *hung* until it returns. In asyncio's own pool a few of them take every thread, and keep the process from ending.
Here each key has threads of its own, and its function is not called again while one of its calls is hung.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections import deque
from collections.abc import Callable
from concurrent import futures
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from queue import SimpleQueue
from typing import Any, Final, ParamSpec, TypeAlias, TypeVar
from weakref import WeakKeyDictionary

import msgspec
import structlog

from fivespot.runtime.clock import start_thread
from fivespot.runtime.errors import FivespotError
from fivespot.runtime.objects import Key

P = ParamSpec("P")
T = TypeVar("T")

THREADS_PER_CALLER: Final = min(32, (os.cpu_count() or 1) + 4)
"""The size of asyncio's own pool. As many idle threads are kept."""
_EXIT_SECONDS: Final = 15.0
"""How long a loop that closes waits for calls that were not hung before the stop."""
_PROBE_SECONDS: Final = 2.0

_log = structlog.get_logger(__name__)


class Caller(msgspec.Struct, frozen=True):
    """One key of one controller, daemon or timer.

    :param owner: whichever of these it is.
    """

    owner: object
    key: Key


current_caller: ContextVar[Caller | None] = ContextVar("current_caller", default=None)
"""All work that belongs to no key is one caller, None."""


class HungCallError(FivespotError):
    """A function was not called, because a blocking call that it made earlier has not returned."""


class _Call(futures.Future[Any]):
    """One function for a thread.

    :ivar handled: the function that abandoned it has returned normally.
    :ivar delays_exit: it may still do useful work, so a process that ends waits for it.
    :ivar wakes_caller: its end will have its key run again.
    """

    def __init__(self, work: Callable[[], object], caller: Caller | None) -> None:
        super().__init__()
        self._work = work
        self.caller = caller
        self.handled = False
        self.delays_exit = True
        self.wakes_caller = False

    def cancel(self) -> bool:
        _abandoned.add(self)
        self.add_done_callback(_abandoned.discard)
        return super().cancel()

    def run(self) -> Callable[[], None]:
        """Call the function unless that was cancelled, and return what publishes the outcome."""
        if not self.set_running_or_notify_cancel():
            return lambda: None
        try:
            return partial(self.set_result, self._work())
        except BaseException as error:
            return partial(self.set_exception, error)


_abandoned: Final[set[_Call]] = set()
"""The unfinished calls for which nobody waits any more. Usually there are none, which spares each run a search."""


class _Calls(msgspec.Struct):
    """The calls of one caller."""

    running: set[_Call] = set()
    waiting: deque[_Call] = msgspec.field(default_factory=deque)


_Inbox: TypeAlias = SimpleQueue[_Call | None]
"""The next call of one thread; None ends the thread."""


class _Executor(futures.ThreadPoolExecutor):
    """Derives from the standard pool only because asyncio accepts no other default. Its threads are daemons."""

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.Lock()
        self._calls: dict[Caller | None, _Calls] = {}
        self._idle: list[_Inbox] = []
        self._closed = False

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> futures.Future[T]:
        call = _Call(partial(fn, *args, **kwargs), current_caller.get())
        with self._lock:
            calls = self._calls.get(call.caller) or _Calls()
            if len(calls.running) < THREADS_PER_CALLER:
                inbox = self._idle.pop() if self._idle else self._start_thread()
                calls.running.add(call)
                inbox.put(call)
            else:
                # Behind hung calls, nothing else would ever remove those that were cancelled.
                while calls.waiting and calls.waiting[0].cancelled():
                    calls.waiting.popleft()
                calls.waiting.append(call)
            self._calls[call.caller] = calls
        return call

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        with self._lock:
            self._closed = True
            while self._idle:
                self._idle.pop().put(None)
        if wait:
            futures.wait([call for call in self.unfinished() if call.delays_exit], _EXIT_SECONDS)
            if left := self.unfinished():
                _log.warning("ending without blocking calls that have not returned", calls=len(left))

    def unfinished(self) -> list[_Call]:
        with self._lock:
            calls = [call for calls in self._calls.values() for call in (*calls.running, *calls.waiting)]
        return [call for call in calls if not call.done()]

    def hung_calls(self, caller: Caller) -> list[_Call]:
        with self._lock:
            running = calls.running if (calls := self._calls.get(caller)) is not None else ()
            return [call for call in running if call in _abandoned and not call.handled and call.running()]

    def _start_thread(self) -> _Inbox:
        inbox: _Inbox = SimpleQueue()
        start_thread(partial(self._serve, inbox), "blocking call")
        return inbox

    def _serve(self, inbox: _Inbox) -> None:
        while (call := inbox.get()) is not None:
            publish = call.run()
            # First, so that the caller's next call finds this thread idle. SDKs keep connections by thread.
            self._reassign(inbox, call)
            publish()
            # An idle thread must not keep the arguments and the result in memory.
            del call, publish

    def _reassign(self, inbox: _Inbox, finished: _Call) -> None:
        """Give a thread the next call of the same caller, or make it idle, or end it."""
        with self._lock:
            calls = self._calls[finished.caller]
            calls.running.remove(finished)
            if calls.waiting:
                following = calls.waiting.popleft()
                calls.running.add(following)
                inbox.put(following)
            elif self._closed or len(self._idle) >= THREADS_PER_CALLER:
                inbox.put(None)
            else:
                self._idle.append(inbox)
            if not calls.running:
                del self._calls[finished.caller]


_executors: Final[WeakKeyDictionary[asyncio.AbstractEventLoop, _Executor]] = WeakKeyDictionary()


def install_executor() -> None:
    """Replace the default executor of the running loop, once."""
    loop = asyncio.get_running_loop()
    if loop not in _executors:
        _executors[loop] = _Executor()
        loop.set_default_executor(_executors[loop])


async def install_executor_unless_chosen() -> None:
    """As :func:`install_executor`, but keep an executor that the program has set, perhaps to serialize an SDK."""
    if asyncio.get_running_loop() in _executors:
        return
    # A loop does not tell its executor, but asyncio names the threads of its own.
    with suppress(TimeoutError):
        async with asyncio.timeout(_PROBE_SECONDS):
            thread = await asyncio.to_thread(threading.current_thread)
        if thread.name.startswith("asyncio_"):
            install_executor()


def give_up_hung_calls() -> None:
    """Do not wait at exit for the calls that are abandoned by now. Call it before a stop cancels the others."""
    if (executor := _executors.get(asyncio.get_running_loop())) is not None:
        for call in executor.unfinished():
            call.delays_exit = call not in _abandoned


class HungCallGuard(msgspec.Struct, frozen=True):
    """A context manager around the current caller's function, inside its time limit.

    :param wake: called on the loop with the caller's key, when the hung call that barred the entry has returned.
    :raises HungCallError: on entry.
    """

    wake: Callable[[Key], None] | None = None

    def __enter__(self) -> None:
        if not _abandoned or not (hung := _hung_calls()):
            return
        for call in hung:
            if self.wake is not None and call.caller is not None and not call.wakes_caller:
                call.wakes_caller = True
                wake = partial(self.wake, call.caller.key)
                call.add_done_callback(partial(_call_on_loop, asyncio.get_running_loop(), wake))
        raise HungCallError(
            "a blocking call of an attempt that timed out or failed still runs in its thread, so the next attempt "
            "waits until it returns; set a time limit in that call itself, and restart the program if it never returns"
        )

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if _abandoned and kind is None and (hung := _hung_calls()):
            task = asyncio.current_task()
            swallowed_cancellation = task is not None and task.cancelling() > 0
            for call in hung:
                call.handled = not swallowed_cancellation


def _hung_calls() -> list[_Call]:
    executor = _executors.get(asyncio.get_running_loop())
    caller = current_caller.get()
    return [] if executor is None or caller is None else executor.hung_calls(caller)


def _call_on_loop(loop: asyncio.AbstractEventLoop, callback: Callable[[], None], _ended: object) -> None:
    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(callback)
