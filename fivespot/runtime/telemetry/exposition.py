"""Metric families in Prometheus' text format, version 0.0.4.

prometheus_client cannot be imported without its HTTP servers and clients, which take 2 MiB. It renders the metrics of
programs that have collectors of their own (:mod:`.collectors`), and tests compare this module's output with it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate
from typing import Final, Literal, NamedTuple

from .families import CounterFamily, HistogramFamily, MetricFamily, ReadingFamily, readings_of

__all__ = ["FamilySamples", "samples_of", "text"]

_NOT_FINITE: Final = {"inf": "+Inf", "-inf": "-Inf", "nan": "NaN"}


class FamilySamples(NamedTuple):
    """The values of a family at one instant, which any thread may format."""

    name: str
    documentation: str
    type: Literal["counter", "gauge", "histogram"]
    samples: Sequence[tuple[str, dict[str, str], float]]
    """The suffix of the name, the labels and the value of each."""


def samples_of(family: MetricFamily) -> FamilySamples:
    """Read a family. Must be called on the event loop."""
    labels = [re.sub("^[0-9]|[^A-Za-z0-9_]", "_", label) for label in family.labels]
    name = re.sub("^[0-9]|[^A-Za-z0-9_:]", "_", family.name)
    if isinstance(family, HistogramFamily):
        return FamilySamples(name, family.documentation, "histogram", list(_histogram(family, labels)))
    counter = family.counter if isinstance(family, ReadingFamily) else isinstance(family, CounterFamily)
    samples = [("", dict(zip(labels, values, strict=False)), value) for values, value in readings_of(family)]
    if counter:
        return FamilySamples(f"{name.removesuffix('_total')}_total", family.documentation, "counter", samples)
    return FamilySamples(name, family.documentation, "gauge", samples)


def _histogram(family: HistogramFamily, names: Sequence[str]) -> Iterator[tuple[str, dict[str, str], float]]:
    bounds = [*map(_number, family.bounds), "+Inf"]
    for values, child in family.children():
        labels = dict(zip(names, map(str, values), strict=True))
        for bound, count in zip(bounds, accumulate(child.counts), strict=True):
            yield "_bucket", {**labels, "le": bound}, count
        yield "_count", labels, sum(child.counts)
        yield "_sum", labels, child.total


def text(families: Iterable[FamilySamples]) -> bytes:
    """Render the families that have samples."""
    return b"".join("".join(_lines(family)).encode(errors="replace") for family in families if family.samples)


def _lines(family: FamilySamples) -> Iterator[str]:
    yield f"# HELP {family.name} {_escaped(family.documentation)}\n# TYPE {family.name} {family.type}\n"
    for suffix, labels, value in family.samples:
        pairs = ",".join([f"{name}={_quoted(labels[name])}" for name in sorted(labels)])
        braces = f"{{{pairs}}}" if pairs else ""
        yield f"{family.name}{suffix}{braces} {_number(value)}\n"


def _escaped(value: str) -> str:
    return value.replace("\\", r"\\").replace("\n", r"\n")


def _quoted(value: str) -> str:
    return '"' + _escaped(value).replace('"', r"\"") + '"'


def _number(value: float) -> str:
    written = repr(float(value))
    return _NOT_FINITE.get(written, written)
