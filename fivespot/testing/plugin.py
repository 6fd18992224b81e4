"""The pytest plugin: a cluster in memory and virtual time as the fixture ``fivespot_cluster``.

Installed with fivespot; tests without the fixture are unaffected. Needs pytest-asyncio.
"""

from __future__ import annotations

import asyncio
import warnings
from collections.abc import AsyncIterator, Callable, Generator, Mapping
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from .cluster import EmbeddedCluster

_FIXTURE = "fivespot_cluster"
_REAL_TIME = (
    f"{_FIXTURE} has no virtual time, because pytest-asyncio did not make its event loop. Remove pytest.mark.anyio and "
    "set asyncio_mode = auto. If you want real time, use `async with EmbeddedCluster()` instead of the fixture."
)
_LoopFactories = Mapping[str, Callable[[], asyncio.AbstractEventLoop]]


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

    if not isinstance(asyncio.get_running_loop(), VirtualTimeLoop):
        _warn_of_real_time()
    async with EmbeddedCluster() as cluster:
        yield cluster


def _warn_of_real_time() -> None:
    """Warn even under ``-W error``, where a test that works in real time must not begin to fail."""
    try:
        warnings.warn(_REAL_TIME, pytest.PytestWarning, stacklevel=1)
    except pytest.PytestWarning as warning:
        warnings.showwarning(warning, pytest.PytestWarning, __file__, 0)
