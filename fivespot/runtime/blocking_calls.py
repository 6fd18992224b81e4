"""The threads of ``asyncio.to_thread``, bounded for each key and for each controller.

Python cannot interrupt a thread, so a blocking call outlives the attempt that was cancelled while it waited. Such a
call is *hung* until it returns. In asyncio's own pool a few of them take every thread, and keep the process from
ending. Here they count only against their own controller, and their key's function is not called again meanwhile.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections import OrderedDict
from collections.abc import Callable, Hashable
from concurrent import futures
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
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
"""The size of asyncio's own pool."""
THREADS_PER_CONTROLLER: Final = 32
"""The bound of a controller, unless it was given more workers. asyncio's own pool is never larger."""
_EXIT_SECONDS: Final = 15.0
"""The least time for which a loop that closes waits for calls that were not hung before the stop."""
_PROBE_SECONDS: Final = 2.0
_NAMED_IN_LOG: Final = 10
_REMEDY: Final = "set a time limit in the blocking call itself, and restart the program if it never returns"

_log = structlog.get_logger(__name__)


@dataclass(slots=True, eq=False)
class ThreadBound:
    """The number of threads that the runs and timers of one controller have together, hung calls included."""

    controller: str
    size: int = THREADS_PER_CONTROLLER


class Caller(msgspec.Struct):
    """One attempt to do the work for a key. Attempts with the same owner and key share their threads.

    :param owner: the controller's runner, the daemon or the timer.
    :param bound: None for a daemon, which may need a thread for as long as its object exists.
    :ivar cut_off: the runtime has cancelled the attempt, so its function had no say in the outcome.
    :ivar starved: one of its calls never began, because hung calls had filled the bound.
    """

    owner: object = None
    key: Key | None = None
    bound: ThreadBound | None = None
    cut_off: bool = False
    starved: bool = False


_NOBODY: Final = Caller()
current_caller: ContextVar[Caller] = ContextVar("current_caller", default=_NOBODY)
"""All work that belongs to no key is one caller."""


class HungCallError(FivespotError):
    """A function was not called, because of blocking calls that have not returned."""


class _Call(futures.Future[Any]):
    """One function for a thread.

    :ivar limits: the name and size of each group of threads in which it needs a place.
    :ivar abandoned_at: the loop's time since which nobody waits for it.
    :ivar delays_exit: it may still do useful work, so a process that ends waits for it.
    :ivar wakes_caller: its end will have its key run again.
    """

    def __init__(self, executor: _Executor, work: Callable[[], object], caller: Caller) -> None:
        super().__init__()
        self._executor = executor
        self._work = work
        self.caller = caller
        self.limits: dict[Hashable, int] = {(caller.owner, caller.key): THREADS_PER_CALLER}
        if caller.bound is not None:
            self.limits[caller.bound] = caller.bound.size
        self.has_thread = False
        self.abandoned_at: float | None = None
        self.delays_exit = True
        self.wakes_caller = False

    def abandon(self) -> None:
        self.abandoned_at = asyncio.get_running_loop().time()
        _abandoned.add(self)
        self.add_done_callback(_abandoned.discard)

    def cancel(self) -> bool:
        self.abandon()
        self._executor.give_up(self)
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


@dataclass(slots=True)
class _Places:
    """A limited number of places for calls, and the calls that wait for one, in the order of their arrival."""

    size: int
    taken: set[_Call] = field(default_factory=set)
    waiting: OrderedDict[_Call, None] = field(default_factory=OrderedDict)

    def enter(self, call: _Call) -> bool:
        """Give a call a place, or let it wait; return whether it has one."""
        if call in self.taken or len(self.taken) < self.size:
            self.taken.add(call)
            return True
        self.waiting[call] = None
        return False

    def leave(self, call: _Call) -> _Call | None:
        """Remove a call, and return the one that takes its place."""
        self.waiting.pop(call, None)
        self.taken.discard(call)
        if not self.waiting or len(self.taken) >= self.size:
            return None
        following, _ = self.waiting.popitem(last=False)
        self.taken.add(following)
        return following

    def all_hung(self) -> bool:
        return len(self.taken) >= self.size and self.taken <= _abandoned


_Inbox: TypeAlias = SimpleQueue[_Call | None]
"""The next call of one thread; None ends the thread."""


class _Executor(futures.ThreadPoolExecutor):
    """Derives from the standard pool only because asyncio accepts no other default. Its threads are daemons.

    :ivar exit_seconds: how long :meth:`shutdown` waits.
    """

    def __init__(self) -> None:
        super().__init__()
        self.exit_seconds = _EXIT_SECONDS
        self._lock = threading.Lock()
        self._places: dict[Hashable, _Places] = {}
        self._idle: list[_Inbox] = []
        self._closed = False

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> _Call:
        call = _Call(self, partial(fn, *args, **kwargs), current_caller.get())
        with self._lock:
            try:
                self._admit(call)
            except RuntimeError:  # no thread can be started
                self._release(call)
                raise
        return call

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        with self._lock:
            self._closed = True
            while self._idle:
                self._idle.pop().put(None)
        if wait:
            futures.wait([call for call in self.unfinished() if call.delays_exit], self.exit_seconds)
            if left := [call for call in self.unfinished() if call.has_thread]:
                keys = sorted({str(call.caller.key) for call in left if call.caller.key is not None})
                text = "ending without blocking calls that have not returned"
                _log.warning(text, calls=len(left), objects=keys[:_NAMED_IN_LOG])

    def give_up(self, call: _Call) -> None:
        """Remove an abandoned call that has not begun, and report one that fills its bound with hung calls."""
        bound = call.caller.bound
        with self._lock:
            all_hung = bound in self._places and self._places[bound].all_hung()
            if not call.has_thread:
                call.caller.starved |= all_hung
                self._release(call)
                return
        if all_hung and bound is not None:
            text = f"hung blocking calls have all threads of the controller, so further calls wait; {_REMEDY}"
            _log.warning(text, controller=bound.controller, threads=bound.size)

    def unfinished(self) -> set[_Call]:
        with self._lock:
            calls = {call for places in self._places.values() for call in (*places.taken, *places.waiting)}
        return {call for call in calls if not call.done()}

    def abandoned_by(self, owner: object, key: Key | None) -> set[_Call]:
        with self._lock:
            if (places := self._places.get((owner, key))) is None:
                return set()
            return {call for call in (*places.taken, *places.waiting) if call in _abandoned}

    def _admit(self, call: _Call) -> None:
        """Start a call once it has a place within each of its limits."""
        for name, size in call.limits.items():
            if name not in self._places:
                self._places[name] = _Places(size)
            if not self._places[name].enter(call):
                return
        inbox = self._idle.pop() if self._idle else self._start_thread()
        call.has_thread = True
        inbox.put(call)

    def _release(self, call: _Call) -> None:
        """Pass the places of a call on. The controller's goes first, so that one key cannot keep it."""
        for name in reversed(call.limits):
            if (places := self._places.get(name)) is None:
                continue
            if (following := places.leave(call)) is not None:
                self._admit(following)
            elif not places.taken:
                del self._places[name]

    def _start_thread(self) -> _Inbox:
        inbox: _Inbox = SimpleQueue()
        start_thread(partial(self._serve, inbox), "blocking call")
        return inbox

    def _serve(self, inbox: _Inbox) -> None:
        while (call := inbox.get()) is not None:
            publish = call.run()
            # First, so that the caller's next call finds this thread idle. SDKs keep connections by thread.
            self._make_idle(inbox, call)
            publish()
            # An idle thread must not keep the arguments and the result in memory.
            del call, publish

    def _make_idle(self, inbox: _Inbox, finished: _Call) -> None:
        with self._lock:
            self._idle.append(inbox)
            self._release(finished)
            # Threads within a bound are few and stay, but daemons may have started any number.
            surplus = finished.caller.bound is None and len(self._idle) > THREADS_PER_CONTROLLER
            if self._idle and (self._closed or surplus):
                self._idle.pop().put(None)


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


def wait_at_exit(seconds: float) -> None:
    """Give the calls that a stop has cut off so many seconds when the loop closes, but no less than by default."""
    if (executor := _executors.get(asyncio.get_running_loop())) is not None:
        executor.exit_seconds = max(seconds, _EXIT_SECONDS)


def last_abandoned(owner: object, key: Key) -> float | None:
    """Return the loop's time at which a call that still runs was last abandoned for a key; None if none runs."""
    calls = _abandoned_by(owner, key)
    return max((call.abandoned_at for call in calls if call.abandoned_at is not None and call.has_thread), default=None)


class HungCallGuard(msgspec.Struct, frozen=True):
    """A context manager around the current caller's function, inside its time limit.

    Only an attempt that the runtime has cut off bars the next one. A function that gives up a call by a time limit of
    its own has decided its outcome itself.

    :param wake: called on the loop with the caller's key, when the hung call that barred the entry has returned.
    :param limit: the time limit, which tells of a cancellation that the function has swallowed.
    :raises HungCallError: on entry.
    """

    wake: Callable[[Key], None] | None
    limit: asyncio.Timeout

    def __enter__(self) -> None:
        if not _abandoned:
            return
        caller = current_caller.get()
        hung = [call for call in _abandoned_by(caller.owner, caller.key) if call.caller.cut_off]
        if not hung:
            return
        for call in hung:
            if self.wake is not None and caller.key is not None and not call.wakes_caller:
                call.wakes_caller = True
                wake = partial(self.wake, caller.key)
                call.add_done_callback(partial(_call_on_loop, asyncio.get_running_loop(), wake))
        if caller.bound is None or any(call.has_thread for call in hung):
            cause = "a blocking call of an attempt that was cancelled or timed out still runs in its thread"
        else:
            cause = f"blocking calls that have not returned occupy all {caller.bound.size} threads of the controller"
        raise HungCallError(f"{cause}, so the next attempt waits; {_REMEDY}")

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not asyncio.CancelledError and not (_abandoned and self.limit.expired()):
            return
        caller = current_caller.get()
        caller.cut_off = True
        if caller.starved and (executor := _executors.get(asyncio.get_running_loop())) is not None:
            # An empty call bars the key until a thread is free. Otherwise each retry would hold a worker in vain.
            placeholder = executor.submit(lambda: None)
            placeholder.delays_exit = False
            placeholder.abandon()


def _abandoned_by(owner: object, key: Key | None) -> set[_Call]:
    executor = _executors.get(asyncio.get_running_loop())
    return set() if executor is None or key is None else executor.abandoned_by(owner, key)


def _call_on_loop(loop: asyncio.AbstractEventLoop, callback: Callable[[], None], _ended: object) -> None:
    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(callback)
