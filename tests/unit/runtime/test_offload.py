"""Threads for blocking work, and that credentials never wait for one."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from fivespot.runtime.clock import DedicatedOffload
from fivespot.runtime.manager.entrypoint import open_manager
from support.busy_machine import HANG_SECONDS
from support.faulty_servers import Exchange, serving


def kubeconfig(server: str, user: str) -> str:
    """Return a kubeconfig that impersonates a user: without TLS, a token would not be sent."""
    return json.dumps(
        {
            "current-context": "c",
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
            "clusters": [{"name": "c", "cluster": {"server": server}}],
            "users": [{"name": "u", "user": {"as": user}}],
        }
    )


async def test_a_dedicated_thread_returns_its_result_or_raises_its_error() -> None:
    assert await DedicatedOffload().run(threading.get_ident) != threading.get_ident()
    with pytest.raises(ValueError, match="invalid literal"):
        await DedicatedOffload().run(int, "x")


async def test_cancelling_does_not_wait_for_a_dedicated_thread() -> None:
    release, before = threading.Event(), set(threading.enumerate())
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await DedicatedOffload().run(release.wait)
    (thread,) = set(threading.enumerate()) - before
    release.set()
    thread.join()


CANCELS_AND_ENDS = """
import asyncio, threading, time
from fivespot.runtime.clock import ThreadOffload

def work():
    began.set()
    while threading.main_thread().is_alive():
        time.sleep(0.01)
    time.sleep(0.1)
    print("finished", flush=True)

async def main():
    call = asyncio.ensure_future(ThreadOffload().run(work))
    await asyncio.to_thread(began.wait)
    call.cancel()

began = threading.Event()
asyncio.run(main())
"""


def test_a_process_that_ends_lets_a_cancelled_offload_finish() -> None:
    output = subprocess.check_output([sys.executable, "-c", CANCELS_AND_ENDS], text=True, timeout=HANG_SECONDS)
    assert output == "finished\n"


async def test_credentials_are_renewed_while_a_programs_work_occupies_all_threads(tmp_path: Path) -> None:
    async def respond(exchange: Exchange) -> None:
        await exchange.answer(200 if exchange.headers.get("impersonate-user") == "renewed" else 401, b"{}")

    file, release = tmp_path / "kubeconfig", threading.Event()
    async with serving(respond) as wire:
        file.write_text(kubeconfig(wire.url, "first"))
        async with open_manager("busy", kubeconfig=str(file)) as manager, asyncio.TaskGroup() as work:
            for _ in range(20):
                work.create_task(manager.context.offload.run(release.wait))
            await asyncio.sleep(0)
            file.write_text(kubeconfig(wire.url, "renewed"))
            try:
                async with asyncio.timeout(10):
                    assert await manager.context.client.raw("GET", "/version") == b"{}"
            finally:
                release.set()
