"""``./dev`` runs the code of its own checkout, wherever that is and whatever has become of its Python.

The real script sets up a small project without dependencies, so no test needs a package index.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.checkout import ROOT, git

PYTHON = Path(sys.executable).resolve()
PROJECT = '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n'
BACKEND = r"""
import os, zipfile

def build_editable(folder, config_settings=None, metadata_directory=None):
    name = "where-1-py3-none-any.whl"
    with zipfile.ZipFile(os.path.join(folder, name), "w") as wheel:
        wheel.writestr("where.pth", os.getcwd())
        wheel.writestr("where-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: where\nVersion: 1\n")
        wheel.writestr("where-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr("where-1.dist-info/entry_points.txt", "[console_scripts]\nfivespot = where:main\n")
        wheel.writestr("where-1.dist-info/RECORD", "")
    return name
"""
PROGRAM = "import os\n\ndef main():\n    print(os.path.dirname(__file__))\n"


def demo(checkout):
    """Run ``./dev demo``. Return the folder whose code has run, and whether ``.venv`` was kept."""
    witness = checkout / ".venv" / "witness"
    if witness.parent.exists():
        witness.touch()
    environment = {"PATH": f"{PYTHON.parent}:{os.defpath}", "PIP_NO_INDEX": "1", "PIP_CONFIG_FILE": os.devnull}
    done = subprocess.run([checkout / "dev", "demo"], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return Path(done.stdout.strip()), witness.exists()


@pytest.fixture
def checkout(tmp_path):
    folder = tmp_path / "Ann's projects" / "fivespot [1]"
    (folder / "requirements").mkdir(parents=True)
    shutil.copy(ROOT / "dev", folder)
    files = {"pyproject.toml": PROJECT, "backend.py": BACKEND, "where.py": PROGRAM, "requirements/demo.txt": ""}
    for name, text in files.items():
        (folder / name).write_text(text)
    assert demo(folder) == (folder, False)
    return folder


def test_an_environment_that_fits_is_kept_also_behind_a_link(checkout, tmp_path):
    (tmp_path / "link").symlink_to(checkout)
    assert demo(checkout) == (checkout, True)
    assert demo(tmp_path / "link") == (checkout, True)


@pytest.mark.long
def test_a_copied_or_moved_checkout_runs_its_own_code(checkout, tmp_path):
    copy = shutil.copytree(checkout, tmp_path / "copy", symlinks=True)
    assert demo(copy) == (copy, False)
    moved = checkout.rename(tmp_path / "moved")
    assert demo(moved) == (moved, False)


def test_a_link_to_the_environment_of_another_checkout_is_replaced_and_that_one_stays(checkout, tmp_path):
    copy = shutil.copytree(checkout, tmp_path / "copy", ignore=shutil.ignore_patterns(".venv"))
    (copy / ".venv").symlink_to(checkout / ".venv")
    assert demo(copy) == (copy, False)
    assert demo(checkout) == (checkout, True)


@pytest.mark.long
@pytest.mark.parametrize("successor", [None, "#!/bin/sh\necho 3.99.0\n"], ids=["removed", "upgraded"])
def test_the_environment_is_made_again_if_its_interpreter_has_changed(checkout, tmp_path, successor):
    interpreter = tmp_path / "python"
    if successor:
        interpreter.write_text(successor)
        interpreter.chmod(0o755)
    (checkout / ".venv/bin/python").unlink()
    (checkout / ".venv/bin/python").symlink_to(interpreter)
    assert demo(checkout) == (checkout, False)


def test_git_for_windows_checks_scripts_and_data_out_unchanged(tmp_path):
    names = ["dev", "justfile", "Containerfile", "servers/parts/apply.sh", "tools/release/rootfs.sh", "README.md"]
    git("-c", "core.autocrlf=true", "checkout-index", f"--prefix={tmp_path}/", *names)
    assert not [name for name in names if b"\r" in (tmp_path / name).read_bytes()]
