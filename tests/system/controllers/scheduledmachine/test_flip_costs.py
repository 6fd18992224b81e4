"""The runs and function calls of a flip, counted on the server of the ``reconcile`` benchmark."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[4]


def test_a_flip_takes_no_more_runs_and_calls_than_it_needs() -> None:
    command = [sys.executable, "-m", "benchmarks", "reconcile", "--machines=20", "--count", "--output=json"]
    environ = {**os.environ, "PYTHONPATH": str(ROOT / "tools")}
    on, off = json.loads(subprocess.run(command, cwd=ROOT, env=environ, capture_output=True, check=True).stdout)["rows"]
    # Off: one run deletes the Machine, and one the leftovers.
    assert (on["runs"], off["runs"]) == (1, 2)
    # The bounds leave a quarter of room: they are to catch a new pass over the object, not one more function.
    assert on["calls"] < 1570
    assert off["calls"] < 2830
