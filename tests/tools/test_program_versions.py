"""A program on ``PATH`` is used only if it has the version that the tests are written for."""

import pytest

from controlplane.versions import NO_PROGRAMS
from release.programs import HELM, cache


@pytest.mark.parametrize(
    ("script", "used"),
    [
        (f"""echo 'version.BuildInfo{{Version:"v{HELM.version}", GoVersion:"go1.26.1"}}'""", True),
        ("""echo 'version.BuildInfo{Version:"v3.18.2", GoVersion:"go1.24.3"}'""", False),
        ("exit 127", False),
    ],
)
def test_another_helm_on_the_path_is_passed_over(monkeypatch, tmp_path, script, used):
    monkeypatch.delenv(NO_PROGRAMS, raising=False)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    cached = cache() / f"helm-{HELM.version}" / "bin" / "helm"
    cached.parent.mkdir(parents=True)
    cached.touch()
    on_path = tmp_path / "helm"
    on_path.write_text(f"#!/bin/sh\n{script}\n")
    on_path.chmod(0o755)
    assert HELM.find() == (on_path if used else cached)
