"""A stand-in for Prometheus in virtual time. tests/real/test_prometheusschedule.py has the real one."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import replace
from functools import partial
from typing import Any

from fivespot.providers.prometheus.poller import QueryPoller
from fivespot.providers.prometheus.provider import PROVIDER
from fivespot.providers.prometheus.query import Failure, Query, Reading, Sample
from fivespot.providers.sdk import Provider
from fivespot.providers.settings import PrometheusEndpoint, ProviderSettings
from fivespot.runtime import Clock

DEFAULT = PrometheusEndpoint("default", "http://prometheus.invalid", namespaces=("*",))


class ScriptedPrometheus:
    """Answers from :attr:`values`, and with an empty result otherwise. Queries that begin with ``slow`` take 10 s."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self.values: dict[str, float | Failure | None] = {"vector(0)": 0, "vector(1)": 1}
        self.asked: Counter[str] = Counter()
        self.running = self.most_running = 0

    def provider(self, *endpoints: PrometheusEndpoint, **more: Any) -> Provider[Any]:
        settings = ProviderSettings(prometheus=endpoints or (DEFAULT,), **more)
        return replace(PROVIDER, poller=partial(QueryPoller, settings, connect=lambda *_: self))

    async def query(self, query: Query, /) -> Reading:
        self.asked[query.expression] += 1
        self.running += 1
        self.most_running = max(self.most_running, self.running)
        try:
            await asyncio.sleep(10 if query.expression.startswith("slow") else 0.01)
        finally:
            self.running -= 1
        found = self.values.get(query.expression)
        return found if isinstance(found, Failure) else Sample(found, self._clock.now())

    async def close(self) -> None:
        assert not self.running
