"""Informers that a controller only reads delay its start, but do not prevent it."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from fivespot.runtime.errors import ForbiddenError, NotServedError
from fivespot.runtime.reconcile.unwatched import wait_for_unwatched
from unit.runtime.reconcile.fakes import FakeInformer

pytestmark = pytest.mark.virtual_time

FORBIDDEN = ForbiddenError(403, "Forbidden", "", request="list pods")


def informer(error=None, *, synced=False, released=False):
    made = FakeInformer(synced=synced)
    made.released = released
    if error is not None:
        made.fail(error, since=asyncio.get_running_loop().time())
    return made


async def waited(*informers):
    now = asyncio.get_running_loop().time
    began = now()
    async with asyncio.timeout(100):
        await wait_for_unwatched("notes", informers, SimpleNamespace(monotonic=now))
    return now() - began


async def test_synced_released_and_refused_informers_cause_no_wait():
    wrapped, released = RuntimeError(), informer(released=True)
    wrapped.__cause__ = NotServedError(404, "", "", request="list pods")
    assert await waited(informer(synced=True), released, informer(FORBIDDEN), informer(wrapped)) == 0


async def test_another_failure_is_given_half_a_minute():
    await asyncio.sleep(50)
    assert await waited(informer(FORBIDDEN), informer(OSError())) == pytest.approx(30)


async def test_a_slow_list_is_awaited_until_the_moment_that_it_ends():
    slow = informer()
    waiting = asyncio.create_task(waited(slow))
    await asyncio.sleep(20.25)
    slow.fail(OSError(), since=asyncio.get_running_loop().time())
    await asyncio.sleep(20.25)
    slow.sync()
    assert await waiting == pytest.approx(40.5)
    assert not slow.listeners
