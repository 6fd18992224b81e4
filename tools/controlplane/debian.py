"""Programs for tests, unpacked from the distribution's packages into the user's cache.

Nothing is installed and root is not needed: apt works on package lists of its own in a temporary folder, and verifies
the download against the signed index as usual. ``python -m controlplane.debian NAME`` prints the path of a program.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from .build import Say, locked, say_to_stderr
from .versions import cache_root

_COMMAND_SECONDS = 300

# The machine's hooks and caches belong to root.
_APT_CONFIGURATION = """\
Dir::State::Lists "{folder}/lists";
Dir::Cache "{folder}/cache";
Acquire::Languages "none";
Acquire::Retries "3";
#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
"""


class ProgramUnavailable(RuntimeError):
    """The program cannot be fetched on this machine; the message says why."""


class PackagedProgram(NamedTuple):
    """A program, and the variables with which it finds the libraries that the machine lacks."""

    path: Path
    environment: dict[str, str]


def fetch_program(
    name: str,
    say: Say = say_to_stderr,
    *,
    part_of: str = "",
    beside: Sequence[str] = (),
    folders: Sequence[str] = ("bin", "sbin"),
) -> PackagedProgram:
    """Return the program of the package with its name, fetched unless it is cached. Safe in several processes at once.

    :param part_of: the package that has the program in releases where it has none of its own.
    :param beside: the packages other than libraries that it needs.
    :param folders: where below ``usr`` the program is.
    :raises ProgramUnavailable: the machine has no apt, or the package cannot be downloaded.
    """
    root = cache_root() / "debian" / name
    with locked(cache_root() / f"debian-{name}.lock", say):
        if not root.is_dir():
            if not (shutil.which("apt-get") and shutil.which("dpkg-deb")):
                raise ProgramUnavailable(f"apt-get is not available; copy {name} to {root / 'usr' / folders[0]}")
            say(f"fetching {name}: about 20 seconds the first time")
            root.parent.mkdir(exist_ok=True)
            with tempfile.TemporaryDirectory(prefix="new-", dir=root.parent) as scratch:
                _unpack(name, part_of, beside, Path(scratch)).replace(root)
    return _program(name, root, folders)


def _program(name: str, root: Path, folders: Sequence[str]) -> PackagedProgram:
    found = [path for folder in folders if (path := root / "usr" / folder / name).is_file()]
    if not found:
        raise ProgramUnavailable(f"{root} has no program {name}")
    libraries = os.pathsep.join(map(str, sorted({path.parent for path in root.glob("**/lib*.so*")})))
    return PackagedProgram(found[0], {"LD_LIBRARY_PATH": libraries} if libraries else {})


def _unpack(name: str, part_of: str, beside: Sequence[str], scratch: Path) -> Path:
    for folder in ("lists/partial", "cache/archives/partial"):
        (scratch / folder).mkdir(parents=True)
    (scratch / "apt.conf").write_text(_APT_CONFIGURATION.format(folder=scratch))
    apt = ("apt-get", "-c", "apt.conf")
    # An unrelated source may be broken. If the one with the program is, the next command says so.
    _run(scratch, *apt, "update", check=False)
    if part_of and not _run(scratch, "apt-cache", "-c", "apt.conf", "show", name, check=False):
        name = part_of
    plan = _run(scratch, *apt, "install", "--simulate", "--no-install-recommends", name)
    missing = [line.split()[1] for line in plan.splitlines() if line.startswith("Inst lib")]
    _run(scratch, *apt, "download", name, *beside, *(each for each in missing if not each.startswith("libjs-")))
    for package in scratch.glob("*.deb"):
        _run(scratch, "dpkg-deb", "--extract", package.name, "root")
    return scratch / "root"


def _run(folder: Path, *command: str, check: bool = True) -> str:
    try:
        return subprocess.run(
            command,
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=check,
            timeout=_COMMAND_SECONDS,
        ).stdout
    except subprocess.CalledProcessError as error:
        last = error.stderr.strip().rpartition("\n")[2]
        raise ProgramUnavailable(f"{' '.join(command)} failed: {last}") from None
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ProgramUnavailable(f"{' '.join(command)} failed: {error}") from None


if __name__ == "__main__":
    try:
        print(fetch_program(sys.argv[1]).path)
    except ProgramUnavailable as unavailable:
        sys.exit(f"error: {unavailable}")
