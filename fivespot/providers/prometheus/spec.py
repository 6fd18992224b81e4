"""The spec and status of PrometheusSchedule."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field

from fivespot.api.types import DURATION_PATTERN, Duration, ScheduleStatus, Timestamp
from fivespot.providers.sdk import ApiModel
from fivespot.providers.settings import DEFAULT_ENDPOINT, DNS_LABEL_PATTERN
from fivespot.runtime.crd import Cel, matches
from fivespot.schedule.durations import SECOND, nanoseconds

_Period = Annotated[
    Duration,
    Cel(
        f"!self.matches('{DURATION_PATTERN}') || duration(self) >= duration('5s')",
        "must be at least 5s",
        check=lambda text: (nanoseconds(text) or 0) >= 5 * SECOND,
    ),
]


class PrometheusScheduleSpec(ApiModel):
    """A PromQL expression, and the values at which machines should exist."""

    RULES = (
        Cel(
            "!has(self.deactivateBelow) || self.deactivateBelow <= self.activateAbove",
            "deactivateBelow must not be greater than activateAbove; to be active at low values, negate the query",
            check=lambda spec: spec.deactivate_below is None or spec.deactivate_below <= spec.activate_above,
        ),
    )

    endpoint: Annotated[
        str,
        Field(max_length=63),
        matches(DNS_LABEL_PATTERN, "must be the name that an administrator gave to a Prometheus, not a URL"),
    ] = DEFAULT_ENDPOINT
    """The Prometheus to ask, by the name that the manager's --prometheus flag gives it."""
    query: Annotated[str, Field(min_length=1, max_length=4096)]
    """A PromQL expression that returns one series or a scalar. To be active while a value is low, such as a price,
    negate the query and the thresholds."""
    activate_above: float
    """The schedule becomes active when the value is greater than this."""
    deactivate_below: float | None = None
    """The schedule becomes inactive when the value is less than this. By default it does as soon as the value is not
    above activateAbove. A count is never below 0, so write 1 to wait for an empty queue."""
    for_: Annotated[Duration, Field(alias="for")] = "0s"
    """Time for which the value must stay beyond a threshold before the verdict changes, in either direction. It
    survives a restart, and starts over after a failed query, an edit of the query or the thresholds, and an outage of
    the manager."""
    interval: _Period = "30s"
    """Time between two queries, at least 5s. It varies by a tenth, so that queries are spread."""
    max_age: _Period | None = None
    """Age beyond which a sample is stale, at least 5s. By default Prometheus' own lookback applies, usually 5m. Older
    servers such as Prometheus 2.42 ignore this lookback, so there write sum(last_over_time(jobs[2m])). VictoriaMetrics
    counts ages from 30 seconds in the past."""
    on_empty: Literal["Hold", "Inactive", "Active"] = "Hold"
    """The meaning of an empty result. Hold: Ready is False and machines stay as they are. Inactive, Active: as a value
    beyond that threshold, also while the result is empty because an exporter or a store is down."""


class PendingChange(ApiModel):
    """A change that waits for spec.for to pass."""

    active: bool
    """The verdict that the value calls for."""
    since: Timestamp
    """Time from which spec.for counts."""
    last_seen_time: Timestamp
    """A recent time at which the value still called for it. After a long gap, spec.for starts over."""


class ThresholdState(ApiModel):
    """The state of the thresholds, before overrides."""

    active: bool | None = None
    """The verdict by the query; absent until the first one."""
    value: Annotated[str, Field(max_length=32)] | None = None
    """The value at the last change of this state. The current one is the metric fivespot_prometheus_value."""
    pending: PendingChange | None = None
    """The change that is waiting, if any."""
    rule_hash: Annotated[str, Field(max_length=8)] | None = None
    """Identifies the query and thresholds that pending applies to."""


class PrometheusScheduleStatus(ScheduleStatus):
    """The verdict of a PrometheusSchedule."""

    threshold: ThresholdState | None = None
    """The state of the thresholds, which survives a restart here."""
