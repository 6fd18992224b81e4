"""A queue and its keys, for tests in virtual time."""

from __future__ import annotations

import asyncio
import random

from fivespot.runtime.clock import SystemClock
from fivespot.runtime.objects import Key
from fivespot.runtime.workqueue import WorkQueue

A, B, C = Key("one", "a"), Key("one", "b"), Key("two", "c")


def make(**settings: object) -> WorkQueue[Key]:
    return WorkQueue("test", **{"clock": SystemClock(), "rng": random.Random(1), **settings})  # type: ignore[arg-type]


def now() -> float:
    return asyncio.get_running_loop().time()


async def drain(queue: WorkQueue[Key]) -> list[Key]:
    keys = []
    while len(queue):
        keys.append(await queue.get())
    for key in keys:
        queue.done(key)
    return keys
