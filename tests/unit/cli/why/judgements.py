"""Judgements of snapshots, as ``fivespot why`` makes them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from fivespot.contract import Display, Resolved
from fivespot.controllers.scheduledmachine.observe.snapshot import Snapshot
from fivespot.lending.status import Status
from fivespot.runtime import GroupKind, Object
from fivespot.views.explanation.judge import Evaluated
from fivespot.views.explanation.live import Unread
from unit.controllers.scheduledmachine.build import (
    at,
    entries,
    judged,
    ready_machine,
    snapshot,
    status,
    stored_status,
)

PLURALS = {
    GroupKind(
        "spotschedules.5spot.finos.org", "TimeBasedSpotSchedule"
    ): "timebasedspotschedules.spotschedules.5spot.finos.org"
}


def judgement(s: Snapshot, *, provider: Mapping[str, Any] | None = None, unread: tuple[Unread, ...] = ()) -> Evaluated:
    plan, stored = judged(s)
    body = {"metadata": {"name": "hours", "uid": "u", "resourceVersion": "1"}, "status": dict(provider or {})}
    found = Object.parse(json.dumps(body).encode()) if provider is not None else None
    return Evaluated(s, plan, Status(stored), {}, found, PLURALS, unread)


GRACE = """\
team-a/web-1 is on the way down: the machine is kept until 2026-11-30T09:01:00Z (gracefulShutdownTimeout), then drained

Wanted     down (ScheduleInactive): TimeBasedSpotSchedule/hours says that the machine is not wanted,
           since 2026-11-30T08:00:00Z (60 min ago)
Decided by   spec.killSwitch: off
             Cluster prod: exists
             spec.enabled: true
           * TimeBasedSpotSchedule/hours: not active
Schedule   TimeBasedSpotSchedule/hours is not active since 2026-11-30T08:56:00Z (4 min ago)
           (WindowClosed: closed)
State      ShuttingDown (GracePeriodActive); node node-1: the machine is kept until
           2026-11-30T09:01:00Z (gracefulShutdownTimeout), then drained
Next       2026-11-30T09:01:00Z (in 60 s): the grace period ends: the machine is drained and deleted
           2026-11-30T17:00:00Z (in 8 h): TimeBasedSpotSchedule/hours begins: the machine is created
"""


def grace() -> Evaluated:
    begun = status(
        active=False,
        phase="ShuttingDown",
        shutdownRequestedTime=at(minutes=4),
        conditions=entries(("Scheduled", "False", "ScheduleInactive"), ("Ready", "False", "GracePeriodActive")),
    )
    resolution = Resolved(False, Display("WindowClosed", "closed", last_transition_time=at(minutes=4)))
    s = snapshot(resolution, machine=ready_machine(), stored=stored_status(begun))
    return judgement(s, provider={"nextTransitionTime": at(hours=-8)})
