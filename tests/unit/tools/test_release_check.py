"""``./dev check-release`` covers every proof and benchmark, goes on where it stopped, and hides no failure."""

import subprocess
import sys
from pkgutil import iter_modules

import pytest

from proofs.registry import PROOFS
from release.programs import REPOSITORY
from releasecheck.plan import STEPS, Step, seed_of
from releasecheck.reports import Report, Reports
from releasecheck.runner import Runner, State
from releasecheck.tables import with_tables

SCRIPTS = {
    "passes": """print('{"rows": []}')""",
    "fails": """print('{"rows": []}'); raise SystemExit(1)""",
    "crashes": "raise OSError('disk full')",
    "is-silent": "pass",
}
PASSES = Step("bench", "passes")


def command_of(step):
    if step.name == "interrupted":
        raise KeyboardInterrupt
    return [sys.executable, "-c", SCRIPTS[step.name]]


@pytest.fixture
def checkout(tmp_path):
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    (tmp_path / "fivespot").mkdir()
    (tmp_path / "fivespot" / "manager.py").write_text("workers = 1")
    return tmp_path


def runner_of(checkout):
    return Runner(checkout, Reports(checkout / "reports"), command_of)


def run_lane(checkout, *steps):
    runner_of(checkout).run([[steps]], steps)


def test_every_proof_and_every_benchmark_is_a_step():
    modules = iter_modules([str(REPOSITORY / "benchmarks")])
    benchmarks = {("bench", module.name) for module in modules if not module.name.startswith("_")}
    proofs = {("prove", proof.name) for proof in PROOFS}
    assert {(step.recipe, step.name) for step in STEPS.values()} == benchmarks | proofs


def test_releases_share_no_seeds():
    days = [seed_of(version) + day for version in ("0.5.0", "0.5.1", "0.6.0", "1.5.0") for day in range(1000)]
    assert len(set(days)) == len(days)


@pytest.mark.parametrize("name", ["fails", "crashes", "is-silent"])
def test_a_step_that_goes_wrong_has_failed_and_stops_no_other(checkout, name):
    broken = Step("bench", name)
    run_lane(checkout, broken, PASSES)
    assert runner_of(checkout).state(broken) is State.FAILED
    assert runner_of(checkout).state(PASSES) is State.PASSED


def test_an_interruption_keeps_what_has_passed(checkout):
    steps = (PASSES, Step("bench", "interrupted"), Step("bench", "fails"))
    with pytest.raises(KeyboardInterrupt):
        run_lane(checkout, *steps)
    assert [runner_of(checkout).state(step) for step in steps] == [State.PASSED, State.NOT_RUN, State.NOT_RUN]


@pytest.mark.parametrize(
    ("edited", "state"),
    [
        ("fivespot/manager.py", State.OUTDATED),
        ("fivespot/new.py", State.OUTDATED),
        ("README.md", State.PASSED),
        ("reports/passes.json", State.NOT_RUN),
    ],
)
def test_a_result_counts_until_the_product_changes_or_its_report_is_damaged(checkout, edited, state):
    run_lane(checkout, PASSES)
    (checkout / edited).write_text("{")
    assert runner_of(checkout).state(PASSES) is state


def test_a_result_does_not_count_for_other_arguments(checkout):
    run_lane(checkout, PASSES)
    assert runner_of(checkout).state(Step("bench", "passes", "--hosts 2")) is State.NOT_RUN


def test_only_the_marked_table_is_renewed():
    page = "<!-- ./dev check-release writes: sets -->\n\n| old |\n|---|\n| 77 |\n\n| handwritten |\n|---|\n"
    reports = {"sets": Report("sets", "", True, 1.0, {"rows": [{"what": "on|off", "seconds": 1.2345}]})}
    renewed = with_tables(page, reports)
    assert renewed.endswith("| on\\|off | 1.23 |\n\n| handwritten |\n|---|\n")
    assert "77" not in renewed
    assert with_tables(renewed, reports) == renewed


def test_the_manual_shows_the_failure_of_a_proof_instead_of_its_summary():
    proof = {"claim": "Hosts come back.", "summary": "All pass.", "failures": ["host-3\nis late"]}
    reports = {"hosts": Report("hosts", "", False, 1.0, {"proofs": {"hosts": proof}})}
    renewed = with_tables("<!-- ./dev check-release writes: proofs -->\n", reports)
    assert "host-3 is late" in renewed
    assert "All pass." not in renewed


def test_the_table_of_a_failed_benchmark_keeps_its_figures_and_has_a_further_row():
    page = "<!-- ./dev check-release writes: sets -->\n"
    output = {"rows": [{"what": "CPU time", "growth": 23}]}
    passed = with_tables(page, {"sets": Report("sets", "", True, 1.0, output)})
    failed = with_tables(page, {"sets": Report("sets", "", False, 1.0, output)})
    assert failed.splitlines()[:-1] == passed.splitlines()


def test_a_step_without_a_result_is_named_and_keeps_no_figure_of_an_earlier_run():
    page = "<!-- ./dev check-release writes: manager -->\n\n| Memory |\n|---|\n| 77 MiB |\n"
    renewed = with_tables(page + "\n<!-- ./dev check-release writes: proofs -->\n", {})
    assert "77" not in renewed
    assert all(f"`{name}" in renewed for name in ("footprint", *(proof.name for proof in PROOFS)))
