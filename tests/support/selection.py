"""The choice of tests for a run, by the server and the built programs that it may use."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import pytest

from controlplane import ApiError, KubectlFailed, on_newest_kubernetes
from fivespot.runtime import FivespotError
from real_only import LONG, REAL_ONLY, REAL_TIME
from release.programs import ReleaseError
from support.embedded import RealOnly

__all__ = ["Selection", "has_programs", "on_embedded", "tolerates_load"]

_SERVER_FIXTURES: Final = {"control_plane", "session_control_plane", "module_control_plane", "own_control_plane"}
_MISSING: Final = (RealOnly, ApiError, FivespotError, KubectlFailed, ReleaseError, pytest.fail.Exception)
"""The errors expected of a test that needs a feature which the embedded server lacks."""


def on_embedded(config: pytest.Config) -> bool:
    """Whether the server fixtures give the embedded API server."""
    return bool(config.getoption("--server") == "embedded")


def has_programs(config: pytest.Config) -> bool:
    """Whether tests may use programs that have to be built or fetched."""
    return bool(config.getoption("--programs")) or not on_embedded(config)


def tolerates_load(item: pytest.Item) -> bool:
    """Whether a test's limits may stretch. On the real server, a limit may tell two behaviours apart."""
    return on_embedded(item.config) or _is_serverless(item)


class Selection:
    """Pytest plugin that marks tests by their fixtures, and deselects those that the run cannot serve."""

    def __init__(self) -> None:
        self._left_out = 0
        self._real_only_files: set[str] = set()

    def pytest_itemcollected(self, item: pytest.Item) -> None:
        if _fixtures(item) & _SERVER_FIXTURES:
            item.add_marker("server")
        if _fixtures(item) & {"kubectl", "chromium"}:
            item.add_marker("programs")

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        chosen = {item: None for item in items if self._runs(item)}
        self._left_out = len(items) - len(chosen)
        config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
        items[:] = sorted(chosen, key=_rank)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
        if self._left_out and on_embedded(config):
            terminalreporter.write_line(f"{self._left_out} tests are left to --server real, --programs or --long")

    def _runs(self, item: pytest.Item) -> bool:
        config, long = item.config, bool(item.config.getoption("--long"))
        if (item.get_closest_marker("programs") or item.get_closest_marker("costly")) and not has_programs(config):
            return False
        if item.get_closest_marker("newest") and has_programs(config) and not on_newest_kubernetes():
            return False
        if not on_embedded(config) or not item.get_closest_marker("server"):
            return long or not item.get_closest_marker("long")
        if not _is_in(item, "server") or not _fixtures(item) & _SERVER_FIXTURES:
            return False
        if reason := _reason(item, REAL_ONLY):
            return has_programs(config) and self._expect_failure(item, reason)
        return long or not _reason(item, LONG)

    def _expect_failure(self, item: pytest.Item, reason: str) -> bool:
        """Mark a test that has to fail on the embedded server, and return whether it is worth running there."""
        file = item.nodeid.partition("::")[0]
        if reason.startswith(REAL_TIME) or file in self._real_only_files:
            return False
        if file in REAL_ONLY:
            self._real_only_files.add(file)
        item.add_marker(pytest.mark.xfail(reason=reason, strict=True, raises=_MISSING))
        return True


def _rank(item: pytest.Item) -> tuple[bool, ...]:
    """Order tests. Servers that last for a session would disturb the unit tests that measure their process.

    What takes longest must not come last, when the other workers have nothing left to do.
    """
    return not _is_in(item, "e2e"), not _is_serverless(item), not item.get_closest_marker("first")


def _is_serverless(item: pytest.Item) -> bool:
    return _is_in(item, "unit") or _is_in(item, "simulation")


def _fixtures(item: pytest.Item) -> set[str]:
    return set(getattr(item, "fixturenames", ()))


def _is_in(item: pytest.Item, folder: str) -> bool:
    return item.nodeid.startswith(f"tests/{folder}/")


def _reason(item: pytest.Item, listed: Mapping[str, str]) -> str:
    """Return why a test is in a list, or "". A file may be listed as a whole."""
    test = item.nodeid.partition("[")[0]
    return listed.get(test) or listed.get(test.partition("::")[0]) or ""
