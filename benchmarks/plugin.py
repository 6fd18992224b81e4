"""Measure commands of the kubectl plugin from start to exit, on a real API server with 40 active machines.

Most of their time is the import of modules. The commands of several checkouts take turns.
"""

from __future__ import annotations

import os
import resource
import subprocess
import time
from collections import defaultdict
from pathlib import Path
from statistics import median

from ._cluster import add_namespace, installed
from ._manager import Build, add_build_options, builds, running
from ._report import Row, parser, positive, progress, report
from .footprint import NAMESPACE, Installation

_COMMANDS = ("version", "why --help", "why m0", "tree", "report", "timeline m0", "reclaim --all --end")
_BEFORE = {"reclaim --all --end": "reclaim --all --for 1h"}
"""What runs before each start of a command, unmeasured, so that it has work to do."""


def _run(build: Build, command: str, kubeconfig: Path) -> dict[str, float]:
    """Run a command once, and return its CPU and wall time."""
    environ = {**os.environ, "KUBECONFIG": str(kubeconfig), "PYTHONPATH": str(build.checkout)}
    arguments = [build.python, "-c", "from fivespot.cli import main; main()", *command.split()]
    before, begun = _cpu_of_children(), time.monotonic()
    done = subprocess.run(arguments, cwd=build.checkout, env=environ, capture_output=True, text=True, check=False)
    # `why` ends with 1 for a machine without a Node; a crash does too, but prints no answer.
    if done.returncode > 1 or not done.stdout:
        raise RuntimeError(f"fivespot {command} of {build} ended with {done.returncode}:\n{done.stderr}")
    return {"CPU s": _cpu_of_children() - before, "wall s": time.monotonic() - begun}


def _cpu_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    options = parser("plugin", __doc__)
    options.add_argument("--starts", type=positive, default=7, metavar="N", help="of each command (default: 7)")
    options.add_argument("--machines", type=positive, default=40, metavar="N", help="(default: 40)")
    add_build_options(options)
    given = options.parse_args()
    measured = builds(given)
    found: dict[str, dict[Build, list[float]]] = defaultdict(lambda: {build: [] for build in measured})
    with installed() as (plane, account):
        add_namespace(plane, NAMESPACE)
        with running(measured[0], account) as manager:
            objects = Installation(plane, manager)
            objects.add_schedules(["ManualSchedule"])
            objects.scale(given.machines)
        kubeconfig = plane.kubeconfig(plane.folder / "plugin.kubeconfig", namespace=NAMESPACE)
        for command in _COMMANDS:
            progress(f"fivespot {command}")
            for number in range(given.starts):
                for build in reversed(measured) if number % 2 else measured:
                    if command in _BEFORE:
                        _run(build, _BEFORE[command], kubeconfig)
                    for figure, value in _run(build, command, kubeconfig).items():
                        found[f"{command}: {figure}"][build].append(value)
    rows: list[Row] = [
        {"what": what} | {str(build): median(values) for build, values in by_build.items()}
        for what, by_build in found.items()
    ]
    report(given, f"{given.machines} machines, medians of {given.starts} starts", rows)


if __name__ == "__main__":
    main()
