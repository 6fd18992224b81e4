"""When the work queue's timer fires, how long a failed key waits, and which getter is woken."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable

import pytest

from fivespot.runtime.clock import SystemClock
from fivespot.runtime.errors import QueueShutDownError
from fivespot.runtime.objects import Key
from fivespot.runtime.workqueue import Backoff, WorkQueue

from .queues import A, B, C, make, now
from .recorder import RecordingMetrics

pytestmark = pytest.mark.virtual_time


class SkewedClock(SystemClock):
    """The loop's clock plus ``skew``: timers seem to fire late if that is positive, and early if it is negative."""

    skew = 0.0

    def monotonic(self) -> float:
        return super().monotonic() + self.skew


def record_timers(monkeypatch: pytest.MonkeyPatch) -> list[asyncio.TimerHandle]:
    loop, timers = asyncio.get_running_loop(), []
    call_later = loop.call_later

    def recording(seconds: float, callback: Callable[..., object], *args: object) -> asyncio.TimerHandle:
        timers.append(call_later(seconds, callback, *args))
        return timers[-1]

    monkeypatch.setattr(loop, "call_later", recording)
    return timers


async def waiting_getters(queue: WorkQueue[Key], count: int) -> list[asyncio.Task[Key]]:
    getters = [asyncio.create_task(queue.get()) for _ in range(count)]
    await asyncio.sleep(0)
    return getters


# The timer


async def test_each_delay_ends_at_its_own_instant_in_whatever_order_they_were_asked_for() -> None:
    queue = make()
    await asyncio.sleep(100)
    for key, seconds in ((A, 10), (B, 0.25), (C, 20)):
        queue.add_after(key, seconds)
    assert [(await queue.get(), now()) for _ in range(3)] == [(B, 100.25), (A, 110), (C, 120)]
    queue.add_after(Key("one", "last"), 5)
    assert (await queue.get(), now()) == (Key("one", "last"), 125)


async def test_a_timer_whose_key_was_added_meanwhile_ends_no_other_delay() -> None:
    queue = make()
    queue.add_after(A, 5)
    queue.add_after(B, 10)
    queue.add(A)
    assert [(await queue.get(), now()) for _ in range(2)] == [(A, 0), (B, 10)]


async def test_due_and_ready_keys_follow_a_delay_to_its_end() -> None:
    queue = make()
    await asyncio.sleep(100)
    queue.add_after(A, 5)
    queue.add(B)
    assert [queue.due(key) for key in (A, B, C)] == [105, -math.inf, math.inf]
    assert queue.ready_keys() == [B]
    await asyncio.sleep(6)
    assert sorted(queue.ready_keys()) == [A, B]


async def test_one_timer_serves_all_delays_and_a_shutdown_cancels_it(monkeypatch: pytest.MonkeyPatch) -> None:
    queue, timers = make(), record_timers(monkeypatch)
    for number, seconds in enumerate((10, 10, 20, 5, 5)):
        queue.add_after(Key("one", str(number)), seconds)
    assert [(timer.when(), timer.cancelled()) for timer in timers] == [(10, True), (5, False)]
    queue.shut_down()
    assert timers[-1].cancelled()


async def test_a_reopened_queue_ends_delays_beyond_the_timer_that_its_shutdown_cancelled() -> None:
    queue = make()
    queue.add_after(A, 5)
    queue.shut_down()
    queue.reopen()
    queue.add_after(B, 10)
    assert (await queue.get(), now()) == (B, 10)


async def test_a_far_deadline_is_reached_in_steps_of_a_day(monkeypatch: pytest.MonkeyPatch) -> None:
    queue, timers = make(), record_timers(monkeypatch)
    queue.add_after(A, 200_000)
    assert (await queue.get(), now()) == (A, 200_000)
    assert [timer.when() for timer in timers] == [86_400, 172_800, 200_000]


async def test_a_timer_that_fires_slightly_early_ends_its_delay() -> None:
    clock = SkewedClock()
    queue = make(clock=clock)
    queue.add_after(A, 5)
    clock.skew = -0.001
    assert (await queue.get(), now()) == (A, 5)


async def test_a_timer_that_fires_late_ends_all_delays_that_are_over_by_then() -> None:
    clock, metrics = SkewedClock(), RecordingMetrics()
    queue = make(clock=clock, metrics=metrics)
    for key, seconds in ((A, 5), (B, 7), (C, 8)):
        queue.add_after(key, seconds)
    clock.skew = 2
    assert await queue.get() == A
    assert (queue.ready_keys(), metrics.adds, metrics.waits) == ([B], 2, [0])


async def test_other_tasks_run_after_every_two_thousand_delays_that_end_together() -> None:
    queue = make()
    for number in range(2_100):
        queue.add_after(Key("one", str(number)), 5)
    await queue.get()
    assert len(queue) == 1_999
    await asyncio.sleep(0)
    assert (len(queue), now()) == (2_099, 5)


# The back-off


async def test_the_default_back_off_begins_at_five_milliseconds_less_a_jitter() -> None:
    queue = make()
    waits = [queue.add_rate_limited(key) for key in (A, B, C)]
    assert all(0.004 <= wait < 0.005 for wait in waits)
    assert len(set(waits)) == 3


@pytest.mark.parametrize(("unreached", "waits"), [(False, [1, 2, 4, 8]), (True, [1, 2, 3, 3])])
async def test_waits_for_a_server_that_is_not_reached_stop_growing_early(unreached: bool, waits: list[int]) -> None:
    queue = make(backoff=Backoff(base=1, connect_cap=3, jitter=0))
    for wait in waits:
        started = now()
        assert queue.add_rate_limited(A, unreached=unreached) == wait
        queue.done(await queue.get())
        assert now() - started == wait


async def test_an_outage_does_not_lengthen_the_wait_after_the_next_other_failure() -> None:
    queue = make(backoff=Backoff(base=1, jitter=0))
    for _ in range(3):
        queue.add_rate_limited(A, unreached=True)
        queue.done(await queue.get())
    assert queue.add_rate_limited(A) == 1


async def test_a_wish_to_wait_counts_beyond_the_cap_for_outages() -> None:
    queue = make(backoff=Backoff(base=1, cap=60, connect_cap=3, jitter=0))
    assert queue.add_rate_limited(A, at_least=40, unreached=True) == 40


async def test_a_failure_during_the_back_off_is_a_retry_that_waits_for_the_rest_of_it() -> None:
    metrics = RecordingMetrics()
    queue = make(metrics=metrics, backoff=Backoff(base=8, jitter=0))
    queue.add_rate_limited(A)
    await asyncio.sleep(3)
    assert queue.add_rate_limited(A) == 5
    assert (queue.failures(A), metrics.retries, metrics.adds) == (1, 2, 0)


# Getters


@pytest.mark.parametrize("seconds", [0, 5])
async def test_each_key_wakes_the_getter_that_has_waited_longest(seconds: int) -> None:
    queue = make()
    first, second, third = await waiting_getters(queue, 3)
    queue.add_after(A, seconds)
    queue.add_after(C, seconds)
    assert [await first, await second] == [A, C]
    assert not third.done()
    queue.add(B)
    assert await third == B


async def test_a_key_that_is_wanted_again_wakes_a_getter_when_it_is_handed_back() -> None:
    queue = make()
    queue.add(A)
    await queue.get()
    (getter,) = await waiting_getters(queue, 1)
    queue.add(A)
    await asyncio.sleep(1)
    assert not getter.done()
    queue.done(A)
    assert await getter == A


@pytest.mark.parametrize(
    "happen",
    [lambda queue: queue.add(A), lambda queue: queue.add_after(A, 1), lambda queue: queue.done(A)],
    ids=["added", "due", "done"],
)
async def test_a_getter_keeps_its_place_while_no_key_gets_ready(happen: Callable[[WorkQueue[Key]], None]) -> None:
    queue = make()
    queue.add(A)
    await queue.get()
    first, second = await waiting_getters(queue, 2)
    happen(queue)
    await asyncio.sleep(2)
    queue.add(B)
    queue.add(C)
    assert [await first, await second] == [B, C]


async def test_one_key_does_not_wake_every_getter() -> None:
    """A getter that is woken in vain waits anew, behind the others."""
    queue = make()
    first, second = await waiting_getters(queue, 2)
    queue.add(A)
    assert await queue.get() == A
    await asyncio.sleep(1)
    queue.add(B)
    queue.add(C)
    assert [await second, await first] == [B, C]


async def test_a_key_passes_over_a_getter_that_was_cancelled_just_before() -> None:
    queue = make()
    first, second = await waiting_getters(queue, 2)
    first.cancel()
    queue.add(A)
    assert await second == A
    assert first.cancelled()


async def test_a_cancelled_getter_passes_on_no_wake_up_for_a_key_that_is_gone() -> None:
    queue = make()
    first, second, third = await waiting_getters(queue, 3)
    queue.add(A)
    first.cancel()
    assert await queue.get() == A
    await asyncio.sleep(1)
    queue.add(B)
    queue.add(C)
    assert [await second, await third] == [B, C]


async def test_a_shutdown_ends_every_waiting_getter_even_one_that_was_woken_for_a_key() -> None:
    queue = make()
    getters = await waiting_getters(queue, 3)
    queue.add(A)
    queue.shut_down()
    for getter in getters:
        with pytest.raises(QueueShutDownError):
            await getter


async def test_a_flow_at_its_limit_wakes_a_getter_for_each_key_that_is_handed_back() -> None:
    queue = make()
    queue.per_turn = 2
    keys = [Key("one", name) for name in "abcde"]
    getters = await waiting_getters(queue, 5)
    for key in keys:
        queue.add(key)
    for finished, running in (([], 2), (keys[:2], 4), (keys[2:3], 5)):
        for key in finished:
            queue.done(key)
        await asyncio.sleep(1)
        assert [getter.result() for getter in getters if getter.done()] == keys[:running]
