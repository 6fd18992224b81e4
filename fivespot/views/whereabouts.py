"""Where a server is, in the words that all views share. Pure. ui/static/model.js repeats the words."""

from __future__ import annotations

from datetime import datetime
from enum import StrEnum

from fivespot.api import Reason
from fivespot.lending.health import Health, State
from fivespot.lending.problems import Code
from fivespot.lending.status import Status


class Whereabouts(StrEnum):
    """Each value completes "the server is"."""

    LENT = "lent"
    BACK = "back"
    JOINING = "joining"
    RETURNING = "on its way back"
    UNREACHABLE = "unreachable"
    NOT_CONFIRMED = "not confirmed"
    USED_BY_OTHER = "lent by another ScheduledMachine"
    UNKNOWN = "not reported"


def whereabouts(status: Status, health: Health) -> Whereabouts:
    if health.state is State.UNKNOWN:
        return Whereabouts.UNKNOWN
    # The other one's join has not confirmed a hand-back yet, so the jobs of this one may still run.
    if health.server_in_use and not (health.state is State.DOWN and health.not_confirmed):
        return Whereabouts.USED_BY_OTHER
    # A join that has only just begun may well reach a server that was unreachable the night before.
    joins_in_time = health.state is State.STARTING and not status.node and not health.late
    if unreachable_since(status, health) is not None and not joins_in_time:
        return Whereabouts.UNREACHABLE
    if health.back:
        return Whereabouts.BACK
    if health.lent:
        # A Machine gets its grace period even if it has no Node yet.
        return Whereabouts.JOINING if status.has_machine and not status.node and not status.ready else Whereabouts.LENT
    by_state = {State.STARTING: Whereabouts.JOINING, State.DRAINING: Whereabouts.RETURNING}
    return by_state.get(health.state, Whereabouts.NOT_CONFIRMED)


def unreachable_since(status: Status, health: Health) -> datetime | None:
    """Return since when a server has been off or cut off, which is known only of one with a guard."""
    if health.guard is not None and health.guard.silent_since is not None:
        return health.guard.silent_since
    unconfirmed = health.problem(Code.NOT_CONFIRMED)
    if unconfirmed is None or unconfirmed.reason != Reason.HOST_SILENT or health.vacated or status.node:
        return None
    return next((handback.silent_since for handback in reversed(status.unconfirmed)), None)
