"""Readings from the real Prometheus and VictoriaMetrics, which differ in lookback, hints and parameters."""

from __future__ import annotations

import asyncio
import json
import time
from contextlib import ExitStack
from dataclasses import replace

import pytest

from controlplane.debian import ProgramUnavailable
from fivespot.providers.prometheus.client import PrometheusClient
from fivespot.providers.prometheus.query import Failure, Query
from fivespot.providers.settings import PrometheusEndpoint
from fivespot.runtime import SystemClock
from fivespot.runtime.clock import InlineOffload
from harness.prometheus import prometheus_server
from harness.victoriametrics import victoriametrics_server
from support import eventually

pytestmark = [pytest.mark.long, pytest.mark.contract("C5")]


def read(endpoint, expression, max_age=None):
    """Return the value, None for an empty result, or the reason of a failure."""

    async def ask():
        client = PrometheusClient(endpoint, SystemClock(), InlineOffload())
        try:
            return await client.query(Query(endpoint.name, expression, max_age))
        finally:
            await client.close()

    found = asyncio.run(ask())
    return found.reason if isinstance(found, Failure) else found.value


def aged(value, seconds):
    return f"{value} {(time.time() - seconds) * 1000:.0f}"


@pytest.fixture(params=["prometheus", "victoriametrics"])
def server(request):
    """Yield an endpoint, and whether it takes a lookback with a query."""
    samples = {"old": aged(7, 600), 'jobs{team="a"}': aged(20, 120), 'jobs{team="b"}': aged(1, 120)}
    with ExitStack() as stack:
        try:
            if request.param == "prometheus":
                running = stack.enter_context(prometheus_server())
                running.values |= samples
                endpoint = PrometheusEndpoint("default", running.url, running.credentials)
                version = json.loads(running.get("/api/v1/status/buildinfo"))["data"]["version"]
                looks_back = [int(part) for part in version.split(".")[:2]] >= [2, 43]
            else:
                text = "".join(f"{series} {value}\n" for series, value in samples.items())
                endpoint = PrometheusEndpoint("default", stack.enter_context(victoriametrics_server(text)))
                looks_back = True
        except ProgramUnavailable as error:
            pytest.skip(str(error))
        eventually(lambda: read(endpoint, "sum(jobs)") == 21, 60, what="the samples are stored")
        yield endpoint, looks_back


def test_a_selector_and_its_sum_agree_on_which_samples_are_fresh(server):
    endpoint, looks_back = server
    assert read(endpoint, "old") is read(endpoint, "sum(old)") is None
    assert read(endpoint, "old", 3600) == read(endpoint, "sum(old)", 3600) == (7 if looks_back else None)
    assert read(endpoint, 'jobs{team="a"}', 280) == read(endpoint, 'sum(jobs{team="a"})', 280) == 20
    assert read(endpoint, 'jobs{team="a"}', 30) == "QueryNoData"
    assert read(endpoint, "sum(jobs)", 30) == (None if looks_back else 21)
    assert read(endpoint, "sum(") == "QueryFailed"


@pytest.mark.parametrize("server", ["victoriametrics"], indirect=True)
def test_a_parameter_of_the_endpoint_confines_every_query_to_a_tenant(server):
    endpoint = replace(server[0], parameters=(("extra_label", "team=b"),))
    assert read(endpoint, "sum(jobs)") == 1
    assert read(endpoint, 'jobs{team="a"}') is None
