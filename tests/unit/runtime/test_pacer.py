"""Workers wait after a stall, in order, and can be cancelled meanwhile."""

from __future__ import annotations

import asyncio
from functools import partial

import pytest

from fivespot.runtime.pacer import PacedWorker, Pacer


@pytest.mark.virtual_time
@pytest.mark.parametrize("begun", [False, True])
async def test_a_run_that_is_cancelled_while_it_is_held_cleans_up_and_holds_up_no_other(begun) -> None:
    steps = []
    pacer = Pacer(lambda: float(len(steps)))

    async def work(name):
        try:
            if begun:
                await asyncio.sleep(0)
        except asyncio.CancelledError:
            await asyncio.sleep(1)
            steps.append(f"{name} cleans up")
            raise
        steps.append(name)

    async def paced(name):
        await PacedWorker(pacer).run(partial(work, name))

    async with asyncio.TaskGroup() as group:
        tasks = {name: group.create_task(paced(name)) for name in "abcd"}
        await asyncio.sleep(0.01)
        assert steps == ["a"]
        tasks["b"].cancel()
    assert tasks["b"].cancelled()
    assert steps == ["a", "c", "d", *["b cleans up"] * begun]
