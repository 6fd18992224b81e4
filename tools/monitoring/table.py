"""The schema of ``metrics.yaml``, and its reader."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from pathlib import Path
from string import Template
from typing import Literal

import msgspec

from fivespot.providers.registry import shipped_providers

MACHINE_CONTROLLER_SERIES = "fivespot_machines_active"
"""Exists exactly while a machine controller leads and is scraped."""

# A join, because the job label depends on how Prometheus finds the manager.
_OURS = "and on (job, instance) fivespot_controller_info"
_OWN_NAMESPACE = '"namespace", "$1", "exported_namespace", "(.+)"'


class Panel(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A panel of the dashboard. Panels with the same title are drawn as one.

    :param queries: legend -> PromQL.
    :param style: ``number`` and ``problem`` are single values at the top; a problem is red unless it is zero.
    :param unit: the id of a Grafana unit.
    :param colours: for a ``number``, the value from which it has each colour, in ascending order.
    """

    title: str
    queries: dict[str, str]
    style: Literal["lines", "stack", "number", "problem"] = "lines"
    unit: str = "short"
    colours: dict[str, float] = {}


class Alert(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An alerting rule.

    :param outlasts_controller: for an alert on one machine: it goes on firing while no machine controller reports.
    """

    name: str
    expr: str
    severity: Literal["warning", "critical"]
    summary: str
    description: str
    pending: str = msgspec.field(default="", name="for")
    outlasts_controller: bool = False


class Metric(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A row of the table.

    :param leader: only the leader exports it.
    :param kind: the schedule kind, for a metric that every kind has.
    """

    name: str
    type: Literal["counter", "gauge", "histogram"]
    meaning: str
    labels: tuple[str, ...] = ()
    leader: bool = False
    panels: tuple[Panel, ...] = ()
    alerts: tuple[Alert, ...] = ()
    kind: str = ""

    def query(self, text: str, *, window: str) -> str:
        """Fill in the placeholders of a query. Raises KeyError for an unknown one."""
        return Template(text).substitute(metric=self.name, ours=_OURS, own_namespace=_OWN_NAMESPACE, window=window)

    def text(self, text: str) -> str:
        """Fill in the kind in a legend or a description."""
        return text.replace("$kind", self.kind)


@cache
def sections() -> dict[str, list[Metric]]:
    """Read the table: heading -> rows."""
    table = msgspec.yaml.decode(Path(__file__).with_name("metrics.yaml").read_bytes(), type=dict[str, list[Metric]])
    return {heading: [metric for row in rows for metric in _per_kind(row)] for heading, rows in table.items()}


def all_metrics() -> list[Metric]:
    """Return the rows of all sections."""
    return [metric for rows in sections().values() for metric in rows]


def _per_kind(row: Metric) -> Iterator[Metric]:
    if "${kind}" not in row.name:
        yield row
        return
    for provider in shipped_providers():
        yield msgspec.structs.replace(row, name=row.name.replace("${kind}", provider.metrics), kind=provider.kind)
