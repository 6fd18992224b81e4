"""Decide whether a PrometheusSchedule is active, from the latest result (reading) of its query.

A value beyond ``activateAbove`` or ``deactivateBelow`` changes the verdict once it has lasted for ``spec.for``. The
pending change is stored in ``status.threshold``, so that it survives a restart.
"""

from __future__ import annotations

import math
import zlib
from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fivespot.api.types import duration_seconds
from fivespot.providers.sdk import Column, Context, NoVerdict, Poller, Provider, SpecError, Verdict
from fivespot.providers.sdk.status import stored_instant
from fivespot.providers.settings import ProviderSettings
from fivespot.providers.targets import section
from fivespot.runtime.objects import Key, rfc3339

from .query import JITTER, QUERY_FAILED, QUERY_NO_DATA, Failure, Poll, Query, Reading, Sample
from .spec import PrometheusScheduleSpec, PrometheusScheduleStatus

if TYPE_CHECKING:
    from fivespot.runtime import ManagerContext


KIND: Final = "PrometheusSchedule"

_RETRY: Final = 60.0
"""Seconds until a schedule without a verdict is decided again, unless a response arrives before."""
_CONFIRMATION: Final = timedelta(minutes=1)
"""The shortest time between two writes that only confirm a pending change."""
_RESTART: Final = timedelta(minutes=1)
"""The delay of a reading that does not interrupt ``for``: enough for a slow query or a change of leader."""
_EMPTY: Final = Failure(
    QUERY_NO_DATA,
    "the result is empty; check that its metrics are scraped. If they are missing while there is no work, append "
    '"or 0 * sum(METRIC)" with a metric that their exporter always has',
)


class Thresholds(NamedTuple):
    """A prepared spec.

    :param wait: ``spec.for``.
    :param digest: a hash of the query and thresholds. A pending change starts over when it differs.
    """

    spec: PrometheusScheduleSpec
    poll: Poll
    wait: timedelta
    digest: str

    def wanted(self, value: float | None, active: bool | None) -> bool | None:
        """Return the verdict that a value calls for; None if that depends on the current one, which is unknown."""
        spec = self.spec
        if value is None:
            return spec.on_empty == "Active"
        if value > spec.activate_above:
            return True
        return active if spec.deactivate_below is not None and value >= spec.deactivate_below else False


def prepare(spec: PrometheusScheduleSpec) -> Thresholds:
    """Read a spec. :raises SpecError: the query is blank."""
    query = Query(spec.endpoint, spec.query.strip(), duration_seconds(spec.max_age) if spec.max_age else None)
    if not query.expression:
        raise SpecError("spec.query: is blank; write a PromQL expression such as sum(jobs_queued)")
    meaning = ascii((*query, spec.activate_above, spec.deactivate_below, spec.on_empty))
    wait = timedelta(seconds=duration_seconds(spec.for_))
    return Thresholds(spec, Poll(query, duration_seconds(spec.interval)), wait, f"{zlib.crc32(meaning.encode()):08x}")


def decide(rule: Thresholds, at: datetime, context: Context) -> Verdict:
    """Return the verdict by the latest reading. Only a reading changes it, never the clock alone.

    A schedule without a status may be new, or restored while its machines run. It gives its first verdict when that is
    the same in both cases.

    :raises NoVerdict: there is no value, or the values do not settle the first verdict yet.
    """
    stored = section(context.status, "threshold")
    sample = _sample(rule, context.latest(rule.poll), stored)
    active = stored["active"] if isinstance(stored.get("active"), bool) else context.active
    desired = rule.wanted(sample.value, active)
    since, last_seen = _pending_times(rule, stored, desired, sample)
    if sample.at - since >= rule.wait:
        active = desired
    state: dict[str, Any] = {"ruleHash": rule.digest} | ({} if active is None else {"active": active})
    reason, message = _describe(rule.spec, sample.value, active, desired)
    if active is not desired:
        state["pending"] = {"active": desired, "since": rfc3339(since), "lastSeenTime": rfc3339(last_seen)}
        reason = "PendingActivation" if desired else "PendingDeactivation"
        message += f"; {'active' if desired else 'inactive'} if that lasts until {rfc3339(since + rule.wait)}"
    if sample.hint:
        message += f"; Prometheus notes: {sample.hint}"
    # The value is recorded with changes only, or every response would cost a write.
    if {**stored, "value": None} == {**state, "value": None}:
        state = dict(stored)
    elif sample.value is not None:
        state["value"] = f"{sample.value:.15g}"
    if active is None:
        message = f"waiting for the first verdict: {message}"
        raise NoVerdict(reason, message, ready="Unknown", retry=_RETRY, status={"threshold": state})
    return Verdict(active, None, reason, message, foreseen=False, status={"threshold": state})


def _pending_times(
    rule: Thresholds, stored: Mapping[str, Any], desired: bool | None, sample: Sample
) -> tuple[datetime, datetime]:
    """Return ``since`` and ``lastSeenTime`` of the pending change. The latter is rate-limited to save writes."""
    pending, now = section(stored, "pending"), sample.at.replace(microsecond=0)
    since, last_seen = stored_instant(pending, "since"), stored_instant(pending, "lastSeenTime")
    if not (since and last_seen) or pending.get("active") is not desired or stored.get("ruleHash") != rule.digest:
        return now, now
    period = max(_CONFIRMATION, rule.wait / 10)
    max_gap = period + timedelta(seconds=rule.poll.interval * (1 + JITTER)) + _RESTART
    if now - last_seen > max_gap and not sample.recorded:
        # No manager was watching, so the value may have crossed back in between.
        return now, now
    # Times in the future come from a clock that was wrong.
    return min(since, now), last_seen if timedelta(0) <= now - last_seen < period else now


def _sample(rule: Thresholds, reading: Reading | None, stored: Mapping[str, Any]) -> Sample:
    """Return the reading if it is usable, and raise :class:`NoVerdict` otherwise."""
    if reading is None:
        # After a restart the stored status is left unchanged until the first response.
        raise NoVerdict(QUERY_FAILED, "the query has no response yet", ready="Unknown", patience=_RETRY, retry=_RETRY)
    if isinstance(reading, Sample) and (reading.value is not None or rule.spec.on_empty != "Hold"):
        return reading
    failure = reading if isinstance(reading, Failure) else _EMPTY
    # Nobody knows whether the value stayed beyond the threshold, so `for` starts over.
    state = {name: value for name, value in stored.items() if name != "pending"}
    raise NoVerdict(failure.reason, failure.message, retry=_RETRY, status={"threshold": state or None})


def _describe(
    spec: PrometheusScheduleSpec, value: float | None, active: bool | None, desired: bool | None
) -> tuple[str, str]:
    """Return a reason and a message that stay the same while the value moves on one side of the deciding threshold."""
    if value is None:
        return f"EmptyIs{spec.on_empty}", "the result is empty"
    if desired is None:
        band = f"{spec.deactivate_below:.15g} and {spec.activate_above:.15g}"
        return "BetweenThresholds", f"the value is between {band}; machines stay as they are until it leaves that range"
    reason = "AboveThreshold" if desired else "BelowThreshold"
    if (not desired if active is None else active) and spec.deactivate_below is not None:
        return reason, f"the value is {'not ' if desired else ''}below {spec.deactivate_below:.15g}"
    return reason, f"the value is {'' if desired else 'not '}above {spec.activate_above:.15g}"


def _poller(settings: ProviderSettings, context: ManagerContext, changed: Callable[[Key], None]) -> Poller:
    from .poller import QueryPoller  # noqa: PLC0415 - prometheus-async brings aiohttp

    return QueryPoller(settings, context, changed)


PROVIDER: Final = Provider(
    KIND,
    spec=PrometheusScheduleSpec,
    status=PrometheusScheduleStatus,
    prepare=prepare,
    decide=decide,
    reporter="",
    show_ready=True,
    poll=math.inf,
    poller=partial(_poller, ProviderSettings()),
    short_names=("promsched",),
    columns=(
        Column("Endpoint", "string", ".spec.endpoint"),
        Column("Above", "number", ".spec.activateAbove"),
        Column("Below", "number", ".spec.deactivateBelow"),
    ),
    description="A schedule that is active while the value of a PromQL expression is high.",
)


def configure(settings: ProviderSettings) -> Provider[PrometheusScheduleSpec]:
    """Return the provider with the administrator's endpoints."""
    return replace(PROVIDER, poller=partial(_poller, settings))
