"""Tests and the contract agree: every rule has a test in CI, or is marked as planned on the page."""

from __future__ import annotations

import ast
import re
from functools import cache
from pathlib import Path

import pytest

from real_only import REAL_ONLY
from support.contract_page import Row, contract_problems, contract_rows, rules_proven_in_ci

REPOSITORY = Path(__file__).resolve().parents[2]


def test_every_rule_has_a_test_in_ci_or_is_planned() -> None:
    files_by_rule: dict[str, list[str]] = {}
    for tier in ("unit", "system", "real", "hosts", "browser"):
        for file in (REPOSITORY / "tests" / tier).rglob("test_*.py"):
            source = file.read_text()
            for rule in rules_proven_in_ci(source) if "mark.contract" in source else ():
                files_by_rule.setdefault(rule, []).append(file.name)
    assert list(contract_problems(contract_rows(), files_by_rule)) == []


@pytest.mark.parametrize(
    ("source", "rules"),
    [
        ("@pytest.mark.contract('A1', 'A2')\nasync def test_a(): ...", {"A1", "A2"}),
        ("pytestmark = pytest.mark.contract('A1')\ndef test_a(): ...", {"A1"}),
        ("@pytest.mark.contract('A1')\nclass TestA:\n def test_a(self): ...", {"A1"}),
        ("@pytest.mark.long(in_ci=[0])\n@pytest.mark.contract('A1')\ndef test_a(): ...", {"A1"}),
        ("@pytest.mark.long\n@pytest.mark.contract('A1')\ndef test_a(): ...", set()),
        ("pytestmark = [pytest.mark.long, pytest.mark.contract('A1')]\ndef test_a(): ...", set()),
        ("pytestmark = [pytest.mark.long(in_ci=[0]), pytest.mark.contract('A1')]\ndef test_a(): ...", set()),
        ("pytestmark = pytest.mark.contract('A1')\ndef helper(): ...", set()),
    ],
)
def test_a_rule_counts_only_for_a_test_of_which_ci_runs_a_case(source: str, rules: set[str]) -> None:
    assert rules_proven_in_ci(source) == rules


def test_a_rule_without_a_test_a_planned_one_with_a_test_and_an_unknown_id_are_found() -> None:
    page = "| A1 | Rule. |\n| A2 *planned* | Rule. |\n| A3 | Rule. *Planned:* more. |\n| B1.2 *planned* | Rule. |\n"
    rows = contract_rows(page)
    assert rows == {
        "A1": Row("A1", planned=False, partly_planned=False),
        "A2": Row("A2", planned=True, partly_planned=False),
        "A3": Row("A3", planned=False, partly_planned=True),
        "B1.2": Row("B1.2", planned=True, partly_planned=False),
    }
    assert not list(contract_problems(rows, {"A1": ["x"], "A3": ["y"]}))
    problems = list(contract_problems(rows, {"A2": ["x"], "A3": ["y"], "B9": ["z"]}))
    assert [problem.split()[0] for problem in problems] == ["A1", "A2", "B9"]
    with pytest.raises(ValueError, match="same id"):
        contract_rows("| A1 | Rule. |\n| A1 | Rule. |\n")


@cache
def _tests_in(path: str) -> frozenset[str]:
    file = REPOSITORY / path
    if not file.is_file():
        return frozenset()
    tree = ast.parse(file.read_text())
    functions = (ast.FunctionDef, ast.AsyncFunctionDef)
    return frozenset(node.name for node in ast.walk(tree) if isinstance(node, functions))


def test_every_test_with_a_reason_to_stay_on_the_real_server_exists() -> None:
    wrong = []
    for entry, reason in REAL_ONLY.items():
        path, _, test = entry.partition("::")
        exists = test in _tests_in(path) if test else (REPOSITORY / path).is_file()
        if not reason or not exists:
            wrong.append(entry)
    assert not wrong


def test_servers_come_from_fixtures_which_know_both() -> None:
    """A test that starts a control plane itself would be left out on the server in memory without being listed."""
    folders = [REPOSITORY / "tests" / name for name in ("real", "real/contract", "real/faults", "system/contract")]
    files = {path.name: path.read_text() for folder in folders for path in folder.glob("*.py")}
    # That one is about the class.
    del files["test_control_plane.py"]
    assert not [name for name, text in files.items() if re.search(r"\bControlPlane\(", text)]
