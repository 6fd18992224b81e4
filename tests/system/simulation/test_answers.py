"""A part of the answers to requests in ``answers.py``; ``./dev prove answers`` runs all of them."""

from __future__ import annotations

from random import Random

import pytest

from fivespot.controllers.scheduledmachine.reconciler import MachineReconciler
from fivespot.controllers.scheduledmachine.report.reporter import Reporter
from fivespot.runtime import Key, Result
from fivespot.runtime.cache.store import Store

from .answers import PLANS, Case, Site, cases_of, play
from .invariants import Invariant
from .mutants import grace_is_skipped

SEED = 1
"""The part is the same in every run, so that a failure belongs to the change under test."""

DELETE = Site("delete", "machines")
REPORT = Site("patch", "scheduledmachines/status")


@pytest.mark.long(in_ci=[0, 1])
@pytest.mark.contract("B8.5")
@pytest.mark.parametrize("plan", PLANS)
def test_every_answer_is_reported_and_all_is_well_when_it_ends(plan: str) -> None:
    sample = cases_of(plan, Random(SEED))[:2]
    found = {str(case): problems for case in sample if (problems := play(case))}
    assert not found


@pytest.mark.contract("B8.5")
@pytest.mark.parametrize(
    "case",
    [
        Case("kill", DELETE, "404 NotFound", lasting=False),
        Case("kill", REPORT, "404 NotFound", lasting=True),
        Case("shut down", DELETE, "404 NotFound", lasting=True),
        Case("shut down", REPORT, "404 NotFound", lasting=False),
        Case("begin", Site("patch", "scheduledmachines"), "404 NotFound", lasting=False),
        Case("delete", Site("patch", "scheduledmachines"), "404 NotFound", lasting=False),
    ],
    ids=str,
)
def test_an_object_that_exists_though_the_server_denied_it_is_found_again(case: Case) -> None:
    assert play(case) == []


@pytest.mark.long
@pytest.mark.contract("B8.5")
def test_a_shutdown_whose_status_is_never_answered_shows_in_the_metrics_within_a_minute() -> None:
    assert play(Case("shut down", REPORT, "time-out", lasting=True)) == []


# What the checks detect ----------------------------------------------------------------------------------------------


@pytest.mark.long
def test_a_deletion_that_is_never_confirmed_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    reach = Store.reach

    def believe(store: Store, version: int) -> bool:
        reach(store, version)
        return True

    monkeypatch.setattr(Store, "reach", believe)
    problems = play(Case("kill", DELETE, "404 NotFound", lasting=False))
    assert any("not well afterwards" in problem for problem in problems)


def test_a_failure_that_is_not_reported_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    report = Reporter._report

    async def report_success_alone(reporter, run, plan):
        return 30.0 if plan.reason == "MachineDeletionFailed" else await report(reporter, run, plan)

    async def announce_nothing(reporter, run):
        return None

    monkeypatch.setattr(Reporter, "_report", report_success_alone)
    monkeypatch.setattr(Reporter, "announce", announce_nothing)
    problems = play(Case("shut down", DELETE, "403", lasting=True))
    assert any("untold after a minute" in problem for problem in problems)


def test_a_deletion_against_the_spec_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    grace_is_skipped(monkeypatch)
    problems = play(Case("shut down with grace", DELETE, "500", lasting=False))
    assert any(Invariant.GRACE.value in problem for problem in problems)


@pytest.mark.long
def test_a_hot_loop_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    reconcile = MachineReconciler.reconcile

    async def at_once(reconciler: MachineReconciler, key: Key) -> Result:
        result = await reconcile(reconciler, key)
        if (record := reconciler.records.get(key)) is not None:
            record.attempt = record.refusal = None
        return Result(requeue_after=0.5, phase=result.phase)

    monkeypatch.setattr(MachineReconciler, "reconcile", at_once)
    problems = play(Case("create", Site("create", "machines"), "403", lasting=True))
    assert any("requests in 300 s" in problem for problem in problems)
