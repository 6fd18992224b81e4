"""The tools are tested on a cache of their own, in which nothing is built."""

from __future__ import annotations

from pathlib import Path

import pytest

from controlplane.versions import NO_PROGRAMS


@pytest.fixture(autouse=True)
def _own_cache(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for variable in (NO_PROGRAMS, "KUBEBUILDER_ASSETS", "FIVESPOT_KUBERNETES_VERSION"):
        monkeypatch.delenv(variable, raising=False)
