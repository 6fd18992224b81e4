"""Deadlines hold on random days, or Late says why not. ``./dev prove handback`` runs more of them."""

from __future__ import annotations

from datetime import timedelta

import pytest

from fivespot.contract.handback import Handback
from fivespot.controllers.scheduledmachine.decide import late
from fivespot.history.record import History
from fivespot.lending import deadline

from .handback_day import HandbackDay


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B11.2", "B11.3", "B11.4", "B11.5", "B11.6", "B12.4", "B14.1", "B14.3")
@pytest.mark.parametrize("seed", [3, 8, 12, 54, 143, 230, 740035])
def test_machines_are_back_on_time_or_reported_late_and_the_history_counts_them(seed):
    HandbackDay(seed).play()


RARE_DAYS = {
    520046: "a late start waits for a removal until the close",
    520051: "a late start waits for a removal until its own hand-back is due",
    620057: "a reclaim ends after a close that is not reported, long before the deadline",
    620111: "a late start waits for a removal that ends while no manager runs",
    620172: "a close is withdrawn and its deadline passes while no manager runs",
    620184: "a machine is wanted again during a removal that the stop had made late",
    9300090: "an outage and a slow provider make a reclaim overdue before the deadline of the close",
    661470939: "a reclaim that the stop had made late ends before the Machine is deleted",
    862267577: "a machine that the stop had made late is enabled again after its announced close",
}


@pytest.mark.long
@pytest.mark.parametrize("seed", RARE_DAYS, ids=RARE_DAYS.get)
def test_the_rules_hold_on_a_day_with_a_rare_coincidence(seed):
    HandbackDay(seed).play()


def shifted(method, seconds):
    right = getattr(Handback, method)
    return Handback, method, lambda *arguments: right(*arguments) + timedelta(seconds=seconds)


def counted_twice(stored, more, *when, right=History.count):
    right(stored, more.plus(more), *when)


MUTANTS = {
    "starts late": ("deletions", 12, shifted("latest_start", 30)),
    "starts early": ("deletions", 12, shifted("latest_start", -30)),
    "cuts late": ("deadlines", 12, shifted("cut_off", 150)),
    "cuts early": ("drains", 12, shifted("cut_off", -60)),
    "comes back": ("creations", 3, (deadline, "_went_early", lambda *_: False)),
    "stays silent": ("lateness", 12, (late, "_with_overdue", lambda s, plan, found: found)),
    "counts twice": ("totals", 12, (History, "count", counted_twice)),
}


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("name", MUTANTS)
def test_the_rules_detect_a_mutant(name, monkeypatch):
    rule, seed, change = MUTANTS[name]
    monkeypatch.setattr(*change)
    with pytest.raises(AssertionError, match=f"{rule}: web-"):
        HandbackDay(seed).play()
