"""Run collected tests in a fork of the pytest process, with limits that do not depend on the machine's load."""

from __future__ import annotations

import contextlib
import os
import resource
import signal
import time
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from multiprocessing.connection import Connection, Pipe
from pathlib import Path
from typing import Final, Literal

import pytest

from .switchboard import Switchboard

__all__ = ["Forks", "Trial"]

_MEMORY_BYTES: Final = 4 * 1024**3
_POLL_SECONDS: Final = 0.05


@dataclass(frozen=True)
class Trial:
    """One run of one test.

    :param cpu: seconds of CPU time.
    :param asleep: seconds in which the test waited for something other than a CPU.
    :param reached: the mutants whose site it executed.
    """

    outcome: Literal["passed", "failed", "hung"]
    cpu: float = 0.0
    asleep: float = 0.0
    reached: Sequence[str] = ()


Limits = Callable[[pytest.Item], tuple[float, float]]
"""Gives the seconds of CPU time and of sleep after which a test counts as hung."""


class Forks:
    """A pytest plugin that runs tests in child processes."""

    def __init__(self, switchboard: Switchboard) -> None:
        self._switchboard = switchboard
        self._parent: Connection | None = None

    def run(self, items: Sequence[pytest.Item], mutant: str, limits: Limits) -> list[Trial]:
        """Run tests with a mutant ("" for none) up to the first that does not pass."""
        ours, theirs = Pipe(duplex=False)
        pid = os.fork()
        if not pid:
            try:
                self._parent, self._switchboard.active = theirs, mutant
                self._child(items, limits)
            finally:
                os._exit(0)
        theirs.close()
        trials: list[Trial] = []
        try:
            for item in items:
                trials.append(_await_trial(ours, pid, limits(item)[1]))
                if trials[-1].outcome != "passed":
                    break
        finally:
            ours.close()
            os.kill(pid, signal.SIGKILL)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
        return trials

    def _child(self, items: Sequence[pytest.Item], limits: Limits) -> None:
        assert self._parent is not None
        os.setpgid(0, 0)
        resource.setrlimit(resource.RLIMIT_DATA, (_MEMORY_BYTES, _MEMORY_BYTES))
        for item, following in zip(items, [*items[1:], None], strict=True):
            self._switchboard.reached.clear()
            # SIGPROF ends the process, also in a loop that never returns to the interpreter.
            signal.setitimer(signal.ITIMER_PROF, limits(item)[0])
            began = time.thread_time()
            item.ihook.pytest_runtest_protocol(item=item, nextitem=following)
            self._parent.send(("passed", time.thread_time() - began, sorted(self._switchboard.reached)))

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """End at the first failure, before pytest spends time on a traceback."""
        if call.excinfo and not call.excinfo.errisinstance(pytest.skip.Exception):
            self._fail()
        report = yield
        # The failure of a unittest case, such as a state machine of hypothesis, shows only in the report.
        if report.failed:
            self._fail()
        return report

    def _fail(self) -> None:
        if self._parent is not None:
            self._parent.send(("failed", 0.0, sorted(self._switchboard.reached)))
            os._exit(0)


def _await_trial(child: Connection, pid: int, longest_sleep: float) -> Trial:
    asleep = 0.0
    while not child.poll(_POLL_SECONDS):
        if _is_asleep(pid):
            asleep += _POLL_SECONDS
        if asleep > longest_sleep:
            return Trial("hung")
    try:
        outcome, cpu, reached = child.recv()
    except EOFError:
        return Trial("hung")
    return Trial(outcome, cpu, asleep, reached)


def _is_asleep(pid: int) -> bool:
    """Whether no thread of a process or of its descendants uses a CPU or waits for one."""
    try:
        return all(
            (task / "stat").read_text().rpartition(") ")[2][0] in "SZ"
            and all(_is_asleep(int(child)) for child in (task / "children").read_text().split())
            for task in Path(f"/proc/{pid}/task").iterdir()
        )
    except OSError:
        return False  # one of them has just ended
