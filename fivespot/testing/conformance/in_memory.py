"""Checks a provider written with the SDK on a cluster in memory."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from contextlib import AsyncExitStack, suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final

from fivespot.providers.sdk import Provider, build_controller
from fivespot.runtime import AlreadyExistsError, InvalidError
from fivespot.runtime.manager import ControllerSettings
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.virtual_time import run_virtual

from .report import ConformanceReport
from .runner import Place, check_at, create_prerequisite
from .subject import Subject, Timing

_VIRTUAL_TIMING: Final = Timing(steady=70.0, total=250.0)
"""Waiting costs nothing in virtual time, so the default there is long enough to see a write every minute."""


def check_in_memory(
    provider: Provider[Any], subject: Subject, timing: Timing, skip: Collection[str], namespace: str | None = None
) -> ConformanceReport:
    """Run the kit on an event loop of its own. A bug in the provider's controller is raised."""

    async def check() -> ConformanceReport:
        # Samples are active or inactive "now".
        async with EmbeddedCluster(start=datetime.now(UTC)) as cluster, AsyncExitStack() as running:
            place = Place.choose(namespace, cluster.rng)
            settings = ControllerSettings(instance="manager", own_namespace=place.namespace)

            async def restart() -> None:
                await running.aclose()
                manager = cluster.manager(partial(build_controller, provider), controllers=settings, strict=True)
                await running.enter_async_context(manager)

            await cluster.install(provider.definition())
            await _prepare_namespaces(cluster, subject, namespace)
            await restart()
            restartable = replace(subject, restart=restart)
            return await check_at(place, restartable, cluster.client, clock=cluster.clock, timing=timing, skip=skip)

    # Virtual time does not wait for sockets.
    asks_outside = provider.asynchronous or provider.poller or provider.lifespan or subject.flip
    if not asks_outside and timing == Timing():
        timing = _VIRTUAL_TIMING
    return asyncio.run(check()) if asks_outside else run_virtual(check())


async def _prepare_namespaces(cluster: EmbeddedCluster, subject: Subject, namespace: str | None) -> None:
    """Create what a real cluster has already: the run's namespace, and prerequisites in other namespaces."""

    async def ensure(name: str) -> None:
        with suppress(AlreadyExistsError):
            await cluster.namespace(name)

    if namespace:
        await ensure(namespace)
    for body in subject.prerequisites:
        home = (body.get("metadata") or {}).get("namespace")
        if home and home != namespace and body.get("kind") != subject.kind:
            # A sample may have a placeholder for its namespace, such as ${NAMESPACE}.
            with suppress(InvalidError):
                await ensure(home)
                await create_prerequisite(cluster.client, home, body)
