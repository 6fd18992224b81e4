"""Runs steps as processes, and stores each report as soon as its step ends."""

from __future__ import annotations

import json
import subprocess
import threading
import time
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from enum import StrEnum
from pathlib import Path

from release.programs import say

from .plan import Lane, Stage, Step
from .reports import Report, Reports, product_digest


class State(StrEnum):
    """What is known of a step."""

    NOT_RUN = "not run"
    FAILED = "failed"
    OUTDATED = "passed on earlier code"
    PASSED = "passed"


class Runner:
    """The check of one checkout.

    :param command_of: returns the command line of a step, which prints a JSON object.
    """

    def __init__(self, checkout: Path, reports: Reports, command_of: Callable[[Step], Sequence[str]]) -> None:
        self._checkout = checkout
        self._reports = reports
        self._command_of = command_of
        self._stopping = threading.Event()

    def state(self, step: Step) -> State:
        """Judge a step by its stored report."""
        report = self._reports.find(step)
        if report is None:
            return State.NOT_RUN
        if not report.passed:
            return State.FAILED
        return State.PASSED if report.product == product_digest(self._checkout) else State.OUTDATED

    def run(self, stages: Sequence[Stage], chosen: Collection[Step]) -> None:
        """Run the chosen steps, each in its stage and lane. A step that fails stops no other."""
        for stage in stages:
            lanes = [[step for step in lane if step in chosen] for lane in stage]
            with ThreadPoolExecutor(len(lanes)) as pool:
                try:
                    list(pool.map(self._run_lane, lanes))
                except BaseException:
                    # Ctrl-C ends the running steps too. Their lanes must not begin the next ones.
                    self._stopping.set()
                    raise

    def _run_lane(self, lane: Lane) -> None:
        for step in lane:
            say(f"{time.strftime('%H:%M')} {step.name}: running")
            report = self._run_step(step)
            if self._stopping.is_set():
                return
            self._reports.save(step, report)
            outcome = "passed" if report.passed else f"failed; see {self._reports.log_file(step)}"
            say(f"{time.strftime('%H:%M')} {step.name}: {outcome}")

    def _run_step(self, step: Step) -> Report:
        command = self._command_of(step)
        product = product_digest(self._checkout)
        begun = time.monotonic()
        with self._reports.log_file(step).open("wb") as log:
            done = subprocess.run(command, cwd=self._checkout, stdout=subprocess.PIPE, stderr=log, check=False)
            log.write(done.stdout)
        try:
            output = json.loads(done.stdout)
        except ValueError:
            output = {}
        passed = done.returncode == 0 and bool(output)
        return Report(str(step), product, passed, time.monotonic() - begun, output)
