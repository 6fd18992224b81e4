"""The pytest plugin that spares each worker the collection of files from which ``-m`` chooses no test."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

__all__ = ["CollectOnce"]


class CollectOnce:
    """Collects in one process before the workers start, and tells them which files have a chosen test.

    That process also compiles the tests of a fresh checkout, which every worker would otherwise do at the same time.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._root = config.rootpath
        self._files: list[str] | None = getattr(config, "workerinput", {}).get("chosen_files")

    def pytest_xdist_setupnodes(self, config: pytest.Config) -> None:
        if not config.getoption("markexpr"):
            return
        # At this verbosity, pytest prints "FILE: COUNT" for each file.
        arguments = [*config.invocation_params.args, "--collect-only", "--verbosity=-2", "--color=no", "-n0"]
        done = subprocess.run(
            [sys.executable, "-m", "pytest", *arguments],
            cwd=config.invocation_params.dir,
            capture_output=True,
            text=True,
            check=False,
        )
        # After an error the workers collect everything, and report that error themselves.
        if done.returncode == 0:
            self._files = re.findall(r"^(\S+\.py): \d+$", done.stdout, re.MULTILINE)

    def pytest_configure_node(self, node) -> None:
        node.workerinput["chosen_files"] = self._files

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        if not self._files or collection_path.suffix != ".py":
            return None
        return collection_path.relative_to(self._root).as_posix() not in self._files or None
