"""The pytest plugin behind ``--cpu-budgets``, which prints the CPU time of each folder beside its budget.

A shared machine changes its speed by the minute. So a fixed loop runs between the tests, and their times are scaled to
a machine on which it takes ``_REFERENCE_SECONDS``. What noise remains is the reason why no figure fails a run.
"""

from __future__ import annotations

import json
import os
import statistics
import time
import tomllib
from collections import Counter
from contextlib import suppress
from pathlib import Path, PurePosixPath

import pytest

from support.tiers import runs_in_ci

BUDGETS = tomllib.loads((Path(__file__).parents[1] / "budgets.toml").read_text())
_REFERENCE_SECONDS = 0.025
_SAMPLE_EVERY = 3.0
"""Seconds of CPU time between two runs of the loop."""
_FILES = 10


def budget_folder(file: str) -> str:
    """Return the innermost folder around a file that has a budget, or else its tier."""
    folders = [str(parent) for parent in PurePosixPath(file).parents]
    return next((folder for folder in folders if folder in BUDGETS), "/".join(file.split("/")[:2]))


class CpuMeter:
    """Adds to each test's last report the CPU time of this process and its descendants since the test before."""

    def __init__(self) -> None:
        self._last = 0.0
        self._unsampled = _SAMPLE_EVERY

    def pytest_collection_finish(self) -> None:
        self._last = _spent()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item):
        report = yield
        if report.when != "teardown":
            return report
        now = _spent()
        # A process that dies after its parent takes its time with it.
        report.cpu_seconds, report.in_ci, report.loop_seconds = max(now - self._last, 0.0), runs_in_ci(item), 0.0
        self._unsampled += report.cpu_seconds
        if self._unsampled >= _SAMPLE_EVERY:
            report.loop_seconds, self._unsampled = _reference_loop(), 0.0
        self._last = now + report.loop_seconds
        return report


class CpuTable:
    """Adds up the reports of all workers, and prints the folders and the files that cost most."""

    def __init__(self) -> None:
        self._in_ci: Counter[str] = Counter()
        self._beyond_ci: Counter[str] = Counter()
        self._loops: list[float] = []

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        # Only a test's last report has figures, unless its worker has crashed.
        if hasattr(report, "cpu_seconds"):
            (self._in_ci if report.in_ci else self._beyond_ci)[report.fspath] += report.cpu_seconds
            self._loops += filter(None, [report.loop_seconds])

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if not self._loops:
            return
        scale, write = _REFERENCE_SECONDS / statistics.mean(self._loops), terminalreporter.write_line
        in_ci, beyond_ci = _by_folder(self._in_ci), _by_folder(self._beyond_ci)
        terminalreporter.write_sep("=", f"CPU seconds, multiplied by {scale:.2f} for the speed of this machine")
        write(" in CI  budget  beyond CI")
        for folder in sorted({*in_ci, *beyond_ci}):
            seconds, budget = scale * in_ci[folder], BUDGETS.get(folder, 0)
            over = "  OVER BUDGET" if seconds > budget else ""
            write(f"{seconds:6.0f}  {budget:6}  {scale * beyond_ci[folder]:9.0f}  {folder}{over}")
        write("the costliest files in CI:")
        for file, seconds in self._in_ci.most_common(_FILES):
            write(f"{scale * seconds:6.0f}  {file}")


def _by_folder(files: Counter[str]) -> Counter[str]:
    folders: Counter[str] = Counter()
    for file, seconds in files.items():
        folders[budget_folder(file)] += seconds
    return folders


def _reference_loop() -> float:
    began = time.thread_time()
    for _ in range(20):
        json.loads(json.dumps({f"key {n}": {"values": [n, str(n)]} for n in range(300)}))
    return time.thread_time() - began


def _spent() -> float:
    ended = os.times()
    return time.process_time() + ended.children_user + ended.children_system + _of_living_descendants("self")


def _of_living_descendants(pid: str) -> float:
    seconds = 0.0
    # Any process or thread may end meanwhile.
    with suppress(OSError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):
                for child in (task / "children").read_text().split():
                    # Its own user and system time, and those of the children that it has waited for: see proc(5).
                    ticks = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()[11:15]
                    seconds += sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + _of_living_descendants(child)
    return seconds
