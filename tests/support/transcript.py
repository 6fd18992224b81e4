"""Pages that show the output of a real run. Times and generated names may differ from run to run; nothing else may.

``FIVESPOT_UPDATE_PAGES=1`` writes the output of this run into the page instead of comparing it.
"""

from __future__ import annotations

import os
import re
import subprocess
import sysconfig
from collections.abc import Mapping
from pathlib import Path

from .doc_pages import read_page

DOCS = Path(__file__).resolve().parents[2] / "docs"

_VARYING = re.compile(
    r"\d{4}-\d\d-\d\dT[\d:]{8}(Z|[+-]\d\d:\d\d)"  # instants
    r"|[A-Z][a-z]{2} \d{4}-\d\d-\d\d \d\d:\d\d"
    r"|\((in [\w ]+|\d+ \w+ ago)\)"
    r"|\d+ s(?= ahead| behind)"
    r"|\b[0-9a-f]{8}(-[0-9a-f-]{27})?\b"  # uids, and names that are made of them
    r"|\bv?\d+\.\d+\.\d+"  # releases
)


def shell_environment(home: Path, kubectl: Path, kubeconfig: Path) -> dict[str, str]:
    """The environment of a user who has kubectl and this checkout's programs."""
    path = os.pathsep.join([sysconfig.get_path("scripts"), str(kubectl.parent), os.defpath])
    return {"PATH": path, "HOME": str(home), "KUBECONFIG": str(kubeconfig), "LANG": "C.UTF-8"}


def shell(script: str, environment: Mapping[str, str]) -> subprocess.CompletedProcess[str]:
    """Run commands in the user's home; standard error is part of the output."""
    return subprocess.run(
        ["bash", "--noprofile", "--norc", "-ec", script],
        cwd=environment["HOME"],
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        timeout=180,
        check=False,
    )


def replay(name: str | Path, environment: Mapping[str, str]) -> None:
    """Run the commands of a page of the manual, or of the file at a path, and compare what they print with the page."""
    page = DOCS / name
    files, steps = read_page(page)
    assert steps
    for file, text in files.items():
        Path(environment["HOME"], file).write_text(text)
    updating = bool(os.environ.get("FIVESPOT_UPDATE_PAGES"))
    updated, rest = "", page.read_text()
    for step in steps:
        done = shell(step.script, environment)
        where = f"{name}:{step.line}: {step.script}\n{done.stdout}"
        if step.expected is None:
            assert done.returncode == 0, where
        elif updating:
            before, _, rest = rest.partition(f"$ {step.script}\n{step.expected}")
            updated += f"{before}$ {step.script}\n{_quoted(done.stdout)}"
        else:
            assert _stable(done.stdout) == _stable(step.expected), where
    if updating:
        page.write_text(updated + rest)


def _quoted(output: str) -> str:
    return "".join(f"{line.rstrip()}\n" for line in output.splitlines())


def _stable(output: str) -> str:
    return _VARYING.sub("*", " ".join(output.split()))
