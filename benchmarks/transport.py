"""Measure the CPU time of a request on the runtime's transport and on aiohttp's client, against a real API server.

Both read one small object over TLS, on 16 kept connections, and take turns. The runtime's transport exists because it
needs at least a quarter less.
"""

from __future__ import annotations

import asyncio
import ssl
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from statistics import median

import aiohttp

from controlplane import ControlPlane
from fivespot.runtime.client import HttpTransport, Request
from fivespot.runtime.client.auth import Access, Credentials
from fivespot.runtime.client.batch_loop import BatchLoop
from fivespot.runtime.client.reader import REQUEST_LIMITS
from fivespot.runtime.clock import InlineOffload, SystemClock

from ._report import Row, parser, progress, report

_PATH = "/api/v1/namespaces/default"
_AT_ONCE = 16


async def _cpu_per_request(get: Callable[[], Awaitable[int]], count: int) -> float:
    """Return the microseconds of CPU time per request, once the connections are open."""

    async def work(requests: int) -> None:
        for _ in range(requests):
            if (status := await get()) != 200:
                raise RuntimeError(f"GET {_PATH}: status {status}")

    await asyncio.gather(*(work(2) for _ in range(_AT_ONCE)))
    begun, each = time.process_time(), count // _AT_ONCE
    await asyncio.gather(*(work(each) for _ in range(_AT_ONCE)))
    return (time.process_time() - begun) * 1e6 / (each * _AT_ONCE)


async def _ours(access: Access, count: int) -> float:
    async def load(_: object) -> Access:
        return access

    credentials = Credentials(load, clock=SystemClock(), offload=InlineOffload())
    transport = HttpTransport(credentials, user_agent="bench")

    async def get() -> int:
        return (await transport.request(Request("GET", _PATH, REQUEST_LIMITS))).status

    try:
        return await _cpu_per_request(get, count)
    finally:
        await transport.close()


async def _aiohttp(access: Access, count: int) -> float:
    limits = aiohttp.ClientTimeout(
        total=REQUEST_LIMITS.total, sock_connect=REQUEST_LIMITS.connect, sock_read=REQUEST_LIMITS.read
    )
    async with aiohttp.ClientSession(
        access.server,
        connector=aiohttp.TCPConnector(ssl=access.tls or True),
        headers={"Authorization": access.authorization, "Accept-Encoding": "identity"},
        cookie_jar=aiohttp.DummyCookieJar(),
        timeout=limits,
    ) as session:

        async def get() -> int:
            async with session.get(_PATH) as response:
                await response.read()
                return response.status

        return await _cpu_per_request(get, count)


def main() -> None:
    options = parser("transport", __doc__)
    options.add_argument("--requests", type=int, default=3200, metavar="N")
    options.add_argument("--cycles", type=int, default=5, metavar="N")
    given = options.parse_args()
    clients = (
        ("aiohttp", _aiohttp, asyncio.SelectorEventLoop),
        ("fivespot without batches", _ours, asyncio.SelectorEventLoop),
        ("fivespot", _ours, BatchLoop),
    )
    found: defaultdict[str, list[float]] = defaultdict(list)
    with ControlPlane() as plane:
        access = Access(plane.url, f"Bearer {plane.token}", ssl.create_default_context(cafile=plane.ca_file))
        for number in range(given.cycles):
            progress(f"cycle {number + 1} of {given.cycles}")
            for name, measure, loop in clients:
                with asyncio.Runner(loop_factory=loop) as runner:
                    found[name].append(runner.run(measure(access, given.requests)))
    base = median(found["aiohttp"])
    rows: list[Row] = [
        {
            "client": name,
            "median": median(times),
            "least": min(times),
            "most": max(times),
            "ratio": median(times) / base,
        }
        for name, times in found.items()
    ]
    report(given, f"microseconds of CPU time per request, {_AT_ONCE} at once", rows)


if __name__ == "__main__":
    main()
