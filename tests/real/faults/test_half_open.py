"""A connection that looks open and carries nothing any more."""

from __future__ import annotations

import logging
import time
from pathlib import Path

import pytest

from controlplane import ControlPlane, free_ports
from fivespot.controllers.scheduledmachine import Timings
from fivespot.runtime.client import WATCH_LIMITS, Limits
from harness.providers import ProviderKind
from support import eventually, make_namespace
from support.manager import manager_in_process
from support.measurements import scrape, total
from support.proxy import Proxy, Seen
from support.rig import Rig

IDLE_LIMIT = 4.0
"""Instead of the 90 seconds by default."""
BUSY_SECONDS = 6.0
"""Extra seconds allowed on a busy host."""

ACTIVE = "controller_runtime_active_workers"

MEASURED = logging.getLogger("measured")

pytestmark = pytest.mark.long


def test_an_event_that_a_dead_connection_swallowed_is_delivered_within_the_idle_limit(
    plane: ControlPlane, played: ProviderKind, tmp_path: Path
) -> None:
    """Nothing is closed and nothing fails; only the silence tells."""
    namespace = make_namespace(plane.api, "half-open")
    played.create(namespace, active=False)
    rig = Rig(plane.api, namespace, provider=played)
    limits = Limits(WATCH_LIMITS.connect, IDLE_LIMIT, WATCH_LIMITS.total)
    [port] = free_ports(1)
    with (
        Proxy(plane) as proxy,
        manager_in_process(
            plane,
            Timings(),
            kubeconfig=proxy.kubeconfig(tmp_path / "kubeconfig"),
            namespaces=[namespace],
            watch_limits=limits,
            metrics_port=port,
        ),
    ):
        rig.create()
        rig.wait_phase("Inactive", "ScheduleInactive")
        # The manager may still be waiting for this write's response, and a lost response has a longer timeout.
        eventually(lambda: total(scrape(port), ACTIVE, controller="scheduledmachine") == 0, what="no run is under way")
        # Existing connections are dead from here on; new ones work.
        proxy.blackhole()
        proxy.heal()
        # Before the request: its answer may come here after the manager has acted on it.
        missed = time.monotonic()
        rig.active(True)

        def acted() -> list[Seen]:
            return [seen for seen in list(proxy.seen) if seen.at > missed and _acts(seen, namespace)]

        delay = eventually(acted, IDLE_LIMIT + BUSY_SECONDS, what="it acts on what it missed")[0].at - missed
        MEASURED.info("delivered after: %.2f s with a limit of %.0f s", delay, IDLE_LIMIT)
        rig.wait_made(90)
        MEASURED.info("machine made after: %.2f s", time.monotonic() - missed)


def _acts(seen: Seen, namespace: str) -> bool:
    return seen.method != "GET" and f"/namespaces/{namespace}/" in seen.path and "/events" not in seen.path
