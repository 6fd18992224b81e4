"""The budgets of CPU time add up to a fixed sum, so one folder can only gain what another gives up."""

from support.checkout import ROOT
from support.cpu_budgets import BUDGETS, budget_folder


def test_the_budgets_add_up_to_their_fixed_sum():
    assert sum(BUDGETS.values()) == 5567


def test_every_test_of_ci_counts_towards_a_budget_and_every_budget_has_tests():
    tiers = ("unit", "system", "real", "hosts", "browser")
    files = (file.relative_to(ROOT) for tier in tiers for file in (ROOT / "tests" / tier).rglob("test_*.py"))
    assert {budget_folder(file.as_posix()) for file in files} == BUDGETS.keys()
