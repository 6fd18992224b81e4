"""Measure the memory of a manager with 10,000 active machines and their 30,000 children.

The manager runs as in a pod against the stub server, evaluates every machine and writes its status once. The baseline
is a process that holds the JSON of the same objects in a dict.
"""

from __future__ import annotations

import argparse
import asyncio
import subprocess
import sys
from datetime import datetime

from fivespot.runtime import Client, Resource, SystemClock
from fivespot.runtime.client import HttpTransport
from fivespot.runtime.client.auth import Access, Credentials
from fivespot.runtime.clock import InlineOffload, system_random
from fivespot.runtime.objects import decode_head

from ._manager import Build, running
from ._report import REPOSITORY, Row, parser, report, resident
from ._server import serving, serving_tls

RESOURCES = (
    Resource("5spot.finos.org", "v1beta1", "scheduledmachines", "ScheduledMachine"),
    Resource("cluster.x-k8s.io", "v1beta2", "machines", "Machine"),
    Resource("bootstrap.cluster.x-k8s.io", "v1beta1", "standinbootstraps", "StandInBootstrap"),
    Resource("infrastructure.cluster.x-k8s.io", "v1beta1", "standinmachines", "StandInMachine"),
)


def managed(count: int, scene: str = "fleet") -> float:
    """Return the MiB of an idle manager that has evaluated ``count`` machines."""
    with (
        serving_tls(scene, count) as account,
        running(Build(), account, "--controllers=scheduledmachine", "--disable-leader-election") as manager,
    ):
        manager.settle("Active", count)
        return manager.memory()


async def held(url: str) -> float:
    """Return the MiB by which this process grows when it holds the JSON of all objects."""

    async def load(now: datetime) -> Access:
        return Access(url)

    clock = SystemClock()
    transport = HttpTransport(Credentials(load, clock=clock, offload=InlineOffload()), user_agent="bench")
    client = Client(transport, clock=clock, rng=system_random(1))
    await client.raw("GET", "/version")
    before = resident()
    objects: dict[tuple[str, str, str], bytes] = {}
    for resource in RESOURCES:
        token = ""
        while True:
            page = await client.page(resource, limit=500, continue_token=token)
            for item in page.items:
                head = decode_head(item)
                objects[resource.plural, head.namespace, head.name] = bytes(item)
            token = page.continue_token
            if not token:
                break
    grown = resident() - before
    await client.close()
    return grown


def main() -> None:
    options = parser("memory", __doc__)
    options.add_argument("--machines", type=int, default=10_000, metavar="N")
    options.add_argument("--url", help=argparse.SUPPRESS)
    given = options.parse_args()
    if given.url:
        print(asyncio.run(held(given.url)))
        return
    count = given.machines
    with serving("fleet", count) as url:
        command = [sys.executable, "-m", "benchmarks.memory", "--url", url]
        floor = float(subprocess.run(command, cwd=REPOSITORY, stdout=subprocess.PIPE, check=True, text=True).stdout)
    empty, full, old = managed(0), managed(count), managed(count, "old fleet")
    rows: list[Row] = [
        _row("bytes in a dict", floor, count, floor),
        _row("manager, no machines", empty),
        _row(f"manager, {count} machines", full),
        _row("its growth", full - empty, count, floor),
        _row("manager, with full histories", old),
        _row("what they add to new ones", old - full),
    ]
    del given.url
    report(given, f"{count} ScheduledMachines and {3 * count} children of 2 to 3 kB", rows)


def _row(name: str, mib: float, count: int = 0, floor: float = 0.0) -> Row:
    row = {"what": name, "MiB": round(mib, 1)}
    if count:
        row |= {"bytes an object": round(mib * 2**20 / 4 / count), "of the bytes": mib / floor}
    return row


if __name__ == "__main__":
    main()
