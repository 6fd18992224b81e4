"""The command lines of the steps, and the programs that they need."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from collections.abc import Collection
from functools import cache
from pathlib import Path

import testguest.image
import testhosts
import testservers
from controlplane.versions import cache_root
from fivespot import __version__
from release.programs import REPOSITORY, ReleaseError, require, run, say

from .plan import Step, seed_of


def command_of(step: Step) -> list[str]:
    """Return the command that runs a step and prints its result as JSON."""
    module = "proofs" if step.recipe == "prove" else "benchmarks"
    command = [sys.executable, "-m", module, *str(step).split(), "--output=json"]
    if step.recipe == "prove":
        command.append(f"--seed={seed_of(__version__)}")
    if step.on_image_python:
        command.append(f"--python={image_python()}")
    return ["nice", "-n", "19", *command] if step.simulated else command


def require_machine(steps: Collection[Step]) -> None:
    """Refuse at once a machine on which a step would fail an hour later.

    :raises ReleaseError: root or a program is missing.
    """
    recipes = {step.recipe for step in steps if not step.simulated}
    if recipes and (reason := testhosts.unavailable()):
        raise ReleaseError(reason)
    if "prove" in recipes:
        require("buildah", "gpg", "podman", "runc", "skopeo")
        if reason := testguest.image.unavailable() or testservers.unavailable():
            raise ReleaseError(reason)
    if any(step.on_image_python for step in steps):
        image_python()


@cache
def build_programs() -> None:
    """Build the control plane and the test hosts, which would otherwise use up the time limits of tests.

    :raises ReleaseError: a build failed.
    """
    if subprocess.run([REPOSITORY / "dev", "build-controlplane"], stdout=sys.stderr, check=False).returncode:
        raise ReleaseError("./dev build-controlplane failed; its output is above")


@cache
def image_python() -> Path:
    """Make an environment with the image's version of Python and only its packages, and return the interpreter.

    :raises ReleaseError: it cannot be installed.
    """
    version = re.findall(r"lib/python(3\.\d+)", (REPOSITORY / "Containerfile").read_text())[0]
    say(f"installing the image's packages on Python {version}")
    # conda-forge builds with profile-guided optimization, as the image's Python is built. `.ci/run` shares the folder.
    prefix = cache_root().with_name(f"python-{version}")
    if not (prefix / "bin" / "python").exists():
        if shutil.which("micromamba") is None:
            raise ReleaseError(f"put micromamba on PATH, which installs Python {version} for the benchmarks")
        run("micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", f"python={version}", "pip")
    environment = REPOSITORY / ".cache" / "image-python"
    run(prefix / "bin" / "python", "-m", "venv", "--clear", "--without-pip", environment)
    python = environment / "bin" / "python"
    locked = ("--no-deps", "--require-hashes", "--requirement", REPOSITORY / "requirements" / "runtime.txt")
    run(sys.executable, "-m", "pip", "--python", python, "install", *locked)
    return python
