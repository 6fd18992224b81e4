"""A proof is a long check with a seed and a time budget; its result becomes a report."""

from __future__ import annotations

import math
import os
import platform
import shutil
import subprocess
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from controlplane.versions import kubernetes_version

__all__ = ["REPORTS", "Budget", "Proof", "Result", "current_commit", "page", "size_options", "table"]

REPOSITORY = Path(__file__).resolve().parents[2]
REPORTS = REPOSITORY / ".cache" / "proofs"


@dataclass(frozen=True)
class Budget:
    """The limits of one run.

    :param seconds: of real time; nothing is started afterwards.
    :param cases: the most days, answers or freezes to run; None for as many as the time allows.
    :param resume: skip the days and answers that passed in the last run.
    """

    seed: int
    seconds: float
    jobs: int
    cases: int | None = None
    resume: bool = False

    def options(self) -> list[str]:
        """Return the options of ``./dev prove`` that give a proof this budget."""
        options = ["--seed", str(self.seed), *size_options(self.seconds, self.cases), "--jobs", str(self.jobs)]
        return [*options, "--resume"] if self.resume else options


@dataclass(frozen=True)
class Result:
    """The outcome of a proof.

    :param facts: what was run, as rows of a table.
    :param failures: one line each, with the command that repeats it; none means that the proof passed.
    :param sections: more for the page, as Markdown by heading.
    """

    facts: Sequence[tuple[str, str]]
    failures: Sequence[str] = ()
    sections: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Proof:
    """A named check.

    :param claim: the statement that a result without failures supports.
    :param seconds: the default time, for a proof that runs or may run only so long.
    :param cases: the default number of days, answers or freezes, however long they take.
    :param needs_programs: it uses what ``./dev build-controlplane`` builds.
    :param why_skipped: says what the caller has not supplied, for a proof of a program that the project does not build.
    """

    name: str
    claim: str
    run: Callable[[Budget], Result]
    seconds: float = math.inf
    cases: int | None = None
    needs_programs: bool = True
    why_skipped: Callable[[], str | None] = lambda: None


def size_options(seconds: float, cases: int | None) -> list[str]:
    """Return the options of ``./dev prove`` that set these limits."""
    options = [] if math.isinf(seconds) else ["--for", f"{seconds:g}"]
    return options if cases is None else [*options, "--cases", str(cases)]


def page(proof: Proof, budget: Budget, result: Result) -> str:
    """Return the page of a result."""
    command = f"./dev prove {proof.name} {' '.join(budget.options())}"
    if proof.needs_programs:
        command = f"FIVESPOT_KUBERNETES_VERSION={kubernetes_version()} {command}"
    rows = [
        ("Result", f"{len(result.failures)} failures" if result.failures else "passed"),
        *result.facts,
        ("Commit", current_commit()),
        ("Date", f"{datetime.now(UTC):%Y-%m-%d}"),
        ("Machine", f"{os.cpu_count()} CPUs, Python {platform.python_version()}"),
    ]
    sections = {**result.sections, "Failures": "\n".join(f"- {failure}" for failure in result.failures)}
    parts = [f"# {proof.name.capitalize()}", proof.claim, f"```sh\n{command}\n```", table(("", ""), rows)]
    parts += [f"## {heading}\n\n{text}" for heading, text in sections.items() if text]
    return "\n\n".join(parts) + "\n"


def table(heads: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    """Format a Markdown table."""
    lines = ["| " + " | ".join(str(cell).replace("|", "\\|") for cell in row) + " |" for row in (heads, *rows)]
    return "\n".join([lines[0], "|---" * len(heads) + "|", *lines[1:]])


def current_commit() -> str:
    """Name the checkout's commit, as Markdown."""
    if not (REPOSITORY / ".git").exists() or shutil.which("git") is None:
        return "`unknown`, because the checkout is a source archive or Git is not installed"
    commit = _git("rev-parse", "--short=12", "HEAD")
    changes = _git("status", "--porcelain")
    return f"`{commit}` with local changes" if changes else f"`{commit}`"


def _git(*arguments: str) -> str:
    done = subprocess.run(["git", "-C", str(REPOSITORY), *arguments], capture_output=True, text=True, check=True)
    return done.stdout.strip()
