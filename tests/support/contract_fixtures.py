"""Fixtures for the contract tests: a fake provider kind, and one ScheduledMachine in a namespace."""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, cast

import pytest

import harness.wait
import support.measurements
from controlplane import Api, ControlPlane
from harness import ManagerProcess
from harness.providers import ProviderKind
from support.embedded import EmbeddedControlPlane, EmbeddedManager, on_virtual_time
from support.measurements import caught_up
from support.rig import Rig
from support.tiers import on_embedded

__all__ = [
    "_virtual_time",
    "control_plane",
    "manager",
    "module_control_plane",
    "own_control_plane",
    "own_provider",
    "provider",
    "rig",
]

Start = Callable[..., ControlPlane]


@pytest.fixture(scope="session")
def control_plane(request: pytest.FixtureRequest) -> Iterator[ControlPlane]:
    """The shared control plane; on the embedded server it runs in virtual time."""
    if not on_embedded(request.config):
        yield request.getfixturevalue("control_plane")
        return
    plane = EmbeddedControlPlane()
    yield cast("ControlPlane", plane)
    plane.stop()


@pytest.fixture(scope="session")
def manager(request: pytest.FixtureRequest, control_plane: ControlPlane) -> Iterator[ManagerProcess]:
    """The shared manager; on the embedded server it runs in this process."""
    if not on_embedded(request.config):
        yield request.getfixturevalue("manager")
        return
    with EmbeddedManager(cast("EmbeddedControlPlane", control_plane)) as running:
        yield cast("ManagerProcess", running)


@pytest.fixture
def own_control_plane(request: pytest.FixtureRequest) -> Iterator[Start]:
    """Start a control plane for one test; on the embedded server it runs in virtual time."""
    yield from starting(request, "own_control_plane")


@pytest.fixture(scope="module")
def module_control_plane(request: pytest.FixtureRequest) -> Iterator[Start]:
    """Start a control plane for one module; on the embedded server it runs in virtual time."""
    yield from starting(request, "module_control_plane")


def starting(request: pytest.FixtureRequest, overridden: str) -> Iterator[Start]:
    if not on_embedded(request.config):
        yield request.getfixturevalue(overridden)
        return
    started: list[EmbeddedControlPlane] = []

    def start(**options: Any) -> ControlPlane:
        started.append(EmbeddedControlPlane(**options))
        return cast("ControlPlane", started[-1])

    yield start
    for plane in started:
        plane.stop()


@pytest.fixture(autouse=True)
def _virtual_time(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the test wait on the embedded server's virtual clock."""
    if not on_embedded(request.config):
        return
    on_virtual_time(monkeypatch, request.module, harness.wait, support.measurements)
    values = (request.getfixturevalue(name) for name in ("plane", "control_plane") if name in request.fixturenames)
    for plane in values:
        if isinstance(plane, EmbeddedControlPlane):
            plane.enter()
            break


@pytest.fixture(scope="session")
def provider(control_plane: object, request: pytest.FixtureRequest) -> ProviderKind:
    """A provider kind shared by the tests of this worker; a test that changes its CRD makes one of its own."""
    plane = request.getfixturevalue("control_plane")
    kind = ProviderKind(plane.api, f"Played{secrets.token_hex(3).capitalize()}")
    kind.install()
    return kind


@pytest.fixture
def own_provider(api: Api) -> Iterator[Callable[..., ProviderKind]]:
    """Makes provider kinds for this test alone (not installed yet); they are removed at its end."""
    made: list[ProviderKind] = []

    def make(**options: object) -> ProviderKind:
        kind = ProviderKind(api, f"Own{secrets.token_hex(3).capitalize()}", **options)  # type: ignore[arg-type]
        made.append(kind)
        return kind

    yield make
    for kind in made:
        with contextlib.suppress(Exception):
            kind.remove(wait=False)


@pytest.fixture
def rig(api: Api, namespace: str, provider: ProviderKind, manager: ManagerProcess) -> Rig:
    """A namespace with a Cluster, an object ``hours`` of the played provider (inactive), and the manager running."""
    provider.create(namespace, active=False)
    # Otherwise the manager may see the first machine before the verdict, and report that.
    caught_up(manager, api.get(provider.api_version, provider.kind, "hours", namespace))
    return Rig(api, namespace, provider=provider, wait_cached=partial(caught_up, manager))
