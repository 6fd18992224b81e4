"""Distribution of test files to workers: files of a folder that share an expensive fixture stay together."""

from __future__ import annotations

from typing import Final

from xdist.scheduler import LoadFileScheduling  # type: ignore[import-untyped]

__all__ = ["FolderScheduling"]

_TOGETHER: Final = ("tests/e2e/", "tests/server/faults/")
"""Folders whose tests share a control plane, which every worker that runs one of their files would start."""
_APART: Final = ("tests/e2e/test_outages.py", "tests/e2e/test_simulated_core.py")
"""Files in those folders that use only control planes of their own."""


class FolderScheduling(LoadFileScheduling):  # type: ignore[misc]
    """As ``--dist loadfile``, with some folders in the place of their files."""

    def _split_scope(self, nodeid: str) -> str:
        file = nodeid.partition("::")[0]
        if file in _APART:
            return file
        return next((folder for folder in _TOGETHER if file.startswith(folder)), file)
