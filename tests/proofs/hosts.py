"""Every case of ``e2e.nights``, on test hosts with kubeadm and with the imitation of k0s."""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from typing import NamedTuple

from hosts.nights import cases, health_check
from hosts.nights.night import Case, Outcome, play_night
from hosts.nights.outage import Down
from testhosts import Distribution, unavailable

from .proof import REPORTS, Budget, Result


class _Night(NamedTuple):
    """Cases that share a cluster. On two busy cores, its API server falls behind with many more than ten."""

    name: str
    cases: Sequence[tuple[Case, Distribution]]
    down: Down | None = None


_WITHOUT_OUTAGE = (
    cases.cut_off,
    cases.deadline_moved_later,
    cases.deadline_moved_earlier,
    cases.ordinary_night,
    cases.sshd_down,
    cases.off_and_booted_later,
    cases.take_back,
    cases.guard_turned_off,
    cases.cut_off_without_guard,
)
_CLOCKS = (cases.right_clock, cases.clock_two_hours_ahead, cases.clock_two_hours_behind)
"""A wrong clock matters most when the host can ask nobody for the time."""
_NIGHTS = (
    _Night("health-check", list(product(health_check.CASES, [Distribution.KUBEADM])), Down.API_SERVER),
    _Night("kubeadm", [(case, Distribution.KUBEADM) for case in (*_WITHOUT_OUTAGE, cases.reclaimed_while_cut_off)]),
    _Night("api-server", list(product(_CLOCKS, Distribution)), Down.API_SERVER),
    _Night("k0s", [(case, Distribution.K0S) for case in (*_WITHOUT_OUTAGE, cases.beside_the_owners_pods)]),
    _Night("manager", list(product([cases.right_clock], Distribution)), Down.MANAGER),
)


def hosts(budget: Budget) -> Result:
    """Play the nights, as many at once as the budget has jobs."""
    if reason := unavailable():
        return Result([], [reason])
    began = time.monotonic()
    with ThreadPoolExecutor(budget.jobs) as pool:
        outcomes = [outcome for night in pool.map(_play, _NIGHTS) for outcome in night]
    facts = [("Cases", str(len(outcomes))), ("Seconds", f"{time.monotonic() - began:.0f}")]
    facts += [(outcome.case, "; ".join(outcome.findings)) for outcome in outcomes]
    failures = [f"{outcome.case}: {outcome.failure}" for outcome in outcomes if outcome.failure]
    return Result(facts, failures)


def _play(night: _Night) -> list[Outcome]:
    outcomes = play_night(night.cases, REPORTS / "hosts" / night.name, night.down)
    prefix = f"{night.down} down, " if night.down else ""
    return [outcome._replace(case=prefix + outcome.case) for outcome in outcomes]
