"""A hook that fails is entered again after a back-off, and reported while it fails."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress
from itertools import pairwise
from types import SimpleNamespace

import pytest

from fivespot.runtime.reconcile.lifespan import Lifespan

pytestmark = pytest.mark.virtual_time


def started(hook, run=lambda: asyncio.sleep(1000), *, fatal=False):
    clock, rng = SimpleNamespace(monotonic=asyncio.get_running_loop().time), SimpleNamespace(random=lambda: 0.0)
    lifespan = Lifespan(asynccontextmanager(hook), lambda _: None, clock=clock, rng=rng, timeout=10)
    return lifespan, asyncio.create_task(lifespan.around(run, "notes", lambda _: fatal))


async def stop(task):
    task.cancel()
    await asyncio.wait([task], timeout=0.1)
    assert task.cancelled()


async def test_the_back_off_grows_until_the_hook_has_been_open_for_long():
    entries, lives = [], [0, 0, 55, 100, 0, 1000]

    async def hook():
        entries.append(asyncio.get_running_loop().time())
        async with asyncio.timeout(lives[len(entries) - 1]):
            yield

    await asyncio.sleep(100)
    _, task = started(hook)
    await asyncio.sleep(200)
    await stop(task)
    assert [later - earlier for earlier, later in pairwise(entries)] == pytest.approx([1, 2, 55 + 4, 100 + 1, 2])


@pytest.mark.parametrize("recovers", [False, True])
async def test_a_failure_counts_from_the_first_timeout_until_recovery_or_stop(recovers):
    available = asyncio.Event()

    async def hook():
        await available.wait()
        yield

    lifespan, task = started(hook)
    await asyncio.sleep(30)
    assert [bool(lifespan.failing_reason(limit)) for limit in (19, 20)] == [True, False]
    if recovers:
        available.set()
    await asyncio.sleep(1)
    assert bool(lifespan.failing_reason(0)) is not recovers
    await stop(task)
    assert not lifespan.failing_reason(0)


async def swallowing():
    with suppress(BaseException):
        yield


async def test_a_hook_cannot_swallow_a_stop():
    _, task = started(swallowing)
    await asyncio.sleep(1)
    await stop(task)


async def test_a_hook_cannot_swallow_an_error_of_the_controller():
    async def run():
        raise LookupError

    with pytest.raises(LookupError):
        await asyncio.wait_for(started(swallowing, run)[1], 0.1)


@pytest.mark.parametrize(("error", "fatal"), [(LookupError, True), (asyncio.CancelledError, False)])
async def test_only_a_fatal_error_of_the_hook_ends_the_controller(error, fatal):
    async def hook():
        yield
        raise error

    _, task = started(hook, lambda: asyncio.sleep(0), fatal=fatal)
    await asyncio.sleep(0.5)
    assert task.done() is fatal
    task.cancel()
    with pytest.raises(error):
        await task
