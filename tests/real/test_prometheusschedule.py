"""PrometheusSchedules on a real Prometheus, with the manager as a process."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

import pytest

from controlplane import ControlPlane
from controlplane.debian import ProgramUnavailable, fetch_program
from fivespot.forecast.samples import Recording
from fivespot.runtime import SystemClock, connect
from fivespot.runtime.clock import system_random
from fivespot.testing.conformance import SHIPPED, RuleOutcome, check_provider
from harness import ManagerProcess, install
from harness.prometheus import PrometheusServer, prometheus_server
from support import eventually
from support.schedule_kinds import PROMETHEUS, Json, body, wait_state

pytestmark = [pytest.mark.long, pytest.mark.contract("C5")]


@pytest.fixture
def prometheus() -> Iterator[PrometheusServer]:
    try:
        fetch_program("prometheus")
    except ProgramUnavailable as error:
        pytest.skip(str(error))
    with prometheus_server() as server:
        yield server


@pytest.fixture
def plane(prometheus: PrometheusServer, own_control_plane: Callable[..., ControlPlane]) -> ControlPlane:
    """A control plane without the shared manager, which has no endpoint and would write the same statuses."""
    plane = own_control_plane(audit=False, controller_manager=False)
    install(plane, definitions=False)
    return plane


def watching(name: str, query: str, **more: Any) -> Json:
    return body(PROMETHEUS, name, {"query": query, "activateAbove": 10, "interval": "5s", **more})


NO_VALUE = [
    (watching("empty", "missing"), "QueryNoData", "the result is empty"),
    (watching("nan", "0 / 0"), "QueryNoData", "NaN"),
    (watching("stale", 'old{x!="}"}', maxAge="1m", onEmpty="Active"), "QueryNoData", "more than 60 s old"),
    (watching("two", 'wide{n=~"1|2"}', maxAge="5m"), "QueryAmbiguous", "2 series"),
    (watching("wide", "wide"), "QueryAmbiguous", "over 64 KiB"),
    (watching("range", "jobs[1m]"), "QueryAmbiguous", "matrix"),
    (watching("syntax", "sum("), "QueryFailed", "unclosed left parenthesis"),
    (watching("untrusted", "jobs", endpoint="bare"), "QueryFailed", "cannot be reached"),
]


def test_the_verdict_follows_the_value_and_is_held_while_there_is_none(
    plane: ControlPlane, prometheus: PrometheusServer
) -> None:
    api = plane.api
    prometheus.values |= {"jobs": 20, "old": f"20 {(time.time() - 70) * 1000:.0f}"}
    prometheus.values |= {f'wide{{n="{n}",padding="{"x" * 1000}"}}': 1 for n in range(70)}
    # A query before the first scrape would find nothing, and "stale" would keep the verdict of its onEmpty.
    eventually(lambda: b'"value"' in (prometheus.get("/api/v1/query?query=old") or b""), 60, what="the first scrape")
    band, plain = watching("band", "sum(jobs)", deactivateBelow=5.5), watching("plain", "sum(jobs)")
    others = [watching("scalar", "scalar(jobs)"), watching("fresh", "jobs", maxAge="2m")]
    api.create_many([band, plain, *others, *(each for each, *_ in NO_VALUE)])
    bare = (f"--prometheus=bare={prometheus.url}", "--prometheus-namespaces=bare=*")
    flags = ("--controllers=prometheusschedule", *bare, *prometheus.flags)
    with ManagerProcess(plane, *flags) as manager:
        for each in (band, plain, *others):
            wait_state(api, each, True, "True", "AboveThreshold")
        for each, reason, words in NO_VALUE:
            wait_state(api, each, False, "False", reason, words=words)
        prometheus.values["jobs"] = 7
        wait_state(api, plain, False, "True", "BelowThreshold")
        prometheus.stop()
        wait_state(api, band, True, "False", "QueryFailed")
        prometheus.values["jobs"] = 5
        prometheus.start()
        wait_state(api, band, False, "True", "BelowThreshold")
        assert not [record for record in manager.logs() if "exception" in record]
        assert manager.stop() == 0
    recording = Recording(prometheus.get("/api/v1/query_range?query=time()&start=60&end=180&step=60") or b"")
    assert recording.read(recording.start)[0][:2] == (60, recording.start)


async def test_it_passes_the_conformance_kit(plane: ControlPlane, prometheus: PrometheusServer) -> None:
    with ManagerProcess(plane, "--controllers=prometheusschedule", *prometheus.flags) as manager:
        subject = replace(SHIPPED[PROMETHEUS], restart=lambda: asyncio.to_thread(manager.restart))
        async with await connect(kubeconfig=str(plane.admin_kubeconfig)) as connection:
            report = await check_provider(subject, connection.client, clock=SystemClock(), rng=system_random())
    assert len(report.of(RuleOutcome.PASSED)) == len(report.results), report.to_text()
