"""``./dev prove``: every proof writes a page with its seed, its commit and its failures."""

from __future__ import annotations

from pathlib import Path

import pytest

import proofs.__main__ as command
from proofs.case_log import CaseLog
from proofs.proof import Budget, Proof, Result


def play(monkeypatch: pytest.MonkeyPatch, folder: Path, result: Result) -> list[Budget]:
    """Replace the proofs by one with a fixed result; return the budgets that it gets."""
    budgets: list[Budget] = []

    def run(budget: Budget) -> Result:
        budgets.append(budget)
        return result

    monkeypatch.setattr(command, "PROOFS", (Proof("sample", "The sample holds.", run, 7.0, needs_programs=False),))
    monkeypatch.setattr(command, "REPORTS", folder)
    monkeypatch.setenv("FIVESPOT_KUBERNETES_VERSION", "")
    return budgets


def test_a_proof_that_passes_is_written_with_seed_budget_and_commit(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    budgets = play(monkeypatch, tmp_path, Result([("Days", "12")]))
    assert command.main(["sample", "--seed", "5", "--jobs", "1"]) == 0
    assert budgets == [Budget(5, 7.0, 1)]
    text = (tmp_path / "sample.md").read_text()
    assert "./dev prove sample --seed 5 --for 7 --jobs 1" in text
    assert "| Result | passed |" in text
    assert "| Days | 12 |" in text
    assert "| Commit | `" in text
    assert "Failures" not in text


def test_a_proof_that_fails_lists_each_failure_and_ends_with_1(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    play(monkeypatch, tmp_path, Result([], ["seed 3: a write without the Lease"]))
    assert command.main(["sample", "--for", "1"]) == 1
    assert "- seed 3: a write without the Lease" in (tmp_path / "sample.md").read_text()
    assert capsys.readouterr().out == "sample: seed 3: a write without the Lease\n"


def test_an_unknown_proof_is_refused_before_anything_runs(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    budgets = play(monkeypatch, tmp_path, Result([]))
    with pytest.raises(SystemExit) as refused:
        command.main(["sample", "simulatoin"])
    assert refused.value.code == 2
    assert "there are sample" in capsys.readouterr().err
    assert budgets == []


def test_a_resumed_proof_names_each_commit_and_each_case_that_ever_failed(tmp_path: Path) -> None:
    first = CaseLog(tmp_path / "log", "old", resume=True)
    for case, failure in (("1", ""), ("2", "late"), ("3", "lost")):
        first.add(case, failure)
    second = CaseLog(tmp_path / "log", "new", resume=True)
    second.add("2", "")
    result = second.result([])
    assert (result.facts, result.failures) == ([("Passed", "1 on old, 1 on new")], ["3: lost"])
    assert "| 2 | old | new |" in result.sections["Cases that failed at first"]
    assert "1" not in CaseLog(tmp_path / "log", "new", resume=False)
