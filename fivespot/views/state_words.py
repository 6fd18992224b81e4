"""The one word for the state of a server, under which every view counts it. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from datetime import datetime
from typing import Final

from fivespot.api.names import CapacityCondition
from fivespot.contract.late import HANDBACK_OVERDUE
from fivespot.lending.deadline import booking_terms
from fivespot.lending.health import REPORT_TIMEOUT, Health, State
from fivespot.lending.inputs import LendingInputs
from fivespot.lending.problems import Code
from fivespot.lending.status import Status
from fivespot.views.blockers import Blocker, blocker_of, guard_stop_times
from fivespot.views.whereabouts import Whereabouts, whereabouts

LATE: Final = "late"
NOT_READY: Final = "not ready"
WITHOUT_MANAGER: Final = "without a manager"
WITHOUT_CLUSTER_API: Final = "without Cluster API"
_MOVING: Final = (Whereabouts.JOINING, Whereabouts.RETURNING)


def state_word(status: Status, health: Health, inputs: LendingInputs, now: datetime | None) -> str:
    """Return where a server is, unless it is late, or nobody moves it or reports on it."""
    place, blocker = whereabouts(status, health), blocker_of(status, health)
    late = health.problem(Code.LATE)
    if late is not None and health.late_back and not late.guard_knew:
        return place if now is not None and drains_on_short_notice(status, health, inputs, now) else LATE
    if blocker is Blocker.MANAGER:
        return WITHOUT_MANAGER
    may_be_moving = place in (*_MOVING, Whereabouts.USED_BY_OTHER)
    if blocker is Blocker.CLUSTER_API and (may_be_moving or _guard_may_have_acted(status, health, now)):
        return WITHOUT_CLUSTER_API
    if place in _MOVING and blocker is Blocker.SCHEDULE:
        # The manager is the controller of most schedules, so the join or the drain may be long over.
        return Whereabouts.UNKNOWN
    if (
        place is Whereabouts.RETURNING
        and blocker is Blocker.API_SERVER
        and status.ready
        and not status.machine_deleting
    ):
        return Whereabouts.LENT
    is_cut_off = blocker is Blocker.SERVER and health.problem(Code.BLOCKED) is not None
    cannot_start = health.problem(Code.FAILED) or (not status.has_machine and health.problem(Code.NOT_LAUNCHABLE))
    fails = late is not None or is_cut_off or cannot_start or cannot_scale(status)
    return NOT_READY if place is Whereabouts.JOINING and fails else place


def cannot_scale(status: Status) -> bool:
    """Whether a capacity cannot give its target the size that is wanted."""
    written, resolved = map(status.condition, (CapacityCondition.CAPACITY_WRITTEN, CapacityCondition.TARGET_RESOLVED))
    return written.is_false or resolved.is_false


def _guard_may_have_acted(status: Status, health: Health, now: datetime | None) -> bool:
    """Only Cluster API brings a guard's receipt to the manager."""
    stops = filter(None, guard_stop_times(status, health, Blocker.CLUSTER_API))
    return health.lent and now is not None and any(stop <= now for stop in stops)


def drains_on_short_notice(status: Status, health: Health, inputs: LendingInputs, now: datetime) -> bool:
    """Whether a server is past its deadline only because that came unannounced, and its drain takes its course."""
    late, deadline, begun = health.problem(Code.LATE), status.handback_deadline, status.shutdown_requested
    if late is None or late.reason != HANDBACK_OVERDUE or deadline is None or begun is None:
        return False
    hindered = blocker_of(status, health) or health.problem(Code.FAILED) or health.problem(Code.HELD)
    unannounced = inputs.terms.last_timely_start(deadline) < begun <= deadline + REPORT_TIMEOUT
    expected = inputs.terms.drain_end(deadline, begun) + booking_terms(inputs.terms.handback).reserve
    return health.state is State.DRAINING and not hindered and unannounced and now < expected


def counted(words: Iterable[str]) -> str:
    """Count servers by their words, in the order in which those first appear: ``1 late, 38 lent``."""
    return ", ".join(f"{number} {word}" for word, number in Counter(words).items())
