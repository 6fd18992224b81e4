"""Each core's own tests against a random sample of its mutants."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple

from proofs.proof import REPOSITORY, Budget, Result

_LEAST_KILLED = 0.9
"""Of all mutants in the sample. Those that change no behaviour count too, so the true share is higher."""


class _Core(NamedTuple):
    """Patterns of files below ``fivespot`` and below ``tests/unit``."""

    sources: tuple[str, ...]
    tests: tuple[str, ...]


_DECIDE = "controllers/scheduledmachine/decide"
_CORES = {
    "decide": _Core((f"{_DECIDE}/*.py",), (_DECIDE,)),
    "contract": _Core(("contract/*.py",), ("contract",)),
    "deadline": _Core(("lending/deadline.py",), ("lending/test_deadline*.py",)),
    "work queue": _Core(("runtime/workqueue/*.py",), ("runtime/workqueue",)),
    "store": _Core(
        ("runtime/cache/store.py", "runtime/cache/index.py"),
        ("runtime/cache/test_store*.py", "runtime/cache/test_index.py"),
    ),
}


def cores(budget: Budget) -> Result:
    """Try a sample of each core, or all its mutants if the budget has no number of cases."""
    with ThreadPoolExecutor(budget.jobs) as pool:
        outcomes = dict(zip(_CORES, pool.map(partial(_try_mutants, budget), _CORES.values()), strict=True))
    facts, failures, sections = [], [], {}
    for name, (tried, survivors) in outcomes.items():
        killed = tried - len(survivors)
        facts.append((name, f"{killed} of {tried} killed"))
        if killed < _LEAST_KILLED * tried:
            failures.append(f"the tests of {name} killed only {killed} of {tried} mutants")
        sections[f"Survivors in {name}"] = "\n\n".join(f"```diff\n{each}\n```" for each in survivors)
    return Result(facts, failures, sections)


def _try_mutants(budget: Budget, core: _Core) -> tuple[int, list[str]]:
    """Return how many mutants were tried, and those that survived."""
    arguments = [*_files("tests/unit", core.tests), *(f"--mutate={each}" for each in _files("fivespot", core.sources))]
    sample = [f"--mutants={budget.cases or 0}", f"--mutants-seed={budget.seed}"]
    with tempfile.NamedTemporaryFile("r") as report:
        command = [sys.executable, "-m", "pytest", "-q", "-p", "proofs.cores.plugin", f"--mutants-report={report.name}"]
        subprocess.run([*command, *arguments, *sample], cwd=REPOSITORY, stdout=sys.stderr, check=True)
        found = json.load(report)
    return found["tried"], found["survivors"]


def _files(folder: str, patterns: tuple[str, ...]) -> list[str]:
    return sorted(str(path) for pattern in patterns for path in (REPOSITORY / folder).glob(pattern))
