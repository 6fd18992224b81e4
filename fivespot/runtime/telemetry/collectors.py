"""Metric families in a registry of prometheus_client, and the text of a scrape."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Protocol, Self

import prometheus_client
from prometheus_client import CollectorRegistry, ProcessCollector
from prometheus_client.core import Metric
from prometheus_client.exposition import choose_encoder
from prometheus_client.registry import Collector

from .families import MetricFamily, metric_of


class MetricSource(Protocol):
    """The families to expose; ``Metrics`` is one."""

    @property
    def leading(self) -> bool: ...

    def families(self) -> Iterable[MetricFamily]: ...


def registry_of(source: MetricSource, *, process: bool) -> CollectorRegistry:
    """Make a registry that collects the families of ``source``.

    :param process: export CPU, memory and file descriptors of the process as well.
    """
    # The *_created samples double the size of a scrape, and common dashboards do not use them.
    prometheus_client.disable_created_metrics()  # type: ignore[no-untyped-call]
    registry = CollectorRegistry()
    registry.register(_Families(source))
    if process:
        ProcessCollector(registry=registry)
    return registry


@dataclass(frozen=True, slots=True)
class Scrape:
    """The samples of one instant, which any thread may format."""

    collected: list[Metric]
    encoder: Callable[[Collector], bytes]
    content_type: str

    @classmethod
    def of(cls, collected: list[Metric], accept: str) -> Self:
        """Prepare samples for a scraper with that ``Accept`` header."""
        return cls(collected, *choose_encoder(accept))

    @property
    def samples(self) -> int:
        return sum(len(metric.samples) for metric in self.collected)

    def collect(self) -> Iterable[Metric]:
        return self.collected

    def text(self) -> bytes:
        """Format the samples."""
        return self.encoder(self)


class _Families(Collector):
    def __init__(self, source: MetricSource) -> None:
        self._source = source

    def describe(self) -> Iterable[Metric]:
        """Return nothing, so that registering the collector does not collect all samples."""
        return ()

    def collect(self) -> Iterable[Metric]:
        leading = self._source.leading
        for family in self._source.families():
            if leading or not family.leader_only:
                metric = metric_of(family)
                if metric.samples:
                    yield metric
