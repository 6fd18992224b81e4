"""The marker ``long`` chooses what CI runs, and the table of CPU times counts what tests start."""

import os
import re
import subprocess
import sys

import pytest

from support.checkout import ROOT

PLUGINS = """
from support.cpu_budgets import CpuMeter, CpuTable
from support.tiers import Tiers

def pytest_addoption(parser):
    parser.addoption("--long", action="store_true")
    parser.addoption("--server", default="real")

def pytest_configure(config):
    config.addinivalue_line("markers", "long")
    for plugin in (Tiers(), CpuMeter(), CpuTable()):
        config.pluginmanager.register(plugin)
"""
CASES = """
import pytest

def test_short(): pass

@pytest.mark.long
def test_whole(): pass

@pytest.mark.long(in_ci=[0, -1])
@pytest.mark.parametrize("case", "abcd")
def test_sweep(case): pass
"""
BUSY_CHILD = """
import subprocess, sys

def test_child():
    subprocess.run([sys.executable, "-c", "import time\\nwhile time.process_time() < 2: pass"])
"""


def run(folder, source, *arguments):
    (folder / "conftest.py").write_text(PLUGINS)
    (folder / "test_cases.py").write_text(source)
    paths = os.pathsep.join(str(ROOT / name) for name in ("tools", "tests"))
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONPATH": paths}
    command = [sys.executable, "-m", "pytest", "-v", "--color=no", *arguments]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("arguments", "passed"),
    [
        ([], "short sweep[a] sweep[d]"),
        (["--long"], "short whole sweep[a] sweep[b] sweep[c] sweep[d]"),
        (["--long", "-m", "long"], "whole sweep[b] sweep[c]"),
        (["test_cases.py::test_sweep[b]"], ""),
    ],
)
def test_long_cases_run_only_on_request(tmp_path, arguments, passed):
    assert re.findall(r"::test_(\S+) PASSED", run(tmp_path, CASES, *arguments).stdout) == passed.split()


def test_a_run_with_workers_says_that_it_left_cases_out(tmp_path):
    assert "only --long runs: 3" in run(tmp_path, CASES, "-p", "xdist.plugin", "-n", "1").stdout


def test_a_childs_time_counts_and_an_exceeded_budget_fails_nothing(tmp_path):
    done = run(tmp_path, BUSY_CHILD)
    scale = float(re.search(r"multiplied by ([\d.]+)", done.stdout)[1])
    seconds = int(re.search(r"^ *(\d+) +0 +0 .*OVER BUDGET$", done.stdout, re.MULTILINE)[1])
    assert seconds == pytest.approx(2 * scale, abs=0.7, rel=0.1)
    assert done.returncode == 0
