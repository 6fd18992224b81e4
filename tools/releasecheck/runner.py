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

from .inputs import inputs_digest
from .plan import Lane, Stage, Step
from .reports import Report, Reports


class State(StrEnum):
    """What is known of a step."""

    NOT_RUN = "not run"
    FAILED = "failed"
    OUTDATED = "outdated"
    PASSED = "passed"


class Runner:
    """The check of one checkout.

    :param command_of: returns the command line of a step, which prints a JSON object.
    """

    def __init__(self, checkout: Path, command_of: Callable[[Step], Sequence[str]]) -> None:
        self.reports = Reports(checkout / "tests" / "proofs" / "reports")
        self._checkout = checkout
        self._command_of = command_of
        self._stopping = threading.Event()

    def state(self, step: Step) -> State:
        """Judge a step by its stored report."""
        report = self.reports.find(step)
        if report is None:
            return State.NOT_RUN
        if report.inputs != inputs_digest(self._checkout, step):
            return State.OUTDATED
        return State.PASSED if report.passed else State.FAILED

    def results(self, steps: Sequence[Step]) -> dict[str, Report]:
        """Return the reports by name, without those that are outdated or whose step crashed."""
        current = {step.name: self.reports.find(step) for step in steps if self.state(step) is not State.OUTDATED}
        return {name: report for name, report in current.items() if report and report.output}

    def run(self, stage: Stage, chosen: Collection[Step]) -> None:
        """Run the chosen steps of a stage, each in its lane. A step that fails stops no other."""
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
            log_file = self._checkout / ".cache" / "check-release" / f"{step.name}.log"
            report = self._run_step(step, log_file)
            if self._stopping.is_set():
                return
            self.reports.save(step, report)
            outcome = "passed" if report.passed else f"failed; see {log_file}"
            say(f"{time.strftime('%H:%M')} {step.name}: {outcome}")

    def _run_step(self, step: Step, log_file: Path) -> Report:
        command = self._command_of(step)
        inputs = inputs_digest(self._checkout, step)
        log_file.parent.mkdir(parents=True, exist_ok=True)
        begun = time.monotonic()
        with log_file.open("wb") as log:
            done = subprocess.run(command, cwd=self._checkout, stdout=subprocess.PIPE, stderr=log, check=False)
            log.write(done.stdout)
        try:
            # Reports are committed, so their paths are relative.
            output = json.loads(done.stdout.replace(bytes(self._checkout) + b"/", b""))
        except ValueError:
            output = {}
        passed = done.returncode == 0 and bool(output)
        return Report(str(step), inputs, passed, round(time.monotonic() - begun), output)
