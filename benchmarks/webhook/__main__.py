"""Compare a validating webhook on fivespot.runtime with the same on controller-runtime (Go) and kopf.

Each program refuses a ConfigMap without ``data.owner``. The programs take turns; in each turn some TLS connections send
the review of a creation, each as soon as its last one is answered. Every answer is checked.
"""

from __future__ import annotations

import argparse
import asyncio
import hashlib
import json
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from contextlib import ExitStack
from functools import partial
from math import ceil
from pathlib import Path
from statistics import median

import trustme

from benchmarks._process import MeasuredProcess
from benchmarks._report import REPOSITORY, parser, positive, progress, report
from benchmarks.peers.programs import PEERS
from controlplane.build import build_once
from controlplane.versions import cache_root
from fivespot.apiserver import ApiServer, HttpListener, kubeconfig

_HERE = Path(__file__).parent
_LENGTH = re.compile(rb"(?i)content-length: *(\d+)")
_START_SECONDS = 120


def _kopf_python() -> str:
    """Return an interpreter with kopf, which is installed once for each state of its lock file."""
    lock = REPOSITORY / "requirements" / "kopf.txt"
    folder = cache_root() / "programs" / f"kopf-{hashlib.sha256(lock.read_bytes()).hexdigest()[:16]}"

    def install() -> None:
        uv = Path(sys.executable).with_name("uv")
        subprocess.run([uv, "venv", "--quiet", "--allow-existing", "--python", sys.executable, folder], check=True)
        subprocess.run([uv, "pip", "sync", "--quiet", "--require-hashes", "--python", folder, lock], check=True)

    build_once(folder / "bin" / "kopf", "kopf", "ten seconds", install, lock="kopf", say=progress)
    return str(folder / "bin" / "python")


def _request(data: dict[str, str]) -> bytes:
    kind = {"group": "", "version": "v1", "kind": "ConfigMap"}
    resource = {"group": "", "version": "v1", "resource": "configmaps"}
    metadata = {"name": "a", "namespace": "default", "uid": "1", "labels": {"app": "shop", "tier": "web"}}
    request = {
        "uid": "705ab4f5-6393-11e8-b7cc-42010a800002",
        "kind": kind,
        "requestKind": kind,
        "resource": resource,
        "requestResource": resource,
        "name": "a",
        "namespace": "default",
        "operation": "CREATE",
        "dryRun": False,
        "oldObject": None,
        "userInfo": {"username": "ann", "groups": ["system:authenticated"]},
        "object": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data},
    }
    body = json.dumps({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}).encode()
    head = "POST /validate--v1-configmap HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
    return f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + body


async def _ask(port: int, tls: ssl.SSLContext, count: int, *, allowed: bool = True) -> list[float]:
    """Send reviews on one connection; return the seconds that each took."""
    data = {f"setting-{number}": "x" * 40 for number in range(20)}
    request = _request(data | {"owner": "ann"} if allowed else data)
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=tls)
    taken = []
    try:
        for _ in range(count):
            began = time.perf_counter()
            writer.write(request)
            head = await reader.readuntil(b"\r\n\r\n")
            length = _LENGTH.search(head)
            body = await reader.readexactly(int(length[1]) if length else 0)
            taken.append(time.perf_counter() - began)
            if head[9:12] != b"200" or json.loads(body)["response"]["allowed"] is not allowed:
                raise RuntimeError(f"the wrong answer: {head + body!r}")
    finally:
        writer.transport.abort()
    return taken


async def _await_start(port: int, tls: ssl.SSLContext, process: MeasuredProcess) -> None:
    deadline = time.monotonic() + _START_SECONDS
    while True:
        try:
            await _ask(port, tls, 1, allowed=False)
        except (OSError, RuntimeError) as error:
            if process.ended or time.monotonic() > deadline:
                raise RuntimeError(f"it does not answer; its log ends:\n{process.log.read_text()[-2000:]}") from error
            await asyncio.sleep(0.2)
        else:
            return


async def _measure(
    commands: dict[str, list[str]], folder: Path, given: argparse.Namespace
) -> dict[str, dict[str, list[float]]]:
    authority, tls = trustme.CA(), ssl.create_default_context()
    certificate = authority.issue_cert("127.0.0.1")
    certificate.private_key_pem.write_to_path(folder / "tls.key")
    certificate.cert_chain_pems[0].write_to_path(folder / "tls.crt")
    authority.configure_trust(tls)
    samples: dict[str, dict[str, list[float]]] = defaultdict(partial(defaultdict, list))
    # kopf answers only for resources that it has discovered on a server.
    async with ApiServer() as server, HttpListener(server) as listener:
        (folder / "kubeconfig").write_text(kubeconfig(listener.url, token="none"))
        with ExitStack() as stack:
            running = {name: _start(stack, name, command, folder) for name, command in commands.items()}
            for port, process in running.values():
                await _await_start(port, tls, process)
                await _ask(port, tls, 200)
            for number in range(given.turns):
                for name, (port, process) in running.items():
                    progress(f"turn {number + 1} of {given.turns}: {name}")
                    cpu, began = process.cpu, time.perf_counter()
                    each = ceil(given.requests / given.connections)
                    parts = await asyncio.gather(*(_ask(port, tls, each) for _ in range(given.connections)))
                    wall, taken = time.perf_counter() - began, sorted(one for part in parts for one in part)
                    samples["requests a second"][name].append(len(taken) / wall)
                    samples["p50 (ms)"][name].append(median(taken) * 1000)
                    samples["p99 (ms)"][name].append(taken[ceil(len(taken) * 0.99) - 1] * 1000)
                    samples["CPU time of a request (µs)"][name].append((process.cpu - cpu) / len(taken) * 1e6)
                    samples["memory (MiB)"][name].append(process.memory())
    return samples


def _start(stack: ExitStack, name: str, command: list[str], folder: Path) -> tuple[int, MeasuredProcess]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port: int = free.getsockname()[1]
    log, environ = folder / f"{name}.log", {"KUBECONFIG": str(folder / "kubeconfig")}
    errors = stack.enter_context(log.open("wb"))
    process = stack.enter_context(subprocess.Popen([*command, str(port), str(folder)], env=environ, stderr=errors))
    stack.callback(process.kill)
    return port, MeasuredProcess(process, log)


def main() -> None:
    options = parser("webhook", __doc__)
    for flag, default, meaning in (
        ("--requests", 10_000, "reviews in each turn"),
        ("--connections", 8, "reviews at the same time"),
        ("--turns", 3, "turns of each program"),
    ):
        options.add_argument(flag, type=positive, default=default, metavar="N", help=f"{meaning} (default: {default})")
    given = options.parse_args()
    commands = {
        "fivespot": [sys.executable, str(_HERE / "on_fivespot.py")],
        "controller-runtime": [*PEERS["controller-runtime"]().command, "webhook"],
        "kopf": [_kopf_python(), str(_HERE / "on_kopf.py")],
    }
    with tempfile.TemporaryDirectory() as folder:
        samples = asyncio.run(_measure(commands, Path(folder), given))
    rows = [{"what": what} | {name: median(each) for name, each in values.items()} for what, values in samples.items()]
    report(
        given, f"{given.requests:,} reviews on {given.connections} connections, medians of {given.turns} turns", rows
    )


if __name__ == "__main__":
    main()
