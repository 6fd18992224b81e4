"""The tests on the pages of each release, and those of a provider that it generated, pass unchanged.

The releases' examples and tutorials run in ``test_examples.py``.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from compat import RELEASES
from compat.programs import write_programs
from controlplane import ControlPlane

OPTIONS = "-v --rootdir=. -p no:cacheprovider -o asyncio_mode=auto -o asyncio_default_fixture_loop_scope=function"
GENERATED_AGAIN = "test_the_definition_is_that_of_the_model"
"""Its purpose is to fail until `fivespot crds` has been run again, as its message says."""


@pytest.mark.timeout(400)
@pytest.mark.parametrize("release", RELEASES)
def test_the_tests_of_a_releases_pages_and_generated_provider_pass(
    own_control_plane, release: str, tmp_path: Path
) -> None:
    plane: ControlPlane = own_control_plane(audit=False)
    folder = write_programs(release, tmp_path)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *OPTIONS.split(), "-k", f"not {GENERATED_AGAIN}", "pages", "provider/tests"],
        cwd=folder,
        env=os.environ | {"KUBECONFIG": str(plane.admin_kubeconfig), "PYTHONPATH": str(folder / "provider")},
        capture_output=True,
        text=True,
        check=False,
        timeout=380,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    passed = set(re.findall(r"^(\S+\.py)::.* PASSED", done.stdout, re.MULTILINE))
    assert passed == {str(file.relative_to(folder)) for file in folder.rglob("test_*.py")}, done.stdout
