from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

import testhosts
from unit.guard.server import KUBEADM, Server

from .network import real_network


@pytest.fixture
def server(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Server]:
    made = Server(tmp_path, getattr(request, "param", KUBEADM))
    yield made
    made.scripts.close()


@pytest.fixture
def network(server):
    if reason := testhosts.unavailable():
        pytest.skip(reason)
    with real_network(server) as made:
        yield made
