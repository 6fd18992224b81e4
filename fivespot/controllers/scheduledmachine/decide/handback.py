"""Decides which close of the schedule a deadline counts from, and what it takes from grace and drain (contract B11).

Pure. Nothing here applies to a machine without ``spec.handback``.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from fivespot.api import Reason
from fivespot.contract import EffectiveVerdict, Resolved, Unreadable, Unresolved
from fivespot.contract.handback import announced_close
from fivespot.lending.controls import Want
from fivespot.runtime.objects import rfc3339

from ..observe.cluster_api import MachineView
from ..observe.instants import read_instant, whole_second
from ..observe.snapshot import Snapshot

SLACK: Final = timedelta(seconds=30)
"""A difference that is not worth a request: Cluster API looks at a drain only every 20 seconds."""
_OUTRANKING: Final = frozenset(want for want in Want if not want.by_schedule)


def close_of(s: Snapshot, verdict: EffectiveVerdict) -> datetime | None:
    """Return the close, announced or past, that the deadline counts from; None if there is none."""
    if s.spec.handback is None:
        return None
    kept = s.stored.handback_close
    if not verdict.known:
        # The reference was changed to a schedule that has not spoken, which withdraws nothing.
        return kept
    if not verdict.active:
        return _past_close(s)
    announced = announced_close(s.world.resolution, s.now)
    if kept is not None and went_early(s):
        return min(kept, announced or kept)
    return _unconfirmed_close(s) if no_verdict(s) else announced


def hand_back_from(s: Snapshot) -> datetime | None:
    """Return the instant from which an announced close makes the machine unwanted."""
    if (handback := s.spec.handback) is None:
        return None
    close = announced_close(s.world.resolution, s.now)
    if close is None and _has_failed(s) and (handback.despite_failure or not _running(s)):
        # B11.7: a schedule without a verdict may keep a machine past its close, but it brings none.
        close = _unconfirmed_close(s)
    return None if close is None else handback.unwanted_from(close, s.spec.drain_timeout, s.shortest_grace)


def goes_early(s: Snapshot) -> bool:
    """Whether the machine is unwanted for the sake of its deadline, although its schedule is still active."""
    if s.spec.handback is None:
        return False
    if went_early(s) or (_begun(s) and _unconfirmed(s)):
        return True
    begins = hand_back_from(s)
    return begins is not None and begins <= s.now


def no_verdict(s: Snapshot) -> bool:
    """Whether the schedule neither confirms nor withdraws what it has announced."""
    resolution = s.world.resolution
    return announced_close(resolution, s.now) is None if isinstance(resolution, Unresolved) else _no_news(s)


def went_early(s: Snapshot) -> bool:
    """Whether the Machine was deleted ahead of a close that is not over.

    The close is over once its time has come and the provider has spoken since: one that has stopped must not lend the
    server out again in the minute in which its owner needs it.
    """
    close = _stored_close(s)
    if close is None or _running(s):
        return False
    if not _begun(s) and not _outranked_since(s, close):
        return False
    return s.now < close or _unconfirmed(s)


def cut_off(s: Snapshot, verdict: EffectiveVerdict, machine: MachineView) -> datetime | None:
    """Return when the deadline ends the drain and the wait for volumes; None where they keep their whole time."""
    if (handback := s.spec.handback) is None or (close := close_of(s, verdict)) is None:
        return None
    started = read_instant(machine.head.deletion_timestamp) or s.now
    return handback.cut_off(close, started, s.spec.drain_timeout)


def early_message(s: Snapshot, verdict: EffectiveVerdict) -> str:
    """Say why a machine is down, or going, while its schedule is active."""
    close = close_of(s, verdict)
    if close is None or close <= s.now:
        return f"{s.spec.schedule} announced its close, and now gives no verdict"
    return f"{s.spec.schedule} closes at {rfc3339(close)}, and spec.handback leaves no more time for the machine"


def _unconfirmed_close(s: Snapshot) -> datetime | None:
    """Return the close that was announced last: by status, or else by a provider that has stopped before it."""
    resolution, kept = s.world.resolution, s.stored.handback_close
    if kept is not None or not isinstance(resolution, Resolved) or not resolution.active or resolution.display.behind:
        return kept
    return resolution.until and resolution.until.replace(microsecond=0)


def _has_failed(s: Snapshot) -> bool:
    """Whether there is no verdict, and that is not just the moment before a status is written or read."""
    unread = isinstance(s.world.resolution, Unreadable) and s.unreadable_for < s.timings.unreadable_limit
    return no_verdict(s) and not unread and s.due_wait <= 0


def _past_close(s: Snapshot) -> datetime:
    """Return the earliest of what tells when the schedule closed: after an outage that is long before now."""
    kept, held, resolution = s.stored.handback_close, s.stored.schedule, s.world.resolution
    known = [whole_second(s.now)] if kept is None else [whole_second(s.now), kept]
    if held is None or held.reference != s.spec.schedule or (kept is not None and held.active is False):
        return min(known)
    since = read_instant(resolution.display.last_transition_time) if isinstance(resolution, Resolved) else None
    created = read_instant(s.machine.head.creation_timestamp) if s.machine is not None else None
    if since is not None and created is not None and since > created:
        known.append(since.replace(microsecond=0))
    return min(known)


def _stored_close(s: Snapshot) -> datetime | None:
    held = s.stored.schedule
    return s.stored.handback_close if held is not None and held.reference == s.spec.schedule else None


def _begun(s: Snapshot) -> bool:
    held = s.stored.schedule
    return held is not None and held.reference == s.spec.schedule and s.stored.last_want == Reason.HANDING_BACK


def _outranked_since(s: Snapshot, close: datetime) -> bool:
    """Whether the drain began for the close, although status now gives a switch or a reclaim as the cause."""
    start, handback = s.stored.handback_start, s.spec.handback
    if start is None or handback is None or s.stored.last_want not in _OUTRANKING:
        return False
    return handback.unwanted_from(close, s.spec.drain_timeout, s.shortest_grace) <= start < close and start <= s.now


def _running(s: Snapshot) -> bool:
    return s.machine is not None and not s.machine.deleting


def _unconfirmed(s: Snapshot) -> bool:
    """Whether the schedule has not called a hand-back off."""
    goes_on = not _running(s) or (s.spec.handback is not None and s.spec.handback.despite_failure)
    return _no_news(s) or (isinstance(s.world.resolution, Unresolved) and goes_on)


def _no_news(s: Snapshot) -> bool:
    """Whether the schedule neither confirms nor withdraws an announcement: it is unreadable, or its status is stale."""
    resolution = s.world.resolution
    if not isinstance(resolution, Resolved):
        return isinstance(resolution, Unreadable)
    if resolution.display.behind:
        return True
    until, since = resolution.until, read_instant(resolution.display.last_transition_time)
    return until is not None and until <= s.now and (since is None or since < until)
