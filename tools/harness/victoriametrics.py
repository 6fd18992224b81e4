"""A real VictoriaMetrics on loopback, into which a test writes samples."""

from __future__ import annotations

import contextlib
import http.client
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path

from controlplane import free_ports
from controlplane.debian import fetch_program
from controlplane.process import Child, Watchdog, answers, await_ready


@contextlib.contextmanager
def victoriametrics_server(samples: str) -> Iterator[str]:
    """Run a single node and yield its URL.

    :param samples: in the text exposition format. Queries may take a few seconds to find them.
    :raises ProgramUnavailable: the program cannot be fetched.
    """
    program, [port] = fetch_program("victoria-metrics"), free_ports(1)
    folder = Path(tempfile.mkdtemp(prefix="fivespot-victoriametrics-"))
    command = [
        *(str(program.path), f"-httpListenAddr=127.0.0.1:{port}", f"-storageDataPath={folder / 'data'}"),
        *("-memory.allowedBytes=128MB", "-search.disableCache"),
    ]
    url = f"http://127.0.0.1:{port}"
    with contextlib.closing(Watchdog(folder)) as watchdog:
        child = Child("victoria-metrics", command, log=folder / "log", watchdog=watchdog, env=program.environment)
        child.start()
        try:
            await_ready(child, lambda: answers(http.client.HTTPConnection("127.0.0.1", port, timeout=10), "/health"))
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            direct.open(f"{url}/api/v1/import/prometheus", samples.encode(), timeout=30).close()
            direct.open(f"{url}/internal/force_flush", timeout=30).close()
            yield url
        finally:
            child.kill()
