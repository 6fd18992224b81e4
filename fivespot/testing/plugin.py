"""The pytest plugin: a cluster in memory and virtual time as the fixture ``fivespot_cluster``.

Installed with fivespot; tests without the fixture are unaffected. Needs pytest-asyncio.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Generator, Mapping
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from .cluster import EmbeddedCluster

_FIXTURE = "fivespot_cluster"
_IN_REAL_TIME = "fivespot_in_real_time"
_NO_VIRTUAL_TIME = (
    f"{_FIXTURE} has no virtual time, because pytest-asyncio did not make its event loop. Remove pytest.mark.anyio and "
    "set asyncio_mode = auto. If you want real time, use `async with EmbeddedCluster()` instead of the fixture."
)
_LoopFactories = Mapping[str, Callable[[], asyncio.AbstractEventLoop]]

_clusters_in_real_time: list[EmbeddedCluster] = []
"""Those that were made since the last report."""


@pytest.hookimpl(wrapper=True, optionalhook=True)
def pytest_asyncio_loop_factories(item: pytest.Item) -> Generator[None, _LoopFactories | None, _LoopFactories]:
    """Run tests with the fixture on a virtual-time loop, others on their usual loop."""
    chosen = yield
    if _FIXTURE in getattr(item, "fixturenames", ()):
        from .virtual_time import VirtualTimeLoop  # noqa: PLC0415 - pytest loads this plugin in every project

        return {"virtual": VirtualTimeLoop}
    return chosen or {"asyncio": asyncio.new_event_loop}


@pytest.fixture
async def fivespot_cluster() -> AsyncIterator[EmbeddedCluster]:
    """An empty :class:`fivespot.testing.cluster.EmbeddedCluster` for one test; the time is Monday, midnight UTC."""
    from .cluster import EmbeddedCluster  # noqa: PLC0415 - pytest loads this plugin in every project
    from .virtual_time import VirtualTimeLoop  # noqa: PLC0415

    async with EmbeddedCluster() as cluster:
        if not isinstance(asyncio.get_running_loop(), VirtualTimeLoop):
            _clusters_in_real_time.append(cluster)
        yield cluster


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Mark the report of a set-up without virtual time. Reports also reach the summary from other processes."""
    report = yield
    if _clusters_in_real_time:
        _clusters_in_real_time.clear()
        setattr(report, _IN_REAL_TIME, True)
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Name the tests without virtual time. A warning would fail those that work in real time and allow no warnings."""
    reports = (report for each in terminalreporter.stats.values() for report in each)
    if tests := sorted({report.nodeid for report in reports if hasattr(report, _IN_REAL_TIME)}):
        others = f" and {len(tests) - 1} more" if len(tests) > 1 else ""
        terminalreporter.write_line(f"{tests[0]}{others}: {_NO_VIRTUAL_TIME}", yellow=True)
