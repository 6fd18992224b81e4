"""The embedded API server as a control plane in virtual time, for synchronous tests.

Everything runs in the test's thread. The loop with the server and the manager advances while the test sends a request
or sleeps, and sleeping takes no real time.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import tempfile
from collections.abc import Callable, Coroutine, Iterable
from contextlib import AbstractAsyncContextManager
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from controlplane import build, cluster_api_crds, kubernetes_version, read_crds, stand_in_crds
from controlplane.audit import COMPLETE
from controlplane.credentials import ADMIN
from controlplane.server import KubectlFailed
from controlplane.versions import NO_PROGRAMS
from fivespot.apiserver import ApiRequest, ApiResponse, Handler, HttpListener, kubeconfig, write_kubeconfig
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.clusterapi.core import core_definitions
from harness import MANAGER_USER, MANIFESTS, SYSTEM_NAMESPACE

from .api import MemoryApi
from .audit import Audit
from .loop import EnteredContext, PacedLoop
from .request_faults import RequestFaults

if TYPE_CHECKING:
    from .manager import EmbeddedManager

__all__ = ["AGENT", "EmbeddedApi", "EmbeddedControlPlane", "RealOnly", "definitions", "kubectl_binary"]

Json = dict[str, Any]
T = TypeVar("T")

AGENT = "5spot-controller"
START = datetime(2026, 6, 1, 10, tzinfo=UTC)


class RealOnly(Exception):
    """The test needs something that only the real control plane has."""


class EmbeddedApi(MemoryApi):
    """The client of a control plane in memory."""

    def __init__(self, plane: EmbeddedControlPlane, *, user_agent: str = "fivespot-tests") -> None:
        super().__init__(plane.cluster.server, plane.run, user_agent=user_agent)
        self._plane = plane

    @property
    def request_faults(self) -> RequestFaults:
        return self._plane.request_faults


class EmbeddedControlPlane:
    """The part of a control plane that tests use; anything else raises :class:`RealOnly`.

    Options are those of :class:`controlplane.ControlPlane`. There is no controller manager to leave out: what it does
    for tests, the server does by itself.
    """

    current: EmbeddedControlPlane
    """The control plane whose clock tests use: the last one created or entered."""

    def __init__(
        self,
        *,
        crds: Iterable[Json] | None = None,
        install_crds: bool = True,
        audit: bool = True,
        controller_manager: bool = True,
        **unknown: Any,
    ) -> None:
        if unknown:
            raise RealOnly(f"the server in memory has no {', '.join(unknown)}")
        self._loop = PacedLoop()
        self.cluster = EmbeddedCluster(start=START)
        self.audit_log = Audit(self.cluster.clock.now, user_of)
        self.request_faults = RequestFaults(user_of)
        self.cluster.server.middleware = self._answer
        self._held = EnteredContext(self._loop, self.cluster)
        self._front: EnteredContext[HttpListener] | None = None
        self._folder = tempfile.TemporaryDirectory(prefix="fivespot-embedded-")
        self.api = EmbeddedApi(self)
        self.managers: list[EmbeddedManager] = []
        self.install_crds(read_crds(MANIFESTS / "crds") if crds is None else crds)
        if install_crds:
            self.install_crds(definitions())
        self.api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SYSTEM_NAMESPACE}})
        self.enter()

    def enter(self) -> None:
        """Make the next test use this control plane's clock."""
        EmbeddedControlPlane.current = self

    def stop(self) -> None:
        for manager in self.managers:
            manager.stop()
        if self._front is not None:
            self._front.close()
        self._held.close()
        self._loop.run_until_complete(self._loop.shutdown_asyncgens())
        with self._loop.paced():
            self._loop.run_until_complete(self._loop.shutdown_default_executor())
        self._loop.close()
        self._folder.cleanup()

    def run(self, main: Coroutine[Any, Any, T]) -> T:
        return self._loop.run_until_complete(main)

    def hold(self, context: AbstractAsyncContextManager[T]) -> EnteredContext[T]:
        return EnteredContext(self._loop, context)

    # Stand-ins for the time and datetime modules.

    def sleep(self, seconds: float) -> None:
        self.run(asyncio.sleep(seconds))

    def monotonic(self) -> float:
        return self._loop.time()

    def now(self) -> datetime:
        return self.run(_call(self.cluster.clock.now))

    # As the real one has it.

    def audit(self, *, since: int = 0, stages: Iterable[str] = (COMPLETE,)) -> list[Json]:
        return self.audit_log.events(since=since, stages=stages)

    def api_of(self, user: str) -> EmbeddedApi:
        """Return a test client for another user."""
        return EmbeddedApi(self, user_agent=user)

    def install_crds(self, crds: Iterable[Json]) -> None:
        for definition in crds:
            self.api.create(definition)
        self.sleep(0.1)

    def kubectl(self, *arguments: str, stdin: str | None = None, seconds: float = 60) -> str:
        """Run the real kubectl, serving on a port and in real time meanwhile."""
        binary = kubectl_binary()
        if self._front is None:
            self._front = self.hold(HttpListener(self.cluster.server))
        home = Path(self._folder.name)
        config = home / "kubeconfig"
        write_kubeconfig(config, kubeconfig(self._front.value.url))
        command = [str(binary), *arguments]
        environment = {"HOME": str(home), "PATH": "/usr/bin:/bin", "KUBECONFIG": str(config)}
        with self._loop.paced():
            done = self.run(_run(command, stdin or "", environment, seconds))
        if done.returncode:
            raise KubectlFailed(arguments, done.returncode, done.stderr)
        return done.stdout

    def __getattr__(self, name: str) -> Any:
        raise RealOnly(f"the server in memory has no {name}")

    async def _answer(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        async def go_on(request: ApiRequest) -> ApiResponse:
            return await self.request_faults(request, handler)

        return await self.audit_log.note(request, go_on)


def user_of(request: ApiRequest) -> str:
    """Return the user of a request. There are no credentials: the manager is recognised by its name."""
    agent = request.header("user-agent")
    if agent.startswith(AGENT):
        return MANAGER_USER
    return agent if agent.startswith("system:") else ADMIN


@cache
def definitions() -> list[Json]:
    """Return the stand-ins and Cluster API's kinds: its own definitions, or the simulation's in a run without Go."""
    return [*(core_definitions() if NO_PROGRAMS in os.environ else cluster_api_crds()), *stand_in_crds()]


def kubectl_binary() -> Path:
    """Return the real kubectl."""
    return build(kubernetes_version()).kubectl


async def _call(function: Callable[[], T]) -> T:
    """Call a function on the loop, so that it can read the loop's clock."""
    return function()


async def _run(
    command: list[str], stdin: str, environment: dict[str, str], seconds: float
) -> subprocess.CompletedProcess[str]:
    return await asyncio.to_thread(
        subprocess.run,
        command,
        input=stdin,
        capture_output=True,
        text=True,
        check=False,
        timeout=seconds,
        env=environment,
    )
