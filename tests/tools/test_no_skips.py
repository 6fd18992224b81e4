"""In CI a test that cannot run fails."""

import os
import re
import subprocess
import sys
from pathlib import Path

TESTS = """
import pytest

@pytest.fixture
def program(): pytest.skip("not installed")

def test_by_fixture(program): pass

def test_by_call(): pytest.skip("not root")

@pytest.mark.skipif(True, reason="no Node.js")
def test_by_marker(): pass

@pytest.mark.may_skip
def test_allowed(): pytest.skip("no IPv6")

@pytest.mark.xfail
def test_expected(): assert False
"""


def test_every_kind_of_skip_fails_unless_it_is_allowed(tmp_path):
    (tmp_path / "test_cases.py").write_text(TESTS)
    (tmp_path / "test_module.py").write_text("import pytest; pytest.importorskip('absent')")
    (tmp_path / "conftest.py").write_text((Path(__file__).parents[1] / "support" / "no_skips.py").read_text())
    command = [sys.executable, "-m", "pytest", "--continue-on-collection-errors", "--color=no"]
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    failed = set(re.findall(r"^(?:FAILED|ERROR) (?:\S+::)?(\S+)", done.stdout, re.MULTILINE))
    assert failed == {"test_by_fixture", "test_by_call", "test_by_marker", "test_module.py"}
    assert done.returncode == 1
