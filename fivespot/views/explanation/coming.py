"""Puts in words what happens next to a machine: the timers of its plan, and its forecast as far as statuses tell."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from fivespot.api import Phase, Reason
from fivespot.api.names import ProviderReason
from fivespot.contract import Resolved, Unresolved
from fivespot.controllers.scheduledmachine import Snapshot, deletion_limit, grace_period
from fivespot.forecast.forecast import Period
from fivespot.forecast.lending import (
    FOREVER,
    MachineForecast,
    announced_windows,
    foresee,
)
from fivespot.lending.controls import Want
from fivespot.lending.deadline import DeadlineCause, DeadlineState
from fivespot.views.explanation.judge import Evaluated
from fivespot.views.wording import length


@dataclass(frozen=True, slots=True)
class Next:
    """A coming event; ``at`` is None if its time is unknown."""

    at: datetime | None
    what: str


def coming(evaluated: Evaluated) -> list[Next]:
    """Return the coming events."""
    snapshot = evaluated.snapshot
    plan = evaluated.plan
    windows = announced_windows(snapshot.now, evaluated.announced, active=plan.verdict.active)
    forecast = foresee(evaluated.situation, windows, Period(snapshot.now, FOREVER))
    found = []
    if snapshot.own_pause is not None and snapshot.own_pause.until is not None:
        found.append(Next(snapshot.own_pause.until, "the hold ends"))
    if not forecast.ruling(snapshot.now).freezes:
        found += _by_the_plan(evaluated)
        if plan.want.by_schedule:
            found += _by_the_schedule(evaluated, forecast)

    dated = list(_by_the_deadline(evaluated, forecast))
    if not snapshot.head.deleting:
        dated += _after_an_extension(evaluated, forecast)
        dated += _by_the_booking(snapshot, forecast)
        dated += _by_the_reclaim(evaluated, forecast)
    return sorted([*found, *dated], key=lambda event: event.at or snapshot.now) if dated else found


def _by_the_plan(evaluated: Evaluated) -> Iterator[Next]:
    snapshot, plan = evaluated.snapshot, evaluated.plan
    if plan.reason == Reason.DELETION_RATE_LIMITED:
        yield Next(plan.next_cleanup, "the rate limit on deletions allows this one to begin")
    elif plan.next_cleanup is not None:
        yield Next(plan.next_cleanup, "the grace period ends: the machine is drained and deleted")
    elif snapshot.creation_delay is not None:
        yield Next(None, "created as soon as the administrator's limits allow it")
    elif plan.reason == "ReplacementDelayed" and plan.wake is not None:
        yield Next(plan.wake, f"replacement {plan.replaced.count} is created")
    elif evaluated.remembered and plan.phase is Phase.ERROR:
        yield Next(None, "will be retried within 5 min, and at once when something changes that could help")
    elif snapshot.head.deleting and not plan.overdue and not snapshot.stored.kept_for:
        yield Next(deletion_limit(snapshot), "the deletion has taken too long: a Warning is sent")
    elif plan.settled and plan.want is Want.ACTIVE and plan.replaced.count and plan.wake is not None:
        yield Next(plan.wake, "it has been ready for long enough: the replacement back-off is reset")


def _by_the_schedule(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    snapshot = evaluated.snapshot
    resolution = snapshot.world.resolution
    if isinstance(resolution, Unresolved):
        yield Next(None, "reconciled on every change, and every minute")
    at = evaluated.announced
    name = snapshot.spec.schedule
    if not isinstance(resolution, Resolved) or at is None or at <= snapshot.now:
        return
    # A freeze that begins closes the schedule, so its name must not be what begins or ends.
    freeze = resolution.display.reason == (ProviderReason.NOT_FROZEN if resolution.active else ProviderReason.FROZEN)
    begins, ends = ("opens", "closes") if freeze else ("begins", "ends")
    booked = forecast.kept_by_owner(at)
    if booked and not resolution.active:
        yield Next(at, f"{name} {begins}: the machine stays down for a booking")
    elif resolution.active and (booked or snapshot.spec.handback is not None):
        yield Next(at, f"{name} {ends}")
    elif resolution.active:
        grace, source = grace_period(snapshot)
        kept = f"kept for {length(grace)} ({source}), then " if grace else ""
        yield Next(at, f"{name} {ends}: the machine is {kept}drained and deleted")
    elif evaluated.plan.next_cleanup is not None and _still_running(forecast, at):
        yield Next(at, f"{name} {begins} again before the grace period ends: the machine then stays as it is")
    else:
        yield Next(at, f"{name} {begins}: the machine is created{_unless_too_short(snapshot, at)}")


def _still_running(forecast: MachineForecast, at: datetime) -> bool:
    """Whether the present Machine has not been deleted before an instant."""
    return forecast.first_shutdown is None or at <= forecast.first_shutdown.drain


def _unless_too_short(snapshot: Snapshot, opens: datetime) -> str:
    """A status announces one change, so the length of the coming window is not known."""
    needed = opens - snapshot.terms.unwanted_for_close(opens)
    return f", if the window is longer than the {length(needed)} that its hand-back takes" if needed else ""


def _by_the_deadline(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    snapshot, plan = evaluated.snapshot, evaluated.plan
    if plan.nothing_left or (plan.verdict.active and not plan.want.by_schedule):
        # Something else takes the machine away before the close.
        return
    start, deadline = evaluated.status.handback_start, evaluated.status.handback_deadline
    if start is not None and start > snapshot.now and start != plan.next_cleanup:
        yield from _planned_drain(evaluated, forecast, start)
    if deadline is not None and deadline > snapshot.now and deadline != snapshot.booked:
        yield Next(deadline, "the machine must be gone (spec.handback.deadline)")


def _planned_drain(evaluated: Evaluated, forecast: MachineForecast, start: datetime) -> Iterator[Next]:
    """Status has the start of the drain as planned. Say what it still depends on, or nothing if it will not happen."""
    snapshot = evaluated.snapshot
    deadline = snapshot.deadline
    schedule = snapshot.spec.schedule
    if deadline.state is DeadlineState.UNCONFIRMED and not snapshot.terms.hands_back_on_failure:
        yield Next(None, f"no drain begins until {schedule} gives a verdict (spec.handback.onScheduleFailure is Keep)")
        return
    proviso = ""
    if deadline.cause is DeadlineCause.CLOSE and snapshot.own_pause is not None and snapshot.own_pause.until == start:
        # A hold that lasts into the next window keeps the machine for that window too. A status announces only one
        # change, so the next opening is not known before the close.
        want = forecast.ruling(start).want
        if want is Want.ACTIVE:
            return
        if want is Want.INACTIVE and evaluated.plan.verdict.active:
            proviso = f", unless {schedule} is active again by then"
    yield Next(start, f"the drain begins{proviso}: the node takes no new Pods")


def _after_an_extension(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    """B11.5: a machine that went for a close comes back at that close, if the schedule has moved it meanwhile."""
    snapshot = evaluated.snapshot
    close = evaluated.status.handback_close
    if evaluated.plan.want is not Want.HANDING_BACK or close is None or snapshot.deadline.schedule_silent:
        return
    returns = any(lending.start == close and not lending.too_short for lending in forecast.lendings)
    if returns and isinstance(snapshot.world.resolution, Resolved):
        why = f"{snapshot.spec.schedule} moved this close after the drain had begun"
        yield Next(close, f"the machine is created again: {why}")


def _by_the_booking(snapshot: Snapshot, forecast: MachineForecast) -> Iterator[Next]:
    booking = snapshot.booking
    if booking is None or booking.start <= snapshot.now:
        return
    yield Next(booking.start, f"the server must be back: {'' if booking.on else 'it is '}{booking}")
    end = booking.until and forecast.released(booking.until)
    if end is not None and end != _end_of_reclaim(snapshot, forecast):
        yield Next(end, "the booking ends")


def _by_the_reclaim(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    snapshot = evaluated.snapshot
    if snapshot.reclaim is not None and snapshot.reclaim.until_opening:
        at = None if evaluated.plan.verdict.active else evaluated.announced
        yield Next(at, f"{snapshot.spec.schedule} opens again: the emergency reclaim ends")
    end = _end_of_reclaim(snapshot, forecast)
    if end is None:
        return
    if evaluated.plan.next_cleanup is not None and _still_running(forecast, end):
        yield Next(end, "the reclaim ends before the drain begins: a machine that is wanted then never goes")
    else:
        yield Next(end, "the reclaim ends")


def _end_of_reclaim(snapshot: Snapshot, forecast: MachineForecast) -> datetime | None:
    """Return the end of the reclaim in force, or of the last that follows it without time to lend in between."""
    reclaim = snapshot.reclaim
    return None if reclaim is None or reclaim.until is None else forecast.released(reclaim.until)
