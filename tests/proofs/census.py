"""Random servers and nights, each of which ends with a census."""

from __future__ import annotations

from itertools import count

from system.guard.census_cases import draw
from system.guard.census_night import play
from system.guard.census_server import ServerError
from testhosts import unavailable

from .proof import Budget, Result
from .simulations import run_cases

_FAULTS_SHOWN = 5


def census(budget: Budget) -> Result:
    """Play the nights from the seed on."""
    if reason := unavailable():
        return Result([], [reason])
    return run_cases("census", budget, count(budget.seed), _night).result([("First seed", str(budget.seed))])


def _night(seed: int) -> tuple[int, str]:
    try:
        faults = play(draw(seed)).faults
    except ServerError as error:
        faults = [" ".join(str(error).split())]
    failure = "; ".join(faults[:_FAULTS_SHOWN])
    return seed, failure and f"{failure} (`./dev prove census --seed {seed} --cases 1`)"
