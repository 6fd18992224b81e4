"""Decides which close or booking a deadline counts from, and what it takes from grace and drain (contract B11, B13.5).

Pure. Nothing here applies to a machine that has neither ``spec.handback`` nor a booking.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final, NamedTuple

from fivespot.api import Reason
from fivespot.contract import EffectiveVerdict, Resolved, Unreadable, Unresolved
from fivespot.contract.handback import Handback, announced_close
from fivespot.lending.bookings import booking_terms
from fivespot.lending.cluster_api import MachineView
from fivespot.lending.controls import Want
from fivespot.lending.status import read_instant
from fivespot.runtime.objects import rfc3339

from ..observe.instants import whole_second
from ..observe.snapshot import Snapshot

SLACK: Final = timedelta(seconds=30)
"""A difference that is not worth a request: Cluster API looks at a drain only every 20 seconds."""
_OUTRANKING: Final = frozenset(want for want in Want if not want.by_schedule)


class Deadline(NamedTuple):
    """The terms of a hand-back, and the instant that they count from: a close, or the start of a booking."""

    terms: Handback
    close: datetime
    booked: bool = False

    @property
    def gone_by(self) -> datetime:
        return self.terms.gone_by(self.close)


def deadline_of(snapshot: Snapshot, verdict: EffectiveVerdict) -> Deadline | None:
    """Return the earlier of the deadlines of the close and of the first booking."""
    handback, booking, found = snapshot.spec.handback, snapshot.booking, None
    if handback is not None and (close := close_of(snapshot, verdict)) is not None:
        found = Deadline(handback, close)
    if booking is not None and (found is None or booking.start < found.gone_by):
        return Deadline(booking_terms(handback), booking.start, booked=True)
    return found


def close_of(snapshot: Snapshot, verdict: EffectiveVerdict) -> datetime | None:
    """Return the close, announced or past, that the deadline counts from; None if there is none."""
    if snapshot.spec.handback is None:
        return None
    kept = snapshot.stored.handback_close
    if not verdict.known:
        # The spec names another schedule, which has no verdict yet. Until it has one, the known close still applies.
        return kept
    if not verdict.active:
        return _past_close(snapshot)
    announced = announced_close(snapshot.world.resolution, snapshot.now)
    if kept is not None and went_early(snapshot):
        return min(kept, announced or kept)
    return _unconfirmed_close(snapshot) if no_verdict(snapshot) else announced


def hand_back_from(snapshot: Snapshot) -> datetime | None:
    """Return the instant from which an announced close makes the machine unwanted."""
    if (handback := snapshot.spec.handback) is None:
        return None
    close = announced_close(snapshot.world.resolution, snapshot.now)
    if close is None and _has_failed(snapshot) and (handback.despite_failure or not _running(snapshot)):
        # B11.7: while the schedule fails, a running machine may stay past the last known close, but no new one is
        # created after it.
        close = _unconfirmed_close(snapshot)
    return (
        None if close is None else handback.unwanted_from(close, snapshot.spec.drain_timeout, snapshot.shortest_grace)
    )


def goes_early(snapshot: Snapshot) -> bool:
    """Whether the machine is unwanted for the sake of its deadline, although its schedule is still active."""
    if snapshot.spec.handback is None:
        return False
    if went_early(snapshot) or (_begun(snapshot) and _unconfirmed(snapshot)):
        return True
    begins = hand_back_from(snapshot)
    return begins is not None and begins <= snapshot.now


def no_verdict(snapshot: Snapshot) -> bool:
    """Whether the schedule neither confirms nor withdraws what it has announced."""
    resolution = snapshot.world.resolution
    return (
        announced_close(resolution, snapshot.now) is None if isinstance(resolution, Unresolved) else _no_news(snapshot)
    )


def went_early(snapshot: Snapshot) -> bool:
    """Whether the Machine was deleted ahead of a close that is not over.

    The close is over once its time has come and the provider has spoken since: one that has stopped must not lend the
    server out again in the minute in which its owner needs it.
    """
    close = _stored_close(snapshot)
    if close is None or _running(snapshot):
        return False
    if not _begun(snapshot) and not _outranked_since(snapshot, close):
        return False
    return snapshot.now < close or _unconfirmed(snapshot)


def cut_off(snapshot: Snapshot, verdict: EffectiveVerdict, machine: MachineView) -> datetime | None:
    """Return when the deadline ends the drain and the wait for volumes; None where they keep their whole time."""
    if (deadline := deadline_of(snapshot, verdict)) is None:
        return None
    started = read_instant(machine.head.deletion_timestamp) or snapshot.now
    return deadline.terms.cut_off(deadline.close, started, snapshot.spec.drain_timeout)


def early_message(snapshot: Snapshot, verdict: EffectiveVerdict) -> str:
    """Say why a machine is down, or going, while its schedule is active."""
    close = close_of(snapshot, verdict)
    if close is None or close <= snapshot.now:
        return f"{snapshot.spec.schedule} announced its close, and now gives no verdict"
    return f"{snapshot.spec.schedule} closes at {rfc3339(close)}, and spec.handback leaves no more time for the machine"


def _unconfirmed_close(snapshot: Snapshot) -> datetime | None:
    """Return the close that was announced last: by status, or else by a provider that has stopped before it."""
    resolution, kept = snapshot.world.resolution, snapshot.stored.handback_close
    if kept is not None or not isinstance(resolution, Resolved) or not resolution.active or resolution.display.behind:
        return kept
    return resolution.until and resolution.until.replace(microsecond=0)


def _has_failed(snapshot: Snapshot) -> bool:
    """Whether there is no verdict, and that is not just the moment before a status is written or read."""
    unread = (
        isinstance(snapshot.world.resolution, Unreadable)
        and snapshot.unreadable_for < snapshot.timings.unreadable_limit
    )
    return no_verdict(snapshot) and not unread and snapshot.due_wait <= 0


def _past_close(snapshot: Snapshot) -> datetime:
    """Return the earliest of what tells when the schedule closed: after an outage that is long before now."""
    kept, last, resolution = snapshot.stored.handback_close, snapshot.stored.schedule, snapshot.world.resolution
    known = [whole_second(snapshot.now)] if kept is None else [whole_second(snapshot.now), kept]
    if last is None or last.reference != snapshot.spec.schedule or (kept is not None and last.active is False):
        return min(known)
    since = read_instant(resolution.display.last_transition_time) if isinstance(resolution, Resolved) else None
    created = read_instant(snapshot.machine.head.creation_timestamp) if snapshot.machine is not None else None
    if since is not None and created is not None and since > created:
        known.append(since.replace(microsecond=0))
    return min(known)


def _stored_close(snapshot: Snapshot) -> datetime | None:
    last = snapshot.stored.schedule
    return snapshot.stored.handback_close if last is not None and last.reference == snapshot.spec.schedule else None


def _begun(snapshot: Snapshot) -> bool:
    last = snapshot.stored.schedule
    return (
        last is not None
        and last.reference == snapshot.spec.schedule
        and snapshot.stored.last_want == Reason.HANDING_BACK
    )


def _outranked_since(snapshot: Snapshot, close: datetime) -> bool:
    """Whether the drain began for the close, although status now gives a switch or a reclaim as the cause."""
    start, handback = snapshot.stored.handback_start, snapshot.spec.handback
    if start is None or handback is None or snapshot.stored.last_want not in _OUTRANKING:
        return False
    return (
        handback.unwanted_from(close, snapshot.spec.drain_timeout, snapshot.shortest_grace) <= start < close
        and start <= snapshot.now
    )


def _running(snapshot: Snapshot) -> bool:
    return snapshot.machine is not None and not snapshot.machine.deleting


def _unconfirmed(snapshot: Snapshot) -> bool:
    """Whether the schedule has not called a hand-back off."""
    goes_on = not _running(snapshot) or (snapshot.spec.handback is not None and snapshot.spec.handback.despite_failure)
    return _no_news(snapshot) or (isinstance(snapshot.world.resolution, Unresolved) and goes_on)


def _no_news(snapshot: Snapshot) -> bool:
    """Whether the schedule neither confirms nor withdraws an announcement: it is unreadable, or its status is stale."""
    resolution = snapshot.world.resolution
    if not isinstance(resolution, Resolved):
        return isinstance(resolution, Unreadable)
    if resolution.display.behind:
        return True
    until, since = resolution.until, read_instant(resolution.display.last_transition_time)
    return until is not None and until <= snapshot.now and (since is None or since < until)
