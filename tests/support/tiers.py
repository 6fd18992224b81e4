"""What a run of tests may use, which follows from its folders, and the cases that the marker ``long`` leaves out."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import pytest

__all__ = ["Tiers", "has_programs", "is_in", "on_embedded", "runs_in_ci"]

_TESTS: Final = Path(__file__).resolve().parents[1]
_IN_MEMORY: Final = ("unit", "system", "tools")
"""The tiers that start no real control plane."""


def has_programs(config: pytest.Config) -> bool:
    """Whether the run may use programs that have to be built or fetched."""
    return not (_stays_in(config, "unit", "tools") and on_embedded(config))


def on_embedded(config: pytest.Config) -> bool:
    """Whether the server fixtures give the embedded API server."""
    server = config.getoption("--server")
    return server == "embedded" if server else _stays_in(config, *_IN_MEMORY)


def runs_in_ci(item: pytest.Item) -> bool:
    """Whether CI runs this case, on the server of this run."""
    repeated = is_in(item.path, *_IN_MEMORY) != on_embedded(item.config)
    return not (repeated or is_in(item.path, "tools") or item.get_closest_marker("long"))


class Tiers:
    """Pytest plugin that deselects long cases without ``--long``, and begins with the tests that take longest."""

    def __init__(self) -> None:
        self._left_out = 0

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_pycollect_makeitem(self):
        """Take ``long(in_ci=[0, -1])`` off the cases at those positions."""
        cases = yield
        if isinstance(cases, list) and cases:
            for mark in [mark for mark in cases[0].own_markers if mark.name == "long"]:
                for position in mark.kwargs.get("in_ci", ()):
                    cases[position].own_markers.remove(mark)
        return cases

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        left_out = {item for item in items if item.get_closest_marker("long") and not config.getoption("--long")}
        self._left_out = len(left_out)
        config.hook.pytest_deselected(items=list(left_out))
        items[:] = sorted((item for item in items if item not in left_out), key=_rank)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        getattr(session.config, "workeroutput", {})["left_out"] = self._left_out

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node) -> None:
        """Take the count from a worker of xdist, whose main process collects nothing."""
        self._left_out = getattr(node, "workeroutput", {}).get("left_out", self._left_out)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if self._left_out:
            terminalreporter.write_line(f"long cases that only --long runs: {self._left_out}")


def _rank(item: pytest.Item) -> tuple[bool, ...]:
    """What takes longest must not come last, when the other workers have nothing left to do."""
    return not is_in(item.path, "hosts", "real/e2e"), not item.get_closest_marker("first")


def _stays_in(config: pytest.Config, *folders: str) -> bool:
    paths = (config.invocation_params.dir / argument.partition("::")[0] for argument in config.args)
    return all(is_in(path.resolve(), *folders) for path in paths)


def is_in(path: Path, *folders: str) -> bool:
    """Whether a path is one of these folders of ``tests``, or below it."""
    return any(f"{path}/".startswith(f"{_TESTS}/{folder}/") for folder in folders)
