"""Decides which close of the schedule a deadline counts from, and what it takes from grace and drain (contract B11).

Pure. Nothing here applies to a machine without ``spec.handback``.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from fivespot.api import Reason
from fivespot.contract import EffectiveVerdict, Resolved, Unreadable, Unresolved
from fivespot.contract.handback import announced_close
from fivespot.runtime.objects import rfc3339

from ..observe.cluster_api import MachineView
from ..observe.instants import read_instant, whole_second
from ..observe.snapshot import Snapshot

__all__ = ["SLACK", "close_of", "cut_off", "early_message", "goes_early", "hand_back_from", "went_early"]

SLACK: Final = timedelta(seconds=30)
"""A difference that is not worth a request: Cluster API looks at a drain only every 20 seconds."""
_OUTRANKING: Final = (Reason.KILL_SWITCH_ACTIVATED, Reason.RECLAIMED, Reason.SCHEDULE_DISABLED)


def close_of(s: Snapshot, verdict: EffectiveVerdict) -> datetime | None:
    """Return the close, announced or past, that the deadline counts from; None if there is none."""
    if s.spec.handback is None or not verdict.known:
        return None
    if not verdict.active:
        return _past_close(s)
    kept, announced = _stored_close(s), announced_close(s.world.resolution, s.now)
    if kept is not None and went_early(s):
        return min(kept, announced or kept)
    if isinstance(s.world.resolution, Unreadable):
        # As after a restart: the schedule may have closed meanwhile, and only status knows when it was to.
        return kept
    if _no_news(s):
        # An edit of the schedule changes no status; an announcement that has passed counts no longer.
        return kept if kept is not None and (s.now < kept or s.due_wait > 0 or _begun(s)) else None
    return announced


def hand_back_from(s: Snapshot) -> datetime | None:
    """Return the instant from which the close that the schedule announces makes the machine unwanted."""
    handback = s.spec.handback
    if handback is None or (close := announced_close(s.world.resolution, s.now)) is None:
        return None
    return handback.unwanted_from(close, s.spec.drain_timeout, s.shortest_grace)


def goes_early(s: Snapshot) -> bool:
    """Whether the machine is unwanted for the sake of its deadline, although its schedule is still active."""
    if s.spec.handback is None:
        return False
    if went_early(s) or (_begun(s) and _unconfirmed(s)):
        return True
    begins = hand_back_from(s)
    return begins is not None and begins <= s.now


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
    handback = s.spec.handback
    if handback is None or not s.spec.enabled or s.head.deleting or (close := close_of(s, verdict)) is None:
        return None
    started = read_instant(machine.head.deletion_timestamp) or s.now
    return handback.cut_off(close, started, s.spec.drain_timeout)


def early_message(s: Snapshot, verdict: EffectiveVerdict) -> str:
    """Say why a machine is down, or going, while its schedule is active."""
    close = close_of(s, verdict)
    if close is None or close <= s.now:
        return f"{s.spec.schedule} announced its close, and has not reported since"
    return f"{s.spec.schedule} closes at {rfc3339(close)}, and spec.handback leaves no more time for the machine"


def _past_close(s: Snapshot) -> datetime:
    """Return the earliest of what tells when the schedule closed: after an outage that is long before now."""
    kept, held, resolution = _stored_close(s), s.stored.schedule, s.world.resolution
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
    """Whether the schedule has not called a hand-back off. One without a verdict keeps a machine, but brings none."""
    return _no_news(s) or (isinstance(s.world.resolution, Unresolved) and not _running(s))


def _no_news(s: Snapshot) -> bool:
    """Whether the schedule neither confirms nor withdraws an announcement: it is unreadable, or its status is stale."""
    resolution = s.world.resolution
    if not isinstance(resolution, Resolved):
        return isinstance(resolution, Unreadable)
    if resolution.display.behind:
        return True
    until, since = resolution.until, read_instant(resolution.display.last_transition_time)
    return until is not None and until <= s.now and (since is None or since < until)
