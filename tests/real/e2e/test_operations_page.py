"""The commands of docs/operate/operations.md work on a fresh installation."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from controlplane import ControlPlane
from harness import MANIFESTS, ManagerProcess, install
from support import eventually
from support.doc_pages import read_page
from support.sandbox import shell_in

pytestmark = pytest.mark.long


def test_the_commands_succeed(own_control_plane: Callable[..., ControlPlane], tmp_path: Path) -> None:
    plane = own_control_plane()
    install(plane)
    with ManagerProcess(plane, "--enable-leader-election") as manager:
        eventually(lambda: manager.metrics()["fivespot_is_leader"], 60, what="the Lease exists")
        eventually(lambda: manager.health("/readyz")[0] == 200, 60, what="the manager is ready")
        read_page(MANIFESTS.parent / "docs" / "operate" / "operations.md").run(
            tmp_path, shell_in(tmp_path, plane, "default"), 200
        )
