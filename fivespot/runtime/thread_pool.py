"""The threads of ``asyncio.to_thread``, bounded for each key and for each controller.

Python cannot interrupt a thread, so a blocking call outlives the attempt that was cancelled while it waited. Such a
call is *hung* until it returns. In asyncio's own pool a few of them take every thread, and keep the process from
ending. Here they count only against their own controller.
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
from queue import Empty, SimpleQueue
from typing import Any, Final, ParamSpec, TypeAlias, TypeVar

import msgspec
import structlog

from fivespot.runtime.clock import start_thread
from fivespot.runtime.objects import Key

P = ParamSpec("P")
T = TypeVar("T")

THREADS_PER_CALLER: Final = min(32, (os.cpu_count() or 1) + 4)
"""The size of asyncio's own pool."""
THREADS_PER_CONTROLLER: Final = 32
"""The bound of a controller, unless it was given more workers. asyncio's own pool is never larger."""
SPARE_THREADS: Final = 8
"""Beyond a bound that the hung calls and retries of a few keys have filled, for the keys that have no hung call.

A reserve within the bound would stop programs that work beside hung calls, as with a fallback or after a failover."""
EXIT_SECONDS: Final = 15.0
"""The least time for which a loop that closes waits for calls that were not hung before the stop."""
_IDLE_SECONDS: Final = 300.0
"""After so long an idle thread ends, unless few are left. It outlasts the usual intervals between two calls."""
_NAMED_IN_LOG: Final = 10
REMEDY: Final = "set a time limit in the blocking call itself, and restart the program if it never returns"

_log = structlog.get_logger(__name__)


@dataclass(slots=True, eq=False)
class ThreadBound:
    """The number of threads that the runs and timers of one controller have together, hung calls included.

    :ivar workers: of the controller, for the advice to one whose runs wait for threads.
    """

    controller: str
    size: int = THREADS_PER_CONTROLLER
    workers: int = 0


class Caller(msgspec.Struct):
    """One attempt to do the work for a key. Attempts with the same owner and key share their threads.

    :param owner: the controller's runner, the daemon or the timer.
    :param bound: None for a daemon, which may need a thread for as long as its object exists.
    :ivar cut_off: the runtime has cancelled the attempt, so its function had no say in the outcome.
    :ivar starved: one of its calls never began, because the bound was full and hung calls had a part in that.
    :ivar waited: one of its calls found all threads of the bound taken.
    :ivar impatient_limit: its time limit, if that is to run out as soon as a call has to wait for a thread.
    """

    owner: object = None
    key: Key | None = None
    bound: ThreadBound | None = None
    cut_off: bool = False
    starved: bool = False
    waited: bool = False
    impatient_limit: asyncio.Timeout | None = None


_NOBODY: Final = Caller()
current_caller: ContextVar[Caller] = ContextVar("current_caller", default=_NOBODY)
"""All work that belongs to no key is one caller."""


class _Call(futures.Future[Any]):
    """One function for a thread.

    :ivar limits: the name and size of each group of threads in which it needs a place, in the order of taking them.
    :ivar is_retry: its key had a hung call when it was made.
    :ivar delays_exit: it may still do useful work, so a process that ends waits for it.
    :ivar wakes_caller: its end will have its key run again.
    """

    def __init__(self, executor: ThreadPool, work: Callable[[], object], caller: Caller) -> None:
        super().__init__()
        self._executor = executor
        self._work = work
        self.caller = caller
        self.limits: dict[Hashable, int] = {(caller.owner, caller.key): THREADS_PER_CALLER}
        if caller.bound is not None:
            self.limits[caller.bound] = caller.bound.size
        self.has_thread = False
        self.is_retry = False
        self.delays_exit = True
        self.wakes_caller = False

    def cancel(self) -> bool:
        abandoned_calls.add(self)
        self.add_done_callback(abandoned_calls.discard)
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


abandoned_calls: Final[set[_Call]] = set()
"""The unfinished calls for which nobody waits any more. Usually there are none, which spares each run a search."""


@dataclass(slots=True)
class _Places:
    """A limited number of places for calls, and the calls that wait for one, in the order of their arrival.

    :ivar spare: the calls that run beside full places: one for each retry among those, and ``spare_size`` at most.
    :ivar starved: the owners and keys whose attempts timed out waiting here, each with what runs it again.
    :ivar reported: the log has said that hung calls hold the places.
    """

    size: int
    spare_size: int = 0
    taken: set[_Call] = field(default_factory=set)
    spare: set[_Call] = field(default_factory=set)
    waiting: OrderedDict[_Call, None] = field(default_factory=OrderedDict)
    starved: OrderedDict[Hashable, Callable[[], None]] = field(default_factory=OrderedDict)
    reported: bool = False

    @property
    def full(self) -> bool:
        return len(self.taken) >= self.size

    @property
    def has_spare(self) -> bool:
        # While any place serves a healthy key, the others get their turn within the bound.
        stuck = all(call.is_retry or call in abandoned_calls for call in self.taken)
        # If many keys hang, the service has stalled, and further calls would only hang too.
        few_keys = stuck and len({call.caller.key for call in self.taken}) <= self.size // 2
        return few_keys and len(self.spare) < min(self.spare_size, sum(call.is_retry for call in self.taken))

    def enter(self, call: _Call) -> bool:
        """Give a call a place, or let it wait; return whether it has one."""
        if call in self.taken or call in self.spare:
            return True
        if not self.full:
            self.taken.add(call)
        elif not call.is_retry and self.has_spare:
            self.spare.add(call)
        else:
            self.waiting[call] = None
        return call not in self.waiting

    def leave(self, call: _Call) -> None:
        self.waiting.pop(call, None)
        self.taken.discard(call)
        self.spare.discard(call)

    def advance(self) -> _Call | None:
        """Give a place to the first waiting call that can have one, and return that call."""
        if not self.waiting or (self.full and not self.has_spare):
            return None
        following = next((each for each in self.waiting if not (self.full and each.is_retry)), None)
        if following is not None:
            del self.waiting[following]
            self.enter(following)
        return following

    def wake_starved(self) -> None:
        """Wake one key for a thread that has become free, and all keys once no call is hung."""
        count = 1
        if self.taken.isdisjoint(abandoned_calls):
            count, self.reported = len(self.starved), False
        for _ in range(min(count, len(self.starved))):
            _, wake = self.starved.popitem(last=False)
            wake()


_Inbox: TypeAlias = SimpleQueue[_Call | None]
"""The next call of one thread; None ends the thread."""


class ThreadPool(futures.ThreadPoolExecutor):
    """Derives from the standard pool only because asyncio accepts no other default. Its threads are daemons.

    :ivar exit_seconds: how long :meth:`shutdown` waits.
    """

    def __init__(self) -> None:
        super().__init__()
        self.exit_seconds = EXIT_SECONDS
        self._lock = threading.Lock()
        self._places: dict[Hashable, _Places] = {}
        self._idle: list[_Inbox] = []
        self._closed = False

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> futures.Future[T]:
        call = _Call(self, partial(fn, *args, **kwargs), current_caller.get())
        with self._lock:
            own = self._places.get((call.caller.owner, call.caller.key))
            call.is_retry = own is not None and not own.taken.isdisjoint(abandoned_calls)
            try:
                self._admit(call)
            except RuntimeError:  # no thread can be started
                self._release(call)
                raise
        if not call.has_thread and (limit := call.caller.impatient_limit) is not None:
            with suppress(RuntimeError):  # the attempt is over
                limit.reschedule(0)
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
        """Remove an abandoned call that has not begun, and report a bound that hung calls have filled."""
        bound = call.caller.bound
        with self._lock:
            places = self._places.get(bound)
            hung = len(places.taken & abandoned_calls) if places is not None and places.full else 0
            if not call.has_thread:
                call.caller.starved |= hung > 0
                self._release(call)
            elif places is not None:
                self._admit_waiting(places)
            if bound is None or places is None or places.reported or not (call.caller.starved or hung == bound.size):
                return
            places.reported = True
        text = f"hung blocking calls leave the controller no thread, so further calls wait; {REMEDY}"
        _log.warning(text, controller=bound.controller, threads=bound.size, hung=hung)

    def unfinished(self) -> set[_Call]:
        with self._lock:
            calls = {call for places in self._places.values() for call in (*places.taken, *places.waiting)}
        return {call for call in calls if not call.done()}

    def hung_calls(self, caller: Caller) -> list[_Call]:
        """Return the calls that attempts for the same key have left behind when the runtime cut them off."""
        with self._lock:
            places = self._places.get((caller.owner, caller.key))
            calls = () if places is None else places.taken
            return [call for call in calls if call in abandoned_calls and call.caller.cut_off]

    def starve(self, caller: Caller, wake: Callable[[], None]) -> None:
        """Put a key in line for a free thread, if its controller still has none."""
        with self._lock:
            if (places := self._places.get(caller.bound)) is not None and places.full:
                places.starved[caller.owner, caller.key] = wake

    def is_starved(self, caller: Caller) -> bool:
        """Whether a key is in line for a free thread. It leaves the line if there is one."""
        with self._lock:
            if (places := self._places.get(caller.bound)) is None:
                return False
            if not places.full:
                places.starved.pop((caller.owner, caller.key), None)
            return (caller.owner, caller.key) in places.starved

    def _admit(self, call: _Call) -> None:
        """Start a call once it has a place within each of its limits."""
        for name, size in call.limits.items():
            if name not in self._places:
                self._places[name] = _Places(size, SPARE_THREADS if name is call.caller.bound else 0)
            if not self._places[name].enter(call):
                call.caller.waited |= name is call.caller.bound
                return
        inbox = self._idle.pop() if self._idle else self._start_thread()
        call.has_thread = True
        inbox.put(call)

    def _admit_waiting(self, places: _Places) -> None:
        while (following := places.advance()) is not None:
            self._admit(following)

    def _release(self, call: _Call) -> None:
        """Pass the places of a call on. The controller's goes first, so that one key cannot keep it."""
        for name in reversed(call.limits):
            if (places := self._places.get(name)) is None:
                continue
            places.leave(call)
            self._admit_waiting(places)
            if call.has_thread and (places.starved or places.reported):
                places.wake_starved()
            if not places.taken and not places.spare:
                del self._places[name]

    def _start_thread(self) -> _Inbox:
        inbox: _Inbox = SimpleQueue()
        start_thread(partial(self._serve, inbox), "blocking call")
        return inbox

    def _serve(self, inbox: _Inbox) -> None:
        while (call := self._next_call(inbox)) is not None:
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
            if self._idle and self._closed:
                self._idle.pop().put(None)

    def _next_call(self, inbox: _Inbox) -> _Call | None:
        """Wait for a thread's next call; None ends the thread, and with it the connections that SDKs keep there."""
        with suppress(Empty):
            return inbox.get(timeout=_IDLE_SECONDS)
        with self._lock:
            if len(self._idle) > THREADS_PER_CALLER and inbox in self._idle:
                self._idle.remove(inbox)
                return None
        return inbox.get()
