"""``./dev check-release`` covers every proof and benchmark, goes on where it stopped, and hides no failure."""

import shutil
import subprocess
import sys
from pkgutil import iter_modules

import pytest

from proofs.registry import PROOFS
from release.programs import REPOSITORY
from releasecheck.__main__ import main
from releasecheck.inputs import inputs_digest, own_files
from releasecheck.plan import CHECKS, HALVES, MEASUREMENTS, Step, seed_of, steps_of
from releasecheck.reports import Report
from releasecheck.runner import Runner, State
from releasecheck.tables import with_tables
from support.doc_commands import PAGES, command_blocks

SCRIPTS = {
    "passes": """print('{"rows": []}')""",
    "fails": """print('{"rows": []}'); raise SystemExit(1)""",
    "crashes": "raise OSError('disk full')",
    "is-silent": "pass",
    "names-a-file": "import json, os; print(json.dumps({'python': os.path.abspath('bin/python')}))",
}
PASSES = Step("bench", "passes", sources=("tests/proof.py",), selects="slow")
STEPS = steps_of([*CHECKS, *MEASUREMENTS])
PAGE = "Lend a server:\n\n```sh\nkubectl apply\n```\n\nThen wait.\n\n1. Look:\n\n   ```sh\n   kubectl get\n   ```\n"
FILES = {
    "fivespot/manager.py": "workers = 1",
    "tests/proof.py": 'from rig import hosts; run("server/test_named.py::test_it")',
    "tests/rig/hosts.py": "from .guide import PAGE",
    "tests/rig/guide.py": 'PAGE = "guides/lend.md"',
    "tests/server/test_named.py": "assert 1",
    "tests/server/test_selected.py": 'slow("jobs.md")',
    "tests/server/test_other.py": 'quick("other.md")',
    "docs/guides/lend.md": PAGE,
    "docs/jobs.md": PAGE,
    "docs/other.md": PAGE,
}


def command_of(step):
    if step.name == "interrupted":
        raise KeyboardInterrupt
    return [sys.executable, "-c", SCRIPTS[step.name]]


@pytest.fixture
def checkout(tmp_path):
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    return tmp_path


def runner_of(checkout):
    return Runner(checkout, command_of)


def run_lane(checkout, *steps):
    runner_of(checkout).run([steps], steps)


def test_every_proof_and_every_benchmark_is_a_step():
    modules = iter_modules([str(REPOSITORY / "benchmarks")])
    benchmarks = {("bench", module.name) for module in modules if not module.name.startswith("_")}
    proofs = {("prove", proof.name) for proof in PROOFS}
    assert sorted((step.recipe, step.name) for step in STEPS) == sorted(benchmarks | proofs)
    assert proofs <= {(step.recipe, step.name) for step in steps_of(CHECKS)}


def test_the_sources_of_every_step_exist():
    assert [source for step in STEPS for source in step.sources if not any(REPOSITORY.glob(f"{source}*"))] == []


@pytest.mark.costly
def test_the_code_of_every_proof_and_the_pages_that_it_runs_are_inputs(tmp_path):
    # A source distribution has no Git repository.
    for folder in ("docs", "tests"):
        shutil.copytree(REPOSITORY / folder, tmp_path / folder, ignore=shutil.ignore_patterns("__pycache__", "*.png"))
    shutil.copy(REPOSITORY / "README.md", tmp_path)
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    blocks = [block for page in PAGES for block in command_blocks(page)]
    unused = {str(file.relative_to(tmp_path)) for file in tmp_path.glob("tests/proofs/**/[!_]*.py")}
    for step in steps_of(CHECKS):
        files = own_files(tmp_path, step)
        unused -= files
        pages = {str(block.page.relative_to(REPOSITORY)) for block in blocks if files.intersection(block.tests)}
        assert pages <= files, step.name
    assert unused == {"tests/proofs/registry.py"}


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
    ("edited", "text", "state"),
    [
        ("fivespot/manager.py", "workers = 2", State.OUTDATED),
        ("fivespot/new.py", "", State.OUTDATED),
        ("tests/proof.py", FILES["tests/proof.py"] + "; again()", State.OUTDATED),
        ("tests/rig/guide.py", FILES["tests/rig/guide.py"] + "; again()", State.OUTDATED),
        ("tests/rig/unused.py", "", State.PASSED),
        ("tests/server/test_named.py", "assert 2", State.OUTDATED),
        ("tests/server/test_other.py", "slow()", State.OUTDATED),
        ("tests/server/test_other.py", "quick()", State.PASSED),
        ("docs/guides/lend.md", PAGE.replace("apply", "create"), State.OUTDATED),
        ("docs/guides/lend.md", PAGE.replace("get", "describe"), State.OUTDATED),
        ("docs/guides/lend.md", PAGE.replace("Then wait", "Wait"), State.PASSED),
        ("docs/jobs.md", PAGE.replace("apply", "create"), State.OUTDATED),
        ("docs/other.md", PAGE.replace("apply", "create"), State.PASSED),
        ("tests/proofs/reports/passes.json", "{", State.NOT_RUN),
    ],
)
def test_a_result_counts_until_an_input_changes_or_its_report_is_damaged(checkout, edited, text, state):
    run_lane(checkout, PASSES)
    (checkout / edited).write_text(text)
    assert runner_of(checkout).state(PASSES) is state
    assert bool(runner_of(checkout).results([PASSES])) is (state is State.PASSED)


def test_a_result_counts_in_another_checkout(checkout, tmp_path_factory):
    run_lane(checkout, PASSES)
    other = shutil.copytree(checkout, tmp_path_factory.mktemp("other") / "clone", ignore=lambda *_: [".cache"])
    assert runner_of(other).state(PASSES) is State.PASSED


def test_a_report_does_not_name_the_folder_of_its_checkout(checkout):
    step = Step("bench", "names-a-file")
    run_lane(checkout, step)
    assert runner_of(checkout).reports.find(step).output == {"python": "bin/python"}


def test_the_check_passes_only_with_both_halves_on_one_package(checkout):
    runner = runner_of(checkout)

    def pass_half(name):
        for step in steps_of(HALVES[name]):
            runner.reports.save(step, Report(str(step), inputs_digest(checkout, step), True, 1, {}))

    def exit_codes():
        return [main("check-release", ["--status", *names], runner) for names in (["first"], ["second"], [])]

    pass_half("first")
    assert exit_codes() == [0, 1, 1]
    (checkout / "fivespot/manager.py").write_text("workers = 2")
    pass_half("second")
    assert exit_codes() == [1, 0, 1]
    pass_half("first")
    assert exit_codes() == [0, 0, 0]


def test_a_result_does_not_count_for_other_arguments(checkout):
    run_lane(checkout, PASSES)
    assert runner_of(checkout).state(Step("bench", "passes", "--hosts 2")) is State.NOT_RUN


def test_only_the_marked_table_is_renewed():
    page = "<!-- ./dev check-release writes: sets -->\n\n| old |\n|---|\n| 77 |\n\n| handwritten |\n|---|\n"
    reports = {"sets": Report("sets", "", True, 1, {"rows": [{"what": "on|off", "seconds": 1.2345}]})}
    renewed = with_tables(page, "check-release", reports)
    assert renewed.endswith("| on\\|off | 1.23 |\n\n| handwritten |\n|---|\n")
    assert "77" not in renewed
    assert with_tables(renewed, "check-release", reports) == renewed


def test_the_manual_shows_the_failure_of_a_proof_instead_of_its_summary():
    proof = {"claim": "Hosts come back.", "summary": "All pass.", "failures": ["host-3\nis late"]}
    reports = {"hosts": Report("hosts", "", False, 1, {"proofs": {"hosts": proof}})}
    renewed = with_tables("<!-- ./dev check-release writes: proofs -->\n", "check-release", reports)
    assert "host-3 is late" in renewed
    assert "All pass." not in renewed


def test_the_table_of_a_failed_benchmark_keeps_its_figures_and_has_a_further_row():
    page = "<!-- ./dev check-release writes: sets -->\n"
    output = {"rows": [{"what": "CPU time", "growth": 23}]}
    passed = with_tables(page, "check-release", {"sets": Report("sets", "", True, 1, output)})
    failed = with_tables(page, "check-release", {"sets": Report("sets", "", False, 1, output)})
    assert failed.splitlines()[:-1] == passed.splitlines()


def test_a_proof_without_a_result_is_named_and_keeps_no_earlier_result():
    page = "<!-- ./dev check-release writes: proofs -->\n\n| Result |\n|---|\n| 77 cases pass. |\n"
    renewed = with_tables(page, "check-release", {})
    assert "77" not in renewed
    assert all(f"`{proof.name}" in renewed for proof in PROOFS)


@pytest.mark.parametrize("marker", ["measure writes: manager", "check-release writes: proofs"])
def test_measuring_one_benchmark_leaves_the_other_tables_alone(marker):
    page = f"<!-- ./dev {marker} -->\n\n| Result |\n|---|\n| 77 |\n"
    assert with_tables(page, "measure", {"jobs": Report("jobs", "", True, 1, {"rows": []})}) == page
