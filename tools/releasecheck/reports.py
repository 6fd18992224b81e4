"""The stored reports of steps, from which an interrupted check goes on."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Any, Final

import msgspec

from release.programs import run

from .plan import Step

_PRODUCT: Final = ("fivespot", "manifests", "Containerfile", "requirements/runtime.txt")


class Report(msgspec.Struct, frozen=True):
    """The outcome of a step.

    :param command: the step's name and arguments.
    :param product: the :func:`product_digest` at its start.
    :param output: the JSON that it printed; empty if it crashed.
    """

    command: str
    product: str
    passed: bool
    seconds: float
    output: dict[str, Any]


class Reports:
    """A folder with the latest report and the log of each step."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        folder.mkdir(parents=True, exist_ok=True)

    def log_file(self, step: Step) -> Path:
        """Return the file for what a step writes to standard error."""
        return self._folder / f"{step.name}.log"

    def find(self, step: Step) -> Report | None:
        """Return a step's report; None if there is none, it was cut short, or the step had other arguments."""
        try:
            report = msgspec.json.decode(self._file(step).read_bytes(), type=Report)
        except (FileNotFoundError, msgspec.DecodeError):
            return None
        return report if report.command == str(step) else None

    def save(self, step: Step, report: Report) -> None:
        """Replace a step's report."""
        self._file(step).write_bytes(msgspec.json.format(msgspec.json.encode(report)))

    def _file(self, step: Step) -> Path:
        return self._folder / f"{step.name}.json"


def product_digest(checkout: Path) -> str:
    """Identify the files that a release ships, committed or not. A change of a test or a page keeps the digest."""
    listed = run("git", "-C", checkout, "ls-files", "-z", "--cached", "--others", "--exclude-standard", *_PRODUCT)
    digest = hashlib.sha256()
    for name in sorted(listed.split("\0")):
        if (checkout / name).is_file():
            digest.update(name.encode() + b"\0" + (checkout / name).read_bytes())
    return digest.hexdigest()[:16]
