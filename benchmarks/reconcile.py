"""Measure a flip without HTTP: from the provider's event to the last status write, in one process.

The machine controller runs on a server in memory behind the transport, so the figures include neither sockets nor TLS;
``./dev bench machines`` has those. The baseline is the time that this server takes for the same requests. With
``--count`` the benchmark counts runs and calls of fivespot's functions in virtual time, so that the machine's load has
no part in them.
"""

from __future__ import annotations

import asyncio
import os
import sys
import time
from collections import Counter, defaultdict
from datetime import UTC, datetime
from pathlib import Path
from types import FrameType
from typing import Any

import msgspec

import fivespot
from fivespot.api import names
from fivespot.controllers.scheduledmachine.controller import build
from fivespot.runtime import Cache, Client, EventRecorder, ManagerContext, Metrics, SystemClock, configure_logging
from fivespot.runtime.cache import ReflectorSettings
from fivespot.runtime.client import Request, Response
from fivespot.runtime.clock import InlineOffload, LoopClock, system_random
from fivespot.runtime.manager import ControllerSettings
from fivespot.runtime.telemetry import EventLimits
from fivespot.testing.virtual_time import run_virtual

from ._report import Row, parser, report
from ._scenes import NAMESPACES, fleet
from ._server import merged

ROUNDS = 3
PROVIDERS = f"/apis/{names.PROVIDER_GROUP}/v1alpha1/playeds"
MACHINES = f"/apis/{names.API_VERSION}/{names.PLURAL}"

Json = dict[str, Any]


class Stream:
    """One open watch."""

    def __init__(self) -> None:
        self.status = 200
        self.headers: dict[str, str] = {}
        self._lines: asyncio.Queue[bytes] = asyncio.Queue()
        self.send = self._lines.put_nowait

    async def readline(self) -> bytes:
        return await self._lines.get()

    async def read_rest(self, limit: int) -> bytes:
        return b""

    async def close(self) -> None:
        """Nothing to close."""


class Server:
    """Objects as JSON, by collection and by namespace and name; enough of an API for one controller."""

    def __init__(self) -> None:
        self.objects: defaultdict[str, dict[str, Json]] = defaultdict(dict)
        self.watches: defaultdict[str, list[Stream]] = defaultdict(list)
        self.version = 1
        self.sent: list[Request] = []
        self.record = False

    async def request(self, request: Request) -> Response:
        if self.record:
            self.sent.append(request)
        await asyncio.sleep(0)
        collection, key = self.place(request.path)
        stored = self.objects[collection]
        if request.method == "GET" and not key:
            items = b",".join(map(msgspec.json.encode, stored.values()))
            return Response(200, {}, b'{"metadata":{"resourceVersion":"%d"},"items":[%s]}' % (self.version, items))
        if request.method == "POST":
            made = msgspec.json.decode(request.body or b"")
            meta = made["metadata"]
            meta |= {"uid": f"made-{self.version}", "creationTimestamp": "2026-01-01T00:00:00Z", "generation": 1}
            if collection.endswith("/events") or "dryRun" in request.query:
                return self._answer(made, 201)
            return self.put(collection, f"{meta['namespace']}/{meta['name']}", made, "ADDED")
        found = stored.get(key)
        if found is None:
            return Response(404, {}, b'{"kind":"Status","code":404,"reason":"NotFound","metadata":{}}')
        if request.method == "DELETE":
            self.put(collection, key, stored.pop(key), "DELETED")
            return Response(200, {}, b'{"kind":"Status","status":"Success","metadata":{}}')
        if request.method == "PATCH":
            return self.put(collection, key, merged(found, msgspec.json.decode(request.body or b"")), "MODIFIED")
        return self._answer(found, 200)

    async def stream(self, request: Request) -> Stream:
        stream = Stream()
        self.watches[self.place(request.path)[0]].append(stream)
        return stream

    async def close(self) -> None:
        """Nothing to close."""

    @staticmethod
    def place(path: str) -> tuple[str, str]:
        """Split a path into the collection and the key of the object."""
        parts = path.removesuffix("/status").split("/")
        if "namespaces" not in parts:
            return ("/".join(parts[:5]), f"/{parts[5]}") if len(parts) > 5 else (path, "")
        at = parts.index("namespaces")
        collection = "/".join([*parts[:at], parts[at + 2]])
        return collection, f"{parts[at + 1]}/{parts[at + 3]}" if len(parts) > at + 3 else ""

    def put(self, collection: str, key: str, body: Json, event: str) -> Response:
        """Store or remove an object, and send the change to the watches."""
        self.version += 1
        body["metadata"]["resourceVersion"] = str(self.version)
        if event != "DELETED":
            self.objects[collection][key] = body
        raw = msgspec.json.encode(body)
        line = b'{"type":"%s","object":%s}' % (event.encode(), raw)
        for watch in self.watches[collection]:
            watch.send(line)
        return Response(200, {}, raw)

    def _answer(self, body: Json, status: int) -> Response:
        self.version += 1
        body["metadata"]["resourceVersion"] = str(self.version)
        return Response(status, {}, msgspec.json.encode(body))


class Bench:
    """Inactive machines on a server in memory."""

    def __init__(self, count: int) -> None:
        self.server = Server()
        self.count = count
        children = ("/machines", "/standinbootstraps", "/standinmachines")
        for path, collection in fleet(count).items():
            for number in range(0 if path.endswith(children) else collection.count):
                body = msgspec.json.decode(collection.make(number))
                body.get("status", {}).pop("machineRef", None)
                if path == PROVIDERS:
                    body["status"]["active"] = False
                elif path == MACHINES:
                    body["status"] = {}
                meta = body["metadata"]
                self.server.put(path, f"{meta.get('namespace', '')}/{meta['name']}", body, "ADDED")

    async def measure(self, *, count: bool = False) -> list[Row]:
        clock = LoopClock(datetime(2027, 1, 4, tzinfo=UTC)) if count else SystemClock()
        rng = system_random(1)
        client, metrics = Client(self.server, clock=clock, rng=rng), Metrics(process=False)
        events = EventRecorder(
            client,
            controller="bench",
            instance="b",
            clock=clock,
            rng=rng,
            metrics=metrics,
            # Every round writes its events, so that all rounds do the same.
            limits=EventLimits(burst=10_000),
        )
        context = ManagerContext(
            client=client,
            cache=Cache(client, clock=clock, rng=rng, settings=ReflectorSettings(streaming=False)),
            clock=clock,
            rng=rng,
            offload=InlineOffload(),
            metrics=metrics,
            events=events,
            settings=ControllerSettings(),
        )
        rows: list[Row] = []
        async with context.cache:
            tasks = [asyncio.create_task(events.run()), asyncio.create_task(build(context).run())]
            await self._until("Inactive", events)
            for _ in range(6000):
                if all("launchCheckHash" in each["status"] for each in self.server.objects[MACHINES].values()):
                    break
                await asyncio.sleep(0.05)
            for active, phase in ((True, "Active"), (False, "Inactive")):
                rows.append(await (self._counted if count else self._flips)(active, phase, events))
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
        return rows

    async def _counted(self, active: bool, phase: str, events: EventRecorder) -> Row:
        package, calls = str(Path(fivespot.__file__).parent), Counter[str]()

        def note(frame: FrameType, event: str, argument: object) -> None:
            if event == "call" and frame.f_code.co_filename.startswith(package):
                calls[frame.f_code.co_qualname] += 1

        sys.setprofile(note)
        try:
            self._set_schedules(active)
            await self._until(phase, events)
        finally:
            sys.setprofile(None)
        return {
            "flip": "on" if active else "off",
            "runs": calls["MachineMetrics.finished"] / self.count,
            "calls": round(calls.total() / self.count),
        }

    async def _flips(self, active: bool, phase: str, events: EventRecorder) -> Row:
        best, floor = float("inf"), float("inf")
        for _ in range(ROUNDS):
            self.server.sent.clear()
            self.server.record = True
            begun = time.process_time()
            self._set_schedules(active)
            await self._until(phase, events)
            best = min(best, time.process_time() - begun)
            self.server.record = False
            floor = min(floor, await self._replayed(list(self.server.sent)))
            requests = len(self.server.sent) / self.count
            self._set_schedules(not active)
            await self._until("Inactive" if active else "Active", events)
        self._set_schedules(active)
        await self._until(phase, events)
        each = 1e6 / self.count
        return {
            "flip": "on" if active else "off",
            "requests": round(requests, 2),
            "us of CPU": round(best * each),
            "us of the server": round(floor * each),
            "ratio": best / floor,
        }

    async def _replayed(self, requests: list[Request]) -> float:
        """Return the CPU seconds that a server takes for these requests alone."""
        server = Server()
        server.objects.update({path: dict(stored) for path, stored in self.server.objects.items()})
        begun = time.process_time()
        for request in requests:
            await server.request(request)
        return time.process_time() - begun

    def _set_schedules(self, active: bool) -> None:
        for key, body in list(self.server.objects[PROVIDERS].items()):
            self.server.put(PROVIDERS, key, merged(body, {"status": {"active": active}}), "MODIFIED")

    async def _until(self, phase: str, events: EventRecorder) -> None:
        machines = self.server.objects[MACHINES]
        async with asyncio.timeout(120):
            while any(body.get("status", {}).get("phase") != phase for body in machines.values()):  # noqa: ASYNC110
                await asyncio.sleep(0.02)
            await events.flush(60)


def main() -> None:
    options = parser("reconcile", __doc__)
    options.add_argument("--machines", type=int, default=500, metavar="N")
    options.add_argument("--count", action="store_true", help="count runs and calls instead of CPU time")
    given = options.parse_args()
    with Path(os.devnull).open("wb") as nowhere:
        configure_logging(stream=nowhere)
        run = run_virtual if given.count else asyncio.run
        rows = run(Bench(given.machines).measure(count=given.count))
    report(given, f"{given.machines} machines in {NAMESPACES} namespaces flip; figures per machine", rows)


if __name__ == "__main__":
    main()
