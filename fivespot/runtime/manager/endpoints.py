"""The HTTP endpoints of a manager: metrics on one port; probes and debug views on another."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Self

import structlog

from fivespot.runtime.clock import Offload
from fivespot.runtime.errors import ConfigError
from fivespot.runtime.telemetry.metrics import Metrics

from .access_review import AccessReview
from .health import Connectivity, Health
from .serving_certificate import ServingCertificate

if TYPE_CHECKING:
    from .listener import Listener


DebugView = Callable[[], Any]
"""Returns something that JSON can hold. Called on the loop."""

_DESCRIPTORS: Final = 65_536

_log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ServingSettings:
    """The addresses to listen on.

    :param bind_address: an IP address of this machine; "" for all of them, IPv6 and IPv4.
    :param metrics_port: 0 takes a free one.
    :param health_port: 0 takes a free one.
    :param debug: whether to serve ``/debug/...``.
    :param metrics_secure: whether metrics need TLS, and a token that may get ``/metrics``.
    :param metrics_cert_dir: the directory with ``tls.crt`` and ``tls.key`` for that; "" has a certificate made.
    """

    bind_address: str = "127.0.0.1"
    metrics_port: int = 8080
    health_port: int = 8081
    debug: bool = False
    metrics_secure: bool = False
    metrics_cert_dir: str = ""


class Serving:
    """An async context manager that listens while it is entered.

    ``/metrics`` on the metrics port. On the health port ``/healthz``, ``/readyz`` (``?verbose`` shows every check),
    the older ``/health``, ``/ready`` and ``/health/status``, and, where the settings ask for it, ``/debug/...``. That
    shows names of objects, so it answers peers on the loopback interface only. In a pod whose traffic passes through a
    proxy, such as the sidecar of a service mesh, every peer seems to be one. The soft limit of open files is raised on
    the way.

    :ivar metrics_port: the port in use, once entered.
    :ivar health_port: the port in use, once entered.
    """

    def __init__(
        self,
        settings: ServingSettings,
        *,
        health: Health,
        metrics: Metrics,
        connectivity: Connectivity,
        offload: Offload,
        debug: Mapping[str, DebugView],
        reviews: AccessReview | None = None,
    ) -> None:
        self._settings = settings
        self._health = health
        self._metrics = metrics
        self._connectivity = connectivity
        self._offload = offload
        self._debug = debug
        self._reviews = reviews
        self._servers = AsyncExitStack()
        self.metrics_port = settings.metrics_port
        self.health_port = settings.health_port

    async def __aenter__(self) -> Self:
        # With them come aiohttp and prometheus_client, 13 MiB that a program without endpoints does not need.
        from fivespot.runtime.telemetry.timing import TimedControllerMetrics  # noqa: PLC0415

        from .listener import Listener  # noqa: PLC0415
        from .routes import health_routes, metrics_routes  # noqa: PLC0415

        raise_descriptor_limit()
        self._metrics.controller_type = TimedControllerMetrics
        settings = self._settings
        certificate = ServingCertificate(settings.metrics_cert_dir) if settings.metrics_secure else None
        if certificate is not None:
            # Nothing else runs yet, so blocking the loop delays nobody and spares a small manager the thread pool.
            certificate.load()
        scrapes = Listener(
            metrics_routes(self._metrics, self._offload, certificate, self._reviews),
            what="metrics",
            tls=(lambda: certificate.context) if certificate is not None else None,
            metrics=self._metrics,
        )
        probes = Listener(
            health_routes(self._health, self._connectivity, self._debug if settings.debug else None),
            what="health",
            metrics=self._metrics,
        )
        try:
            self.metrics_port = await self._listen(scrapes, "metrics", settings.metrics_port)
            self.health_port = await self._listen(probes, "health", settings.health_port)
        except BaseException:
            await self._servers.aclose()
            raise
        _log.info(
            "serving",
            address=self._settings.bind_address or "all addresses",
            metrics_port=self.metrics_port,
            health_port=self.health_port,
        )
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._servers.aclose()

    async def _listen(self, listener: Listener, what: str, port: int) -> int:
        await self._servers.enter_async_context(listener)
        try:
            return listener.listen(self._settings.bind_address, port)
        except OSError as error:
            cause = os.strerror(error.errno) if error.errno and error.errno > 0 else error.strerror or str(error)
            raise ConfigError(
                f"cannot listen on {self._settings.bind_address or '*'}:{port} for {what}: {cause.lower()}; "
                f"choose another --{what}-port or --bind-address"
            ) from error


def raise_descriptor_limit() -> None:
    """Raise the soft limit of open files towards the hard one: each watch, request and peer holds a descriptor."""
    try:
        import resource  # noqa: PLC0415 - Windows has neither the module nor the limit
    except ImportError:
        return
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = _DESCRIPTORS if hard == resource.RLIM_INFINITY else min(hard, _DESCRIPTORS)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        with suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
