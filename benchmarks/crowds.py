"""Measure the manager's CPU time for many hosts at one address, and for owners' pages during an opening.

Each case creates the hosts, starts the manager, opens the schedule, closes it, and deletes the hosts. It runs on the
embedded cluster in virtual time. The time of the API server and of the simulated Cluster API is left out.

During the opening, "ui" is what ``--ui`` adds, and "pages" what the open pages of the owners add to that. Their share
is of the opening with ``--ui``. All three are measured in one run, so it depends little on the load of the computer.
"""

from __future__ import annotations

import asyncio
import os
import sys
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from contextvars import Context, ContextVar
from pathlib import Path
from typing import Any, NamedTuple

from aiohttp.test_utils import make_mocked_request

from fivespot.api import names
from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Manager, Resource, configure_logging
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi import SIMULATED
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.faults import Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.testing.virtual_time import VirtualTimeLoop, run_virtual
from fivespot.ui import UiSettings, WebUi
from fivespot.ui.server import STREAMS
from fivespot.ui.viewers import Viewer

from ._report import Row, cell, parser, positive, progress, report

Json = dict[str, Any]

_HOURS = shipped_resource("TimeBasedSpotSchedule")
_OPENING, _CLOSE = 3600, 7200
_JOIN_SECONDS = 180
_PARTY: ContextVar[str] = ContextVar("party", default="others")


class _Case(NamedTuple):
    """:param lent: whether all hosts get a Machine. Those that contest one address do not."""

    one_address: bool
    labelled: bool = False
    ids: bool = True
    lent: bool = True
    pages: bool = False


_CASES = {
    "own": _Case(one_address=False, pages=True),
    "shared": _Case(one_address=True, labelled=True),
    "copied": _Case(one_address=True, lent=False),
    "one-server": _Case(one_address=True, ids=False, lent=False),
}


class _AccountingLoop(VirtualTimeLoop):
    """Books CPU time to the party whose task is running. A task inherits the party of the one that made it."""

    def __init__(self) -> None:
        self.seconds: defaultdict[str, float] = defaultdict(float)
        self._running, self._since = "others", time.process_time()
        super().__init__()

    def call_soon(self, callback: Callable[..., object], *args: Any, context: Context | None = None) -> asyncio.Handle:  # type: ignore[override]
        return super().call_soon(self._run, callback, args, context=context)

    def _run(self, callback: Callable[..., object], args: tuple[Any, ...]) -> None:
        self._switch()
        callback(*args)

    def _switch(self) -> None:
        now = time.process_time()
        self.seconds[self._running] += now - self._since
        self._running, self._since = _PARTY.get(), now

    @contextmanager
    def party(self, name: str) -> Iterator[None]:
        before = _PARTY.set(name)
        self._switch()
        try:
            yield
        finally:
            _PARTY.reset(before)
            self._switch()

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        """The embedded server answers in the task of its client."""
        with self.party("others"):
            return await handler(request)


class _Owners:
    """Takes the Authorization header for the name of an owner."""

    def __init__(self, count: int) -> None:
        self.by_name = {name: Viewer(name, name) for name in map(_owner, range(count))}

    async def identify(self, authorization: str) -> Viewer:
        return self.by_name[authorization]


def main() -> int:
    """Print one row for each case."""
    options = parser("crowds", __doc__)
    options.add_argument("--hosts", type=positive, default=2000, help="default: %(default)s")
    options.add_argument("--owners", type=positive, default=STREAMS, help="default, and the most: %(default)s")
    options.add_argument("--only", choices=list(_CASES), action="append", help="repeatable; default: all")
    given = options.parse_args()
    with Path(os.devnull).open("wb") as nowhere:
        configure_logging(stream=nowhere)
        cases = given.only or _CASES
        rows = [run_virtual(_row(name, given.hosts, given.owners), loop_factory=_AccountingLoop) for name in cases]
    report(given, f"CPU seconds of the manager with {given.hosts} hosts of {given.owners} owners", rows)
    return 0


async def _row(name: str, hosts: int, owners: int) -> Row:
    case, loop = _CASES[name], asyncio.get_running_loop()
    assert isinstance(loop, _AccountingLoop)
    row: Json = {"addresses": name}

    async def phase(title: str, resource: Resource, done: Callable[[list[Json]], bool]) -> None:
        """Let time pass until the objects are as they should be, and note the cost since the phase before."""
        with loop.party("others"):
            for _ in range(50):
                await asyncio.sleep(60)
                if done([each.decode() for each in await client.list(resource)]):
                    break
            else:
                raise RuntimeError(f"the {title} of the case {name} does not end")
        row[title] = loop.seconds.pop("manager")
        if title == "opening" and case.pages:
            row["ui"], row["pages"] = loop.seconds["ui"], loop.seconds["pages"]
            row["pages' share"] = row["pages"] / (row[title] + row["ui"])
        loop.seconds.clear()
        progress(", ".join(f"{column} {cell(value)}" for column, value in row.items()))

    def run(machines: list[Json]) -> bool:
        running = sum(each.get("status", {}).get("phase") == "Running" for each in machines)
        return running == len(machines) and (running == hosts or not case.lent)

    async with EmbeddedCluster(stride=600) as cluster, EmbeddedSystem(cluster) as system:
        client = cluster.client
        cluster.faults.add(Rule(loop))
        await system.add_cluster("default")
        window = {"days": ["mon"], "start": "01:00", "end": "02:00"}
        await client.create(_HOURS, _body(_HOURS, "night", {"windows": [window]}))
        for number in range(hosts):
            await client.create(SCHEDULED_MACHINES, _host(case, number, _owner(number % owners)))
        await system.sleep_until(_OPENING - 600)
        with loop.party("manager"):
            async with system.manager() as running:
                await phase("start", SCHEDULED_MACHINES, lambda found: all("status" in each for each in found))
                await system.sleep_until(_OPENING - 30)
                async with _open_pages(loop, running.manager, owners if case.pages else 0):
                    await system.sleep_until(_OPENING)
                    loop.seconds.clear()
                    await phase("opening", MACHINES, run)
                await system.sleep_until(_CLOSE)
                await phase("close", MACHINES, lambda found: not found)
                with loop.party("others"):
                    for host in await client.list(SCHEDULED_MACHINES):
                        await client.delete(SCHEDULED_MACHINES, host.key, uid=host.head.uid)
                        # At kubectl's pace the manager sees each deletion by itself.
                        await asyncio.sleep(0.05)
                await phase("deletion", SCHEDULED_MACHINES, lambda found: not found)
    return row


@asynccontextmanager
async def _open_pages(loop: _AccountingLoop, manager: Manager, count: int) -> AsyncIterator[None]:
    """Serve the web UI from the manager's cache, and keep the page of each owner open."""

    async def discard(_: bytes) -> None:
        await asyncio.sleep(0)

    if not count:
        yield
        return
    context, owners = manager.context, _Owners(count)
    with loop.party("ui"):
        ui = WebUi(context.cache, context.client, context.offload, owners, UiSettings())
        tasks = [asyncio.create_task(ui.run(lambda _: None))]
        await asyncio.sleep(10)
    for name in owners.by_name:
        request = make_mocked_request("GET", "/stream?cards=1", {"authorization": name, "accept-encoding": "gzip"})
        with loop.party("pages"):
            stream = await ui.open_stream(request)
            tasks.append(asyncio.ensure_future(stream(discard)))
    yield
    if not all([task.cancel() for task in tasks]):  # noqa: C419 - each has to be cancelled
        raise RuntimeError("a page has ended early")
    await asyncio.wait(tasks)


def _name(number: int) -> str:
    return f"host-{number:05}"


def _owner(number: int) -> str:
    return f"owner-{number}@example.com"


def _body(resource: Resource, name: str, spec: Json, **metadata: Any) -> Json:
    metadata |= {"namespace": "default", "name": name}
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, "spec": spec}


def _host(case: _Case, number: int, owner: str) -> Json:
    address = "gateway.invalid" if case.one_address else f"{_name(number)}.invalid"
    server = {"address": address, "createAfterSeconds": _JOIN_SECONDS / 2 * (1 + number % 100 / 100)}
    spec = {
        "clusterName": "prod",
        "schedule": {"apiVersion": _HOURS.api_version, "kind": _HOURS.kind, "name": "night"},
        "gracefulShutdownTimeout": "0s",
        "owners": {"users": [owner]},
        "bootstrapSpec": {"apiVersion": SIMULATED.bootstrap.api_version, "kind": SIMULATED.bootstrap.kind, "spec": {}},
        "infrastructureSpec": {
            "apiVersion": SIMULATED.machine.api_version,
            "kind": SIMULATED.machine.kind,
            "spec": server,
        },
    } | ({"hostID": f"SN-{number}"} if case.ids else {})
    labels = {names.LABEL_SHARED_ADDRESS: "true"} if case.labelled else {}
    return _body(SCHEDULED_MACHINES, _name(number), spec, labels=labels)


if __name__ == "__main__":
    sys.exit(main())
