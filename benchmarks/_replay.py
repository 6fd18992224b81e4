"""Record the requests of a manager, and send them again from a program that does nothing else.

``record FILE FOLDER ARGUMENT...`` runs ``_pod`` and appends each request to the file. The caller adds an empty line
before each flip. ``replay FILE FOLDER`` opens the same watches, repeats both flips and prints their cost as JSON. It
encodes all bodies beforehand, and decodes neither responses nor watch events. Followed by a concurrency and a
number, it sends only the writes of so many machines, the most urgent first, and prints how long they took.
"""

from __future__ import annotations

import asyncio
import json
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import msgspec

from fivespot.runtime.client import connection
from fivespot.runtime.client.http import HttpTransport
from fivespot.runtime.client.transport import ByteStream, Request, Response, Transport
from fivespot.runtime.objects import replace

from . import _pod

_WORKERS = 32
"""As many as the machine controller has."""
_QUIET = 1.0
"""Seconds without a watch event after which all have arrived."""


def record(file: Path) -> None:
    """Run the manager with a transport that writes its requests to a file."""

    def note(request: Request) -> Request:
        with file.open("ab") as out:
            out.write(msgspec.json.encode(replace(request, permit=None)) + b"\n")
        return request

    class RecordingTransport(HttpTransport):
        async def request(self, request: Request) -> Response:
            return await super().request(note(request))

        async def stream(self, request: Request) -> ByteStream:
            return await super().stream(note(request))

    with patch.object(connection, "HttpTransport", RecordingTransport):
        _pod.run()


def _by_machine(requests: list[Request]) -> list[list[Request]]:
    """Group the writes by machine, without the preconditions and the names of Events, which hold only once."""
    found = defaultdict(list)
    for request in requests:
        if request.body is None or "/leases" in request.path:
            continue
        body: dict[str, Any] = json.loads(request.body)
        metadata = body.get("metadata", {})
        metadata.pop("resourceVersion", None)
        body.pop("preconditions", None)
        if "regarding" in body:
            metadata["name"] += f".{time.time_ns():x}"
        machine = request.name or body.get("regarding", metadata)["name"]
        found[machine].append(replace(request, body=msgspec.json.encode(body)))
    return [found[machine] for machine in sorted(found)]


def _by_urgency(requests: list[Request]) -> tuple[list[Request], list[Request], list[Request]]:
    """Split a machine's writes: those of the run that creates or deletes its Machine, later ones, and Events."""
    events = [request for request in requests if request.path.endswith("/events")]
    others = [request for request in requests if request not in events]
    end = next((at + 1 for at, request in enumerate(others) if request.method == "DELETE"), len(others))
    return others[:end], others[end:], events


class Replay:
    """Sends requests, and counts the lines of watches."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._events = 0
        self._last_machine = 0.0

    async def watch(self, request: Request) -> None:
        """Read a watch until cancelled, from the server's current state on."""
        query = {name: value for name, value in request.query.items() if name == "watch" or name.endswith("Selector")}
        stream = await self._transport.stream(replace(request, query=query))
        while await stream.readline():
            self._events += 1
        raise RuntimeError(f"{request.description} ended with status {stream.status}")

    async def flip(self, machines: list[list[Request]]) -> dict[str, float]:
        """Send the requests of each machine in their order; return the cost."""
        await self._settle()
        self._events, begun, waiting = 0, time.process_time(), iter(machines)
        await asyncio.gather(*(self._work(waiting) for _ in range(_WORKERS)))
        await self._settle()
        return {
            "CPU s per 1000": (time.process_time() - begun) * 1000 / len(machines),
            "requests": sum(map(len, machines)) / len(machines),
            "watch events": self._events / len(machines),
        }

    async def race(self, machines: list[list[Request]], concurrency: int) -> dict[str, float]:
        """Send the writes of all machines as fast as the server takes them; return the wall times."""
        stages, begun = zip(*map(_by_urgency, machines), strict=True), time.monotonic()
        for waiting in map(iter, stages):
            await asyncio.gather(*(self._work(waiting) for _ in range(concurrency)))
        return {"last Machine s": self._last_machine - begun, "whole flip s": time.monotonic() - begun}

    async def _work(self, machines: Iterator[list[Request]]) -> None:
        for requests in machines:
            for request in requests:
                response = await self._transport.request(request)
                if response.status >= 300:
                    raise RuntimeError(f"{request.description}: {response.body.decode()}")
                if "/machines" in request.path:
                    self._last_machine = time.monotonic()

    async def _settle(self) -> None:
        seen = None
        while seen != self._events:
            seen = self._events
            await asyncio.sleep(_QUIET)


async def replay(recording: bytes, concurrency: int | None = None, count: int | None = None) -> dict[str, float]:
    """Repeat the flips of a recording, and return their figures: with a concurrency the limit, else the cost."""
    start, on, off = map(msgspec.json.Decoder(Request).decode_lines, recording.split(b"\n\n"))
    watches = {} if concurrency else {each.path: each for each in (*start, *on) if "watch" in each.query}
    found: dict[str, float] = {}
    async with await connection.connect() as server, asyncio.TaskGroup() as tasks:
        program = Replay(server.transport)
        readers = [tasks.create_task(program.watch(request)) for request in watches.values()]
        for flip, requests in (("on", on), ("off", off)):
            machines = _by_machine(requests)[:count]
            figures = await (program.race(machines, concurrency) if concurrency else program.flip(machines))
            found |= {f"{flip}: {name}": value for name, value in figures.items()}
        for reader in readers:
            reader.cancel()
    return found


def main() -> None:
    action, file = sys.argv.pop(1), Path(sys.argv.pop(1))
    if action == "record":
        record(file)
    else:
        connection.SERVICE_ACCOUNT = Path(sys.argv[1])
        json.dump(asyncio.run(replay(file.read_bytes(), *map(int, sys.argv[2:]))), sys.stdout)


if __name__ == "__main__":
    main()
