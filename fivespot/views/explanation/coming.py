"""What happens next to a machine, as far as its plan, its status and the announcement of its schedule tell."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from fivespot.api import Phase, Reason
from fivespot.api.names import ProviderReason
from fivespot.contract import Resolved, Unresolved
from fivespot.contract.handback import announced_close
from fivespot.controllers.scheduledmachine import Snapshot, deletion_limit, grace_period
from fivespot.lending.bookings import list_reclaims, reclaimed_until
from fivespot.lending.controls import Want
from fivespot.views.explanation.judge import Evaluated


@dataclass(frozen=True, slots=True)
class Next:
    """A coming event; ``at`` is None if its time is unknown."""

    at: datetime | None
    what: str


def coming(evaluated: Evaluated) -> list[Next]:
    """Return the coming events."""
    snapshot, plan = evaluated.snapshot, evaluated.plan
    found = []
    if snapshot.own_pause is not None and snapshot.own_pause.until is not None:
        found.append(Next(snapshot.own_pause.until, "the hold ends"))
    # Nothing is created or deleted during a pause or the administrator's stop.
    if not (plan.paused or plan.stopped) or plan.want is Want.KILLED:
        found += _by_the_plan(evaluated)
        if plan.want.by_schedule and not snapshot.head.deleting:
            found += _by_the_schedule(evaluated)
    if more := [
        *_by_the_deadline(evaluated),
        *_after_an_extension(evaluated),
        *_by_the_booking(evaluated),
        *_by_the_reclaim(evaluated),
    ]:
        return sorted([*found, *more], key=lambda each: each.at or snapshot.now)
    return found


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
    elif snapshot.head.deleting and not plan.overdue:
        yield Next(deletion_limit(snapshot), "the deletion has taken too long: a Warning is sent")
    elif plan.settled and plan.want is Want.ACTIVE and plan.replaced.count and plan.wake is not None:
        yield Next(plan.wake, "it has been ready for long enough: the replacement back-off is reset")


def _by_the_schedule(evaluated: Evaluated) -> Iterator[Next]:
    snapshot, plan, resolution = evaluated.snapshot, evaluated.plan, evaluated.snapshot.world.resolution
    if isinstance(resolution, Unresolved):
        yield Next(None, "reconciled on every change, and every minute")
    at, name = evaluated.announced, snapshot.spec.schedule
    if not isinstance(resolution, Resolved) or at is None or at <= snapshot.now:
        return
    # A freeze that begins closes the schedule, so its name must not be what begins or ends.
    freeze = resolution.display.reason == (ProviderReason.NOT_FROZEN if resolution.active else ProviderReason.FROZEN)
    begins, ends = ("opens", "closes") if freeze else ("begins", "ends")
    booking = snapshot.booking
    booked = booking is not None and snapshot.unwanted_for(booking) <= at < (
        booking.until or datetime.max.replace(tzinfo=UTC)
    )
    if booked and not resolution.active:
        yield Next(at, f"{name} {begins}: the machine stays down for a booking")
    elif resolution.active and (booked or snapshot.spec.handback is not None):
        yield Next(at, f"{name} {ends}")
    elif resolution.active:
        grace, source = grace_period(snapshot)
        kept = f"kept for {int(grace.total_seconds())} s ({source}), then " if grace else ""
        yield Next(at, f"{name} {ends}: the machine is {kept}drained and deleted")
    elif plan.next_cleanup is not None and at < plan.next_cleanup:
        yield Next(at, f"{name} {begins} again before the grace period ends: the machine then stays as it is")
    else:
        yield Next(at, f"{name} {begins}: the machine is created{_unless_too_short(snapshot, at)}")


def _unless_too_short(snapshot: Snapshot, opens: datetime) -> str:
    """A status announces one change, so the length of the coming window is not known."""
    if snapshot.spec.handback is None:
        return ""
    needed = opens - snapshot.spec.handback.unwanted_from(opens, snapshot.spec.drain_timeout, snapshot.shortest_grace)
    return f", if the window is longer than the {int(needed.total_seconds())} s of its hand-back" if needed else ""


def _by_the_deadline(evaluated: Evaluated) -> Iterator[Next]:
    snapshot, plan = evaluated.snapshot, evaluated.plan
    if plan.nothing_left or (plan.verdict.active and not plan.want.by_schedule):
        # Something else takes the machine away before the close.
        return
    start, deadline = evaluated.status.handback_start, evaluated.status.handback_deadline
    if start is not None and start > snapshot.now and start != plan.next_cleanup:
        yield Next(start, "the drain begins: the node takes no new Pods")
    if deadline is not None and deadline > snapshot.now and deadline != snapshot.booked:
        yield Next(deadline, "the machine must be gone (spec.handback.deadline)")


def _after_an_extension(evaluated: Evaluated) -> Iterator[Next]:
    """B11.5: a machine that went for a close comes back at that close, if the schedule has moved it meanwhile."""
    snapshot, plan, resolution = evaluated.snapshot, evaluated.plan, evaluated.snapshot.world.resolution
    close, handback = evaluated.status.handback_close, snapshot.spec.handback
    if plan.want is not Want.HANDING_BACK or plan.paused or plan.stopped or snapshot.head.deleting:
        return
    if handback is None or close is None or close <= snapshot.now or not isinstance(resolution, Resolved):
        return
    moved = announced_close(resolution, snapshot.now)
    if resolution.until is None or (
        moved and close < handback.unwanted_from(moved, snapshot.spec.drain_timeout, snapshot.shortest_grace)
    ):
        yield Next(
            close, f"the machine is created again: {snapshot.spec.schedule} moved this close after the drain had begun"
        )


def _by_the_booking(evaluated: Evaluated) -> Iterator[Next]:
    snapshot, booking = evaluated.snapshot, evaluated.snapshot.booking
    if booking is None or booking.start <= snapshot.now or snapshot.head.deleting:
        return
    yield Next(booking.start, f"the server must be back: {'' if booking.on else 'it is '}{booking}")
    end = _free_again(snapshot, booking.until)
    if end is not None and (snapshot.reclaim is None or end != _free_again(snapshot, snapshot.reclaim.until)):
        yield Next(end, "the booking ends")


def _free_again(snapshot: Snapshot, end: datetime | None) -> datetime | None:
    """Return the end of a reclaim, or of the last that follows it without time to lend the server in between."""
    lead = (
        snapshot.booking.start - snapshot.unwanted_for(snapshot.booking)
        if snapshot.booking is not None
        else timedelta()
    )
    return end and reclaimed_until(list_reclaims(snapshot.head.annotations, snapshot.now), end, lead)


def _by_the_reclaim(evaluated: Evaluated) -> Iterator[Next]:
    reclaim, cleanup = evaluated.snapshot.reclaim, evaluated.plan.next_cleanup
    if reclaim is not None and reclaim.until_opening and not evaluated.snapshot.head.deleting:
        at = None if evaluated.plan.verdict.active else evaluated.announced
        yield Next(at, f"{evaluated.snapshot.spec.schedule} opens again: the emergency reclaim ends")
    if (
        reclaim is None
        or (end := _free_again(evaluated.snapshot, reclaim.until)) is None
        or evaluated.snapshot.head.deleting
    ):
        return
    if cleanup is not None and end <= cleanup:
        yield Next(end, "the reclaim ends before the drain begins: a machine that is wanted then never goes")
    else:
        yield Next(end, "the reclaim ends")
