"""Timing of coroutines with prometheus-async. It imports aiohttp, so only a process that serves endpoints uses it."""

from __future__ import annotations

from collections.abc import Awaitable
from typing import TYPE_CHECKING, Final, TypeVar, cast

from prometheus_async.aio import time, track_inprogress

from .families import Buckets, Cell
from .metrics import Metrics, PrometheusControllerMetrics

if TYPE_CHECKING:
    from prometheus_client import Gauge


T = TypeVar("T")

_REQUEST_BUCKETS: Final = (0.01, 0.1, 1.0, 10.0)


def _measured(work: Awaitable[T], seconds: Buckets, under_way: Cell) -> Awaitable[T]:
    # The library only increments and decrements its gauge.
    return time(seconds, track_inprogress(cast("Gauge", under_way), work))


class TimedControllerMetrics(PrometheusControllerMetrics):
    """Metrics of one controller that time its runs themselves."""

    __slots__ = ()

    async def measure(self, run: Awaitable[str], /) -> None:
        """Await a run, time it, and count its result."""
        self._count(await _measured(run, self._seconds, self._active))


class RequestMetrics:
    """Metrics of the requests that this process answers: scrapes, probes and pages."""

    def __init__(self, metrics: Metrics) -> None:
        labels = ("handler",)
        self._seconds = metrics.histogram(
            "fivespot_http_request_duration_seconds", "Time taken to answer a request.", labels, _REQUEST_BUCKETS
        )
        self._in_flight = metrics.gauge("fivespot_http_requests_in_flight", "Requests being answered.", labels)

    def measure(self, handler: str, response: Awaitable[T]) -> Awaitable[T]:
        """Time and count one request.

        :param handler: the pattern of its route; never a peer's input.
        """
        return _measured(response, self._seconds.child(handler), self._in_flight.child(handler))
