"""A further cluster in a manager: a client and a cache for another API server."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from typing import Final

import structlog

from fivespot.runtime.cache import Cache, ReflectorSettings
from fivespot.runtime.client import Client, Connection, DryRunTransport, Transport
from fivespot.runtime.errors import ConnectError, DeadlineError
from fivespot.runtime.telemetry.logs import traceback_text

from .context import ManagerContext
from .health import Health
from .leader_gate import LeaderGate

_REFLECTOR: Final = ReflectorSettings(connect_cap=10.0)
"""Many clusters may be away for days, so they are tried less often than the manager's own."""
_FIRST_ANSWER: Final = 15.0
_NAMES_SHOWN: Final = 5

_log = structlog.get_logger(__name__)


class RemoteCluster:
    """A cluster other than the manager's own; made by :meth:`Manager.add_cluster`.

    Its informers are sources of controllers like any other. Watch them with ``gate=False``, or the controller does not
    start while this cluster is away.

    :ivar client: like the manager's own, it writes only while the process leads, and never in a dry run.
    :ivar cache: sees the writes of ``client``.
    """

    def __init__(
        self, name: str, connection: Connection, client: Client, cache: Cache, forget: Callable[[], object]
    ) -> None:
        self.name = name
        self.client = client
        self.cache = cache
        self._connection = connection
        self._forget = forget
        self._closed = asyncio.Event()
        self._failure: Exception | None = None

    @property
    def error(self) -> Exception | None:
        """Why its cache is not current: it is closed, or an informer fails or has had no first answer in 15 seconds."""
        if self._closed.is_set():
            return ConnectError(f"cluster {self.name} is closed; open informers on the one that add_cluster returns")
        failing = (status.last_error for status in self.cache.informers() if status.error_since is not None)
        error = self._failure or next(failing, None)
        if error is None and (resource := self.cache._unanswered(_FIRST_ANSWER)) is not None:
            return DeadlineError(f"cluster {self.name} has not answered the list of {resource.qualified}")
        return error

    def close(self) -> None:
        """Stop its informers and close its connection, soon after the call. Its name is free at once."""
        if not self._closed.is_set():
            self._closed.set()
            self._forget()

    async def _run(self) -> None:
        try:
            async with self.cache:
                await self._closed.wait()
        except Exception as error:
            # Whatever another server answers must not end the manager.
            self._failure = error
            _log.error("the cache of a cluster failed", cluster=self.name, exception=traceback_text(error))
        finally:
            await self._connection.close()


class RemoteClusters:
    """The further clusters of one manager. They show in ``/readyz`` as a note, and never make it fail."""

    def __init__(self, context: ManagerContext, health: Health, gate: LeaderGate | None) -> None:
        self._context = context
        self._gate = gate
        self._clusters: dict[str, RemoteCluster] = {}
        self._started = False
        health.add_note("clusters", self._note)
        context.metrics.reading(
            "fivespot_cluster_reachable", "Whether a further cluster can be read.", ("cluster",), self._readings
        )

    def add(self, name: str, connection: Connection) -> RemoteCluster:
        if name in self._clusters:
            raise ValueError(f"cluster {name} exists already; close it first")
        context = self._context
        transport: Transport = connection.transport
        if context.settings.dry_run:
            transport = DryRunTransport(transport)
        client = Client(
            transport if self._gate is None else self._gate.over(transport),
            field_manager=context.client.field_manager,
            clock=context.clock,
            rng=context.rng,
            tracer=context.tracer,
            server=connection.server,
        )
        cache = Cache(client, clock=context.clock, rng=context.rng, settings=_REFLECTOR)
        cluster = RemoteCluster(name, connection, client, cache, lambda: self._clusters.pop(name))
        self._clusters[name] = cluster
        if self._started:
            self._spawn(cluster)
        return cluster

    def start(self) -> None:
        """Run the clusters so far, and further ones at once. The manager's cache is running."""
        self._started = True
        for cluster in self._clusters.values():
            self._spawn(cluster)

    def _spawn(self, cluster: RemoteCluster) -> None:
        # As a part of the manager's cache it stops after the controllers that use it.
        self._context.cache.spawn(cluster._run(), f"cluster {cluster.name}")

    def _note(self) -> str:
        away = [name for name, cluster in self._clusters.items() if cluster.error is not None]
        more = f" and {len(away) - _NAMES_SHOWN} more" if len(away) > _NAMES_SHOWN else ""
        return f"cannot be read: {', '.join(away[:_NAMES_SHOWN])}{more}" if away else ""

    def _readings(self) -> Iterable[tuple[tuple[str, ...], float]]:
        return [((name,), float(cluster.error is None)) for name, cluster in self._clusters.items()]
