from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from .server import KUBEADM, Server


@pytest.fixture
def server(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Server]:
    made = Server(tmp_path, getattr(request, "param", KUBEADM))
    yield made
    made.scripts.close()
