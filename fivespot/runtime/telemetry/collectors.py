"""Metric families in a registry of prometheus_client, and the text of a scrape."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final, Protocol, Self

import prometheus_client
import structlog
from prometheus_client import CollectorRegistry, ProcessCollector
from prometheus_client.core import Metric
from prometheus_client.exposition import choose_encoder
from prometheus_client.registry import Collector

from .families import MetricFamily, metric_of
from .logs import traceback_text

_BUILT_IN: Final = ("python_gc_", "python_info")
"""What prometheus_client registers by itself, besides the metrics of the process."""

_log = structlog.get_logger(__name__)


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


def with_default_registry(collected: list[Metric]) -> list[Metric]:
    """Add what the program has defined in prometheus_client's default registry, unless its name is taken."""
    taken = {metric.name for metric in collected}
    try:
        defined = list(prometheus_client.REGISTRY.collect())
    except Exception as error:
        # Any library may have registered a collector there.
        _log.error("a collector of the default registry failed", exception=traceback_text(error))
        return collected
    return collected + [each for each in defined if each.name not in taken and not each.name.startswith(_BUILT_IN)]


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
