"""Find and run the programs of a release, installing those that are missing into the user's cache."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from controlplane.build import MINIMUM_GO, locked
from controlplane.gotool import GoUnavailable, find_go, go_environment
from controlplane.versions import cache_root

REPOSITORY = Path(__file__).resolve().parents[2]


class ReleaseError(RuntimeError):
    """A program is missing or failed. The message is meant for the person who ran the command."""


def say(line: str) -> None:
    """Report progress on standard error."""
    # One write, so that the lines of several threads stay apart.
    sys.stderr.write(f"{line}\n")
    sys.stderr.flush()


def cache() -> Path:
    """Return the per-user folder of programs and image layers."""
    return cache_root().with_name("release")


def run(*command: str | Path, env: Mapping[str, str] | None = None, stdin: str = "") -> str:
    """Run a command with additional environment variables, and return its output.

    :raises ReleaseError: it failed; the message has the end of its output.
    """
    done = subprocess.run(
        command, env={**os.environ, **(env or {})}, input=stdin, capture_output=True, text=True, check=False
    )
    if done.returncode:
        tail = "\n".join([*done.stdout.splitlines()[-15:], *done.stderr.splitlines()[-15:]])
        raise ReleaseError(f"{Path(command[0]).name} failed with exit code {done.returncode}:\n{tail}")
    return done.stdout


def require(*names: str) -> None:
    """Check for programs that come from the Debian packages of the same names.

    :raises ReleaseError: some are not on ``PATH``.
    """
    if missing := " ".join(name for name in names if shutil.which(name) is None):
        raise ReleaseError(f"not installed: {missing}; on Debian, run `apt-get install {missing}`")


@dataclass(frozen=True)
class GoProgram:
    """A program that conda-forge packages.

    :param go_package: to build it from where conda-forge is not available; "" if its Go module does not suffice.
    """

    name: str
    version: str
    conda_package: str
    go_package: str
    version_argument: str = "--version"

    def find(self) -> Path:
        """Return this version of the program: from ``PATH``, or else from the cache, where it is installed once.

        :raises ReleaseError: it cannot be installed.
        """
        binary = cache() / f"{self.name}-{self.version}" / "bin" / self.name
        on_path = shutil.which(self.name)
        if on_path and self._version_of(on_path) == self.version:
            return Path(on_path)
        with locked(cache() / f"{self.name}.lock", say):
            if not binary.is_file() and not self._download(binary.parents[1]):
                self._compile(binary.parent)
        return binary

    def _version_of(self, program: str) -> str | None:
        try:
            printed = run(program, self.version_argument)
        except (OSError, ReleaseError):
            return None
        version = re.search(r"\d+\.\d+\.\d+", printed)
        return version[0] if version else None

    def _download(self, prefix: Path) -> bool:
        if shutil.which("micromamba") is None:
            return False
        say(f"installing {self.name} {self.version} from conda-forge")
        package = f"{self.conda_package}={self.version}"
        try:
            run("micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", package)
        except ReleaseError as error:
            say(str(error))
            return False
        return True

    def _compile(self, folder: Path) -> None:
        if not self.go_package:
            raise ReleaseError(f"{self.name} {self.version} is missing: put it on PATH, or micromamba to install it")
        say(f"building {self.name} {self.version} from its Go module: about five minutes, once")
        try:
            go = find_go(MINIMUM_GO, say)
        except GoUnavailable as error:
            raise ReleaseError(f"{self.name} {self.version} is not on PATH and cannot be built: {error}") from error
        env = {**go_environment(), "GOFLAGS": "", "GOBIN": str(folder)}
        run(go, "install", f"{self.go_package}@v{self.version}", env=env)


def helm(version: str) -> GoProgram:
    """Return a release of Helm, such as 3.19.0."""
    major = version.partition(".")[0]
    return GoProgram("helm", version, "kubernetes-helm", f"helm.sh/helm/v{major}/cmd/helm", version_argument="version")


HELM = helm(os.environ.get("FIVESPOT_HELM_VERSION") or "4.2.0")
FLUX = GoProgram("flux", "2.8.8", "flux", "")
OAUTH2_PROXY = GoProgram("oauth2-proxy", "7.15.1", "oauth2-proxy", "")
SYFT = GoProgram("syft", "1.44.0", "syft", "github.com/anchore/syft/cmd/syft")
GRYPE = GoProgram("grype", "0.110.0", "grype", "github.com/anchore/grype/cmd/grype")
