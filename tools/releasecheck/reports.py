"""The stored reports of steps. They are committed, so that a check goes on in any clone."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from .plan import Step


class Report(msgspec.Struct, frozen=True):
    """The outcome of a step.

    :param command: the step's name and arguments.
    :param inputs: the digest of the package and of the step's own files, at its start.
    :param output: the JSON that it printed; empty if it crashed.
    """

    command: str
    inputs: str
    passed: bool
    seconds: int
    output: dict[str, Any]


class Reports:
    """A folder with the latest report of each step."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def find(self, step: Step) -> Report | None:
        """Return a step's report; None if there is none, it was cut short, or the step had other arguments."""
        try:
            report = msgspec.json.decode(self._file(step).read_bytes(), type=Report)
        except (FileNotFoundError, msgspec.DecodeError):
            return None
        return report if report.command == str(step) else None

    def save(self, step: Step, report: Report) -> None:
        """Replace a step's report."""
        self._folder.mkdir(parents=True, exist_ok=True)
        self._file(step).write_bytes(msgspec.json.format(msgspec.json.encode(report)) + b"\n")

    def _file(self, step: Step) -> Path:
        return self._folder / f"{step.name}.json"
