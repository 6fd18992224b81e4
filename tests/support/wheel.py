"""Installs the wheel of this checkout where a user would have it, without a network."""

import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

from hatchling.builders.wheel import WheelBuilder

from .transcript import DOCS


def install_wheel(folder: Path) -> Path:
    """Make a virtual environment with the wheel and the tests' libraries, and return the folder of its programs."""
    venv.create(folder, symlinks=True)
    python = folder / "bin/python"
    [wheel] = WheelBuilder(str(DOCS.parent)).build(directory=str(folder), versions=["standard"])
    pip = [sys.executable, "-m", "pip", "--isolated", "--python", python, "install", "--quiet", "--no-index"]
    subprocess.run([*pip, "--no-deps", wheel], check=True, env={})
    # Python does not read the .pth files of a folder that is added in this way, so the checkout stays out of reach.
    [packages] = folder.glob("lib/python*/site-packages")
    (packages / "libraries.pth").write_text(sysconfig.get_path("purelib"))
    ask = "import sys; from fivespot._files import SERVERS; print(SERVERS, *sys.path, sep='\\n')"
    servers, *path = subprocess.check_output([python, "-I", "-c", ask], text=True).splitlines()
    assert Path(servers).is_relative_to(folder.resolve())
    assert str(DOCS.parent) not in path
    return python.parent
