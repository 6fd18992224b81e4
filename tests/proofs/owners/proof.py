"""Plays every row of ``cases.py``."""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from controlplane.build import say_to_stderr
from hosts.nights.night import Outcome
from proofs.guest import administrator
from proofs.proof import Budget, Result
from release.programs import require
from support import apt_repository
from testservers import System, unavailable

from .case import BOTH, Case
from .cases import CASES
from .play import play
from .supplies import make_supplies

_CHOICE = "FIVESPOT_OWNERS_CASE"


def owners(budget: Budget) -> Result:
    """Play as many rows at once as the budget has jobs."""
    if reason := unavailable():
        return Result([], [reason])
    require(*apt_repository.PROGRAMS, *administrator.PROGRAMS)
    words = os.environ.get(_CHOICE, "")
    rows = [(case, system) for case in CASES for system in case.systems if words in _name(case, system)]
    if not rows:
        return Result([], [f"no case has the words of {_CHOICE} in its name"])
    for system in BOTH:
        system.build()
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(budget.jobs) as pool:
        folders = make_supplies(Path(scratch, "supplies"))
        began = time.monotonic()
        outcomes = list(pool.map(lambda row: _outcome_of(*row, folders), rows))
    facts = [("Cases", str(len(outcomes))), ("Seconds", f"{time.monotonic() - began:.0f}")]
    facts += [(outcome.case, "; ".join(outcome.findings)) for outcome in outcomes]
    failures = [f"{outcome.case}: {outcome.failure}" for outcome in outcomes if outcome.failure]
    return Result(facts, failures)


def _name(case: Case, system: System) -> str:
    return f"{case.name}, {system.name}"


def _outcome_of(case: Case, system: System, folders: Mapping[str, Path]) -> Outcome:
    name = _name(case, system)
    try:
        play(case, system, folders)
        outcome = Outcome(name, [case.ends.value], "")
    except Exception as error:
        outcome = Outcome(name, [], " ".join(f"{type(error).__name__}: {error}".split()))
    say_to_stderr(f"{name}: {outcome.failure or 'passed'}")
    return outcome
