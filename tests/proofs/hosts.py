"""Every case of ``e2e.nights``, on test hosts with kubeadm and with the imitation of k0s."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from itertools import product

from e2e.nights import cases
from e2e.nights.night import Outcome, play_night
from e2e.nights.outage import Down
from testhosts import Distribution, unavailable

from .proof import REPORTS, Budget, Result

_NIGHTS = {
    None: (
        cases.ordinary_night,
        cases.sshd_down,
        cases.cut_off,
        cases.deadline_moved_earlier,
        cases.deadline_moved_later,
        cases.off_and_booted_later,
        cases.take_back,
        cases.guard_turned_off,
        cases.cut_off_without_guard,
    ),
    Down.MANAGER: (cases.right_clock,),
    # A wrong clock matters most when the host can ask nobody for the time.
    Down.API_SERVER: (cases.right_clock, cases.clock_two_hours_ahead, cases.clock_two_hours_behind),
}
"""The cases that share a cluster, by what is down at their deadline."""


def hosts(budget: Budget) -> Result:
    """Play the nights, as many at once as the budget has jobs."""
    if reason := unavailable():
        return Result([], [reason])
    began = time.monotonic()
    with ThreadPoolExecutor(budget.jobs) as pool:
        outcomes = [outcome for night in pool.map(_play, _NIGHTS) for outcome in night]
    facts = [("Cases", str(len(outcomes))), ("Seconds", f"{time.monotonic() - began:.0f}")]
    facts += [(outcome.case, "; ".join(outcome.findings)) for outcome in outcomes]
    return Result(facts, [f"{outcome.case}: {outcome.failure}" for outcome in outcomes if outcome.failure])


def _play(down: Down | None) -> list[Outcome]:
    logs = REPORTS / "hosts" / (f"{down.name.lower()}_down" if down else "no_outage")
    outcomes = play_night(list(product(_NIGHTS[down], Distribution)), logs, down)
    prefix = f"{down} down, " if down else ""
    return [outcome._replace(case=prefix + outcome.case) for outcome in outcomes]
