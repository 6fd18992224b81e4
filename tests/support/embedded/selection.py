"""The choice of tests for a run on the embedded server, which lacks some of what the real one has."""

from __future__ import annotations

from typing import Final

import pytest

from controlplane import ApiError, KubectlFailed
from fivespot.runtime import FivespotError
from real_only import REAL_ONLY, REAL_TIME
from release.programs import ReleaseError
from support.embedded import RealOnly
from support.tiers import is_in

__all__ = ["EmbeddedSelection", "takes_server"]

_SERVER_FIXTURES: Final = {"control_plane", "session_control_plane", "module_control_plane", "own_control_plane"}
_MISSING: Final = (RealOnly, ApiError, FivespotError, KubectlFailed, ReleaseError, pytest.fail.Exception)
"""The errors expected of a test that needs a feature which the embedded server lacks."""


def takes_server(item: pytest.Item) -> bool:
    """Whether a test gets a control plane from the fixtures that know both servers."""
    return not _SERVER_FIXTURES.isdisjoint(getattr(item, "fixturenames", ()))


class EmbeddedSelection:
    """Pytest plugin that deselects what the embedded server cannot serve, or expects it to fail."""

    def __init__(self) -> None:
        self._real_only_files: set[str] = set()

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        chosen = {item: None for item in items if self._runs(item)}
        config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
        items[:] = chosen

    def _runs(self, item: pytest.Item) -> bool:
        if is_in(item.path, "real", "hosts", "browser") and not takes_server(item):
            return False
        test = item.nodeid.partition("[")[0]
        file = test.partition("::")[0]
        reason = REAL_ONLY.get(test) or REAL_ONLY.get(file)
        if reason is None:
            return True
        if reason.startswith(REAL_TIME) or file in self._real_only_files:
            return False
        if file in REAL_ONLY:
            self._real_only_files.add(file)
        item.add_marker(pytest.mark.xfail(reason=reason, strict=True, raises=_MISSING))
        return True
