"""Lists what happens next to a machine, such as "the drain begins", for ``fivespot why``.

The events come from the machine's forecast and from ``evaluated``, a dry run of the reconciliation. There,
``plan.want`` is the reason why the Machine should or should not exist, ``announced`` is the schedule's next transition
time, and ``remembered`` means that the plan waits because of a reported refusal or limit. A reclaim takes the server
back for a time, and a booking is a future reclaim.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime

from fivespot.api import ConditionType, Phase, Reason
from fivespot.contract import Resolved, Unresolved
from fivespot.contract.reclaim import Reclaim
from fivespot.controllers.scheduledmachine import Snapshot, deletion_limit, grace_period
from fivespot.forecast.forecast import Period
from fivespot.forecast.lending import (
    FOREVER,
    MachineForecast,
    announced_windows,
    forecast_machine,
)
from fivespot.lending.bookings import list_reclaims
from fivespot.lending.controls import Want
from fivespot.lending.deadline import DeadlineCause, DeadlineState
from fivespot.views.explanation.judge import Evaluated
from fivespot.views.wording import length


@dataclass(frozen=True, slots=True)
class Next:
    """A coming event; ``at`` is None if its time is unknown.

    :param minor: it changes nothing on the server, or the opening sentences tell of it.
    :param is_booking: it says who has booked the server and until when, so it says more than its time.
    """

    at: datetime | None
    what: str
    minor: bool = False
    is_booking: bool = False


def forecast_of(evaluated: Evaluated) -> MachineForecast:
    """Return the machine's forecast, as far as the status of its schedule tells."""
    now = evaluated.snapshot.now
    windows = announced_windows(now, evaluated.announced, active=evaluated.plan.verdict.active)
    return forecast_machine(evaluated.situation, windows, Period(now, FOREVER))


def coming(evaluated: Evaluated, forecast: MachineForecast) -> list[Next]:
    """Return the coming events."""
    snapshot = evaluated.snapshot
    plan = evaluated.plan
    events = []
    if snapshot.own_pause is not None and snapshot.own_pause.until is not None:
        events.append(Next(snapshot.own_pause.until, "the hold ends", minor=True))
    if not forecast.decision_at(snapshot.now).freezes:
        events += _timer_events(evaluated, forecast)
        if plan.want.by_schedule:
            events += _schedule_events(evaluated, forecast)

    dated = list(_deadline_events(evaluated, forecast))
    if not snapshot.head.deleting:
        dated += _after_an_extension(evaluated, forecast)
        dated += _booking_events(evaluated, forecast)
        dated += _reclaim_events(evaluated, forecast)
    return sorted([*events, *dated], key=lambda event: event.at or snapshot.now) if dated else events


def _timer_events(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    snapshot, plan = evaluated.snapshot, evaluated.plan
    if plan.reason == Reason.DELETION_RATE_LIMITED:
        yield Next(plan.next_cleanup, "the rate limit on deletions allows this one to begin")
    elif plan.next_cleanup is not None:
        if forecast.decision_at(plan.next_cleanup).want is Want.ACTIVE:
            yield Next(plan.next_cleanup, "the grace period would end, but no drain is expected")
        else:
            yield Next(plan.next_cleanup, "the grace period ends, and the drain begins")
    elif snapshot.creation_delay is not None:
        yield Next(None, "it is lent as soon as the administrator's limits allow it")
    elif plan.reason == "ReplacementDelayed" and plan.wake is not None:
        yield Next(plan.wake, f"replacement {plan.replaced.count} is created", minor=True)
    elif evaluated.remembered and plan.phase is Phase.ERROR:
        yield Next(None, "the step is retried within 5 min, or at once if something changes that could help")
    elif snapshot.head.deleting and not plan.overdue and not snapshot.stored.kept_for:
        yield Next(deletion_limit(snapshot), "the deletion has taken too long: a Warning is sent", minor=True)
    elif plan.settled and plan.want is Want.ACTIVE and plan.replaced.count and plan.wake is not None:
        yield Next(plan.wake, "it has been ready for long enough: the replacement back-off is reset", minor=True)


def _schedule_events(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    snapshot = evaluated.snapshot
    resolution = snapshot.world.resolution
    if isinstance(resolution, Unresolved):
        yield Next(None, "its schedule is read again on every change, and every minute", minor=True)
    at = evaluated.announced
    name = f"schedule {snapshot.spec.schedule.name}"
    if not isinstance(resolution, Resolved) or at is None or at <= snapshot.now:
        return
    booked = forecast.kept_by_owner(at)
    if booked and not resolution.active:
        yield Next(at, f"{name} opens, but the server stays back for a booking")
    elif resolution.active and (booked or snapshot.spec.handback is not None):
        yield Next(at, f"{name} closes", minor=True)
    elif resolution.active:
        grace, source = grace_period(snapshot)
        then = f"a grace period of {length(grace)} begins ({source})" if grace else "the drain begins"
        yield Next(at, f"{name} closes, and {then}")
    elif evaluated.plan.next_cleanup is not None and _still_running(forecast, at):
        yield Next(at, f"{name} opens again before the grace period ends, so the server stays lent")
    elif evaluated.status.condition(ConditionType.HOST_VACATED).reason == Reason.HOST_SILENT:
        yield Next(at, f"{name} opens, and the server is lent if it answers by then")
    else:
        yield Next(at, f"{name} opens, and the server is lent")


def _still_running(forecast: MachineForecast, at: datetime) -> bool:
    """Whether the present Machine has not been deleted before an instant."""
    return forecast.first_shutdown is None or at <= forecast.first_shutdown.drain


def _deadline_events(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    snapshot, plan = evaluated.snapshot, evaluated.plan
    if plan.nothing_left or (plan.verdict.active and not plan.want.by_schedule):
        # Something else takes the machine away before the window ends.
        return
    start, deadline = evaluated.status.handback_start, evaluated.status.handback_deadline
    if start is not None and start > snapshot.now and start != plan.next_cleanup:
        yield from _planned_drain(evaluated, forecast, start)
    if deadline is not None and deadline > snapshot.now and deadline != snapshot.booked:
        yield Next(deadline, "the server is due back", minor=True)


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
        # change, so the start of the next window is not known before this one ends.
        want = forecast.decision_at(start).want
        if want is Want.ACTIVE:
            return
        if want is Want.INACTIVE and evaluated.plan.verdict.active:
            proviso = f", unless {schedule} is active again by then"
    # A drain that is due now begins only if a manager runs.
    due_now = evaluated.plan.want.down and bool(evaluated.plan.steps)
    yield Next(start, f"the drain begins{proviso}", minor=due_now)


def _after_an_extension(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    """B11.5: if a window is extended after the drain began, the machine comes back at the window's original end."""
    snapshot = evaluated.snapshot
    close = evaluated.status.handback_close
    if evaluated.plan.want is not Want.HANDING_BACK or close is None or snapshot.deadline.schedule_silent:
        return
    returns = any(lending.start == close and not lending.too_short for lending in forecast.lendings)
    if returns and isinstance(snapshot.world.resolution, Resolved):
        why = f"{snapshot.spec.schedule} moved this close after the drain had begun"
        yield Next(close, f"the server is lent again, because {why}")


def booking_begins(booking: Reclaim) -> str:
    details = str(replace(booking, start=None)).removeprefix("reclaimed ")
    return f"booked {details}"


def _booking_events(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    """Yield this ScheduledMachine's bookings. Of the others of the server, status knows only the first booking."""
    snapshot = evaluated.snapshot
    own = [each for each in list_reclaims(snapshot.head.annotations, snapshot.now) if each.start is not None]
    bookings = [(each.start, each.until, booking_begins(each)) for each in own]
    if (first := snapshot.booking) is not None and first.on:
        bookings.append((first.start, first.until, f"{first.words} (on {first.on})"))
    ends = {None, _end_of_reclaim(snapshot, forecast)}
    for start, until, message in bookings:
        if start is None or start <= snapshot.now:
            continue
        is_cause = evaluated.plan.want is Want.BOOKED and start == snapshot.booked and snapshot.machine is not None
        yield Next(start, message, minor=is_cause, is_booking=True)
        if (end := until and forecast.released(until)) not in ends:
            ends.add(end)
            yield Next(end, "the booking ends", minor=True)


def _reclaim_events(evaluated: Evaluated, forecast: MachineForecast) -> Iterator[Next]:
    snapshot = evaluated.snapshot
    if snapshot.reclaim is not None and snapshot.reclaim.until_opening:
        at = None if evaluated.plan.verdict.active else evaluated.announced
        yield Next(at, f"{snapshot.spec.schedule} opens again: the emergency reclaim ends", minor=at is None)
    end = _end_of_reclaim(snapshot, forecast)
    if end is None:
        return
    if evaluated.plan.next_cleanup is not None and _still_running(forecast, end):
        yield Next(end, "the reclaim ends before the drain begins, so the server stays lent if it is wanted then")
    else:
        yield Next(end, "the reclaim ends", minor=True)


def _end_of_reclaim(snapshot: Snapshot, forecast: MachineForecast) -> datetime | None:
    """Return the end of the reclaim in force, or of the last that follows it without time to lend in between."""
    reclaim = snapshot.reclaim
    return None if reclaim is None or reclaim.until is None else forecast.released(reclaim.until)
