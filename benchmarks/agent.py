"""Measure the agent on a host with many processes: CPU time at one scan a second, and memory.

It runs as in a pod, on a real API server. The processes are `cat`s with 60 arguments, which end when
their common pipe closes.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from controlplane import ControlPlane
from fivespot.contract import agent
from fivespot.contract.agent import AgentSettings
from harness.agent import agent_token, install_agent
from harness.wait import eventually

from ._manager import Account, Build, add_build_options, builds, pod
from ._process import MeasuredProcess
from ._report import Row, parser, positive, progress, report

_NODE = "desk"
_NAMES = tuple(f"trading-application-{number}" for number in range(100))
_SETTINGS = {
    "100 names": AgentSettings(_NAMES),
    "100 names and 100 arguments": AgentSettings(_NAMES, tuple(f"com.example.Trader{n}" for n in range(100))),
}


def _processes() -> int:
    return sum(1 for _ in Path("/proc").glob("[0-9]*"))


@contextlib.contextmanager
def _crowd(total: int) -> Iterator[None]:
    """Start processes until the host has so many."""
    reading, writing = os.pipe()
    with contextlib.ExitStack() as stack:
        try:
            for _ in range(total - _processes()):
                stack.enter_context(subprocess.Popen(["cat", *["-u"] * 60], stdin=reading))
            yield
        finally:
            os.close(reading)
            os.close(writing)


def _confirmed(plane: ControlPlane, settings: AgentSettings) -> bool:
    annotations = plane.api.get("v1", "Node", _NODE)["metadata"].get("annotations", {})
    return bool(annotations.get(agent.WATCHING) == settings.digest)


def measure(plane: ControlPlane, account: Account, build: Build, seconds: int) -> Iterator[Row]:
    """Yield a row for each kind of settings."""
    where = {"name": agent.config_map_name(_NODE), "namespace": agent.NAMESPACE}
    with pod(build, account) as (folder, environ), (folder / "log").open("wb") as log:
        # structlog loads rich wherever it is installed, which is 5 MiB. The image does not have it.
        (folder / "rich.py").write_text("raise ImportError\n")
        environ["PYTHONPATH"] += f"{os.pathsep}{folder}"
        command = [build.python, "-m", "benchmarks._pod", str(folder), "agent", f"--node-name={_NODE}"]
        with subprocess.Popen(command, cwd=build.checkout, stderr=log, env=environ) as process:
            try:
                measured = MeasuredProcess(process, folder / "log")
                for name, settings in _SETTINGS.items():
                    progress(what := f"{build}: {name}")
                    data = {agent.SETTINGS_KEY: settings.toml}
                    plane.api.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": where, "data": data})
                    eventually(partial(_confirmed, plane, settings), 60, what="the agent confirms", poll=0.25)
                    cpu = measured.cpu
                    time.sleep(seconds)
                    share = 100 * (measured.cpu - cpu) / seconds
                    yield {
                        "what": what,
                        "processes": _processes(),
                        "% of a core": share,
                        "peak MiB": measured.memory("VmHWM"),
                    }
                    plane.api.delete("v1", "ConfigMap", where["name"], agent.NAMESPACE)
            finally:
                process.terminate()


def main() -> None:
    options = parser("agent", __doc__)
    options.add_argument("--processes", type=positive, default=2000, metavar="N")
    options.add_argument("--seconds", type=positive, default=20, metavar="N")
    add_build_options(options)
    given = options.parse_args()
    with ControlPlane(audit=False) as plane, _crowd(given.processes):
        install_agent(plane)
        account = Account(plane.url, plane.ca_file.read_bytes(), agent_token(plane, _NODE))
        rows = [row for build in builds(given) for row in measure(plane, account, build, given.seconds)]
    report(given, f"fivespot agent at one scan a second, over {given.seconds} s", rows)


if __name__ == "__main__":
    main()
