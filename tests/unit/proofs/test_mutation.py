"""The mutation driver tells mutants that tests notice from those that they miss."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from proofs.mutation import proof
from proofs.mutation.campaign import Fate
from proofs.mutation.mutants import draw, mutants_of
from proofs.mutation.proof import in_new_process
from proofs.mutation.sample import read_sample, replenish, write_sample
from proofs.proof import REPOSITORY, Budget

PRODUCT = """
def fee(age):
    return 0 if age < 18 else 10

def never_called(a, b):
    return a + b
"""
TESTS = """
from tickets import fee

def test_children_pay_nothing():
    assert fee(5) == 0

def test_that_fails_without_any_mutant():
    assert fee(18) == 7
"""


def test_a_mutant_is_killed_only_by_a_test_that_passes_without_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "tickets.py").write_text(PRODUCT)
    (tmp_path / "test_tickets.py").write_text(TESTS)
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -p pytest_timeout\n")
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([str(tmp_path), str(REPOSITORY / "tests")]))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    mutants = mutants_of("tickets", PRODUCT)
    # A recorded test is a hint and proves nothing.
    hints = dict.fromkeys(mutants, "test_tickets.py::test_that_fails_without_any_mutant")

    fates = in_new_process(tmp_path / "run", hints, [str(tmp_path)], seconds=600)

    assert {each.replacement: (fates[each.id].killer, fates[each.id].reaching) for each in mutants} == {
        "False": ("test_tickets.py::test_children_pay_nothing", 0),
        "age <= 18": (None, 1),
        "a - b": (None, 0),
    }


@pytest.mark.parametrize(
    ("last", "rate", "complete"),
    [(Fate(None), "3 of 4 (75%)", True), (Fate(None, finished=False), "at least 3 of 4 (75%)", False)],
)
def test_a_new_sample_gives_the_plain_rate_and_fails_only_if_it_is_unfinished(monkeypatch, last, rate, complete):
    def campaign(folder, mutants, tests, seconds):
        fates = [Fate("test_a"), Fate("test_b"), Fate("test_c", hung=True), last]
        return {mutant.id: fate for mutant, fate in zip(mutants, fates, strict=True)}

    monkeypatch.setattr(proof, "STRATA", {"contract": ["contract/last_verdict.py"]})
    monkeypatch.setattr(proof, "in_new_process", campaign)
    result = proof.mutation(Budget(seed=2, seconds=1, jobs=1, cases=4))
    assert dict(result.facts)["Caught"] == rate
    assert (not result.failures) is complete


def test_a_mutant_keeps_its_id_when_other_code_changes() -> None:
    moved = mutants_of("tickets", f"def first(a):\n    return not a\n{PRODUCT}")
    assert {each.id for each in mutants_of("tickets", PRODUCT)} < {each.id for each in moved}


def test_a_sample_is_proportional_and_depends_on_its_seed() -> None:
    sizes = {"large": 90, "small": 10}
    strata = {name: mutants_of(name, "def f():\n" + "    g()\n" * size) for name, size in sizes.items()}
    sample = draw(strata, 20, seed=1)
    assert sum(each.site.module == "small" for each in sample) == 2
    assert sample == draw(strata, 20, seed=1) != draw(strata, 20, seed=2)


def test_a_kept_sample_changes_only_where_its_code_is_gone(tmp_path: Path) -> None:
    mutants = mutants_of("calls", "def f():\n" + "    g()\n" * 50)
    gone, *others = mutants[:5]
    write_sample(tmp_path / "sample", dict.fromkeys([gone, *others], "test_calls"))
    sample = replenish(read_sample(tmp_path / "sample"), {"calls": mutants[1:]}, 5, seed=1)
    assert sample[:4] == others
    assert sample[4] in mutants[5:]
