"""Decides which notifications are due now, and notes that one was delivered. Pure.

There is no queue. A message is the difference between what is true and what its recipient was last sent, so a retry
never delivers outdated information, and changes that cancel each other out send nothing.

An alert state's ``told`` has what each recipient was last sent. An ending is the notification that a problem is over.
Messages are batched, and limited for each recipient by a token bucket that is full again at ``rested_at``.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from msgspec.structs import replace

from .notification_log import (
    ENDINGS,
    LONG_ABSENCE,
    LOST_FOR_DAYS,
    POOL_LATE,
    AlertState,
    NotificationKind,
    NotificationLog,
)


class _Debounce(NamedTuple):
    """A notification waits for similar ones until none has come for ``quiet``, and no longer than ``longest``."""

    quiet: timedelta
    longest: timedelta

    def is_over(self, arrivals: Sequence[datetime], now: datetime) -> bool:
        return bool(arrivals) and (now - max(arrivals) >= self.quiet or now - min(arrivals) >= self.longest)


_PROBLEM_DEBOUNCE: Final = _Debounce(quiet=timedelta(seconds=20), longest=timedelta(seconds=75))
"""However slowly statuses are written, the clock shows all servers of one deadline as late a minute after it."""
_ENDING_DEBOUNCE: Final = _Debounce(quiet=timedelta(minutes=1), longest=timedelta(minutes=10))
_SETTLING: Final = timedelta(minutes=1)
"""An ending or the loss of a booking has to last this long. An object that is replaced is missing for a moment."""
_RESTORE_WAIT: Final = timedelta(minutes=15)
"""A restore may bring a booking back. The wait ends at the latest ``_OWNERS_WARNING`` before the booking begins."""
_TEARDOWN_WAIT: Final = timedelta(minutes=10)
"""A teardown that is found long overdue may only just have begun, because the manager was away."""
_OWNERS_WARNING: Final = timedelta(hours=1)

_BURST: Final = 6
_OPERATORS_INTERVAL: Final = timedelta(minutes=15)
_OWNERS_INTERVAL: Final = timedelta(hours=2)
"""A recipient can get ``_BURST`` messages in a row, and earns one more in each interval."""
_RESERVED_FOR_PROBLEMS: Final = 2
"""Messages of a burst that endings and pools may not use. A server that flaps then stays "late", and others can
be reported."""
_SMALLEST_GROUP: Final = 3
_FURTHER_WINDOWS: Final = 3
"""So many servers that fail to join together have a fault in common, and share one ending. One of them that misses so
many further windows after it has a fault of its own."""


class PendingNotification(NamedTuple):
    """The content of one message that is due.

    :param sharing: further alert states that share an ending in ``states``, and get no message of their own.
    :param only_to: one address of an operators' destination, whose other addresses have got the message.
    """

    recipient: str
    states: tuple[AlertState, ...]
    sharing: tuple[AlertState, ...] = ()
    only_to: str = ""

    @property
    def addressee(self) -> str:
        return self.only_to or self.recipient

    @property
    def to_owner(self) -> bool:
        return _is_owner(self.recipient)


def pending_for_operators(log: NotificationLog, destination: str, now: datetime) -> Iterator[PendingNotification]:
    """Yield the message that is due at one of the operators' destinations, if there is one."""
    unsent = [state for state in log.states if state.booking is None and _needs_sending(state, destination, now)]
    # A manager that stays away misses one deadline after another.
    known_away = {
        state.namespace
        for state in log.states
        if state.kind is state.told.get(destination) is NotificationKind.MANAGER_AWAY
    }
    unsent = [
        state
        for state in unsent
        if state.kind is not NotificationKind.MANAGER_AWAY or state.namespace not in known_away
    ]
    long_lost = {
        state.namespace for state in unsent if state.due and _is_node_lost(state) and now - state.due >= LONG_ABSENCE
    }
    unsent = [state for state in unsent if not _is_node_lost(state) or state.namespace in long_lost]
    # Pools get a message of their own, once nothing is left to say of servers.
    unsent = [state for state in unsent if state.cause != POOL_LATE] or unsent
    if _is_due(log, destination, unsent, now):
        yield PendingNotification(destination, tuple(unsent), _sharing_ending(log, unsent, destination))


def pending_for_owners(log: NotificationLog, now: datetime) -> Iterator[PendingNotification]:
    """Yield the mails that are due, one for each owner."""
    unsent: dict[str, list[AlertState]] = defaultdict(list)
    for state in log.states:
        if state.kind is NotificationKind.AT_RISK and (state.due is None or state.due - now > _OWNERS_WARNING):
            continue
        for mailbox in state.mailboxes:
            if _needs_sending(state, mailbox, now):
                unsent[mailbox].append(state)
    for mailbox, states in unsent.items():
        if _is_due(log, mailbox, states, now):
            yield PendingNotification(mailbox, tuple(states))


def after_delivery(log: NotificationLog, delivered: PendingNotification, now: datetime) -> NotificationLog:
    """Return the notification log with a delivered message recorded in it."""
    recipient = delivered.recipient
    states = {state.id: state for state in log.states}
    not_joining = Counter(state.namespace for state in delivered.states if state.kind is NotificationKind.NOT_JOINING)
    for sent in delivered.states:
        # A problem that ended while its message was under way has been closed, and now needs its ending after all.
        state = states.get(sent.id) or replace(sent, kind=None, told={})
        told = {name: kind for name, kind in state.told.items() if name != recipient}
        if sent.kind is not None and (sent.kind not in ENDINGS or sent.ends_unconfirmed):
            told[recipient] = sent.kind
        if sent.kind is NotificationKind.NOT_JOINING:
            in_group = not_joining[sent.namespace] >= _SMALLEST_GROUP
            state = replace(state, told_with=f"{sent.namespace} {now.timestamp():.0f}" if in_group else "")
        states[sent.id] = replace(state, told=told)
    for state in filter(None, (states.get(each.id) for each in delivered.sharing)):
        told = {name: kind for name, kind in state.told.items() if name != recipient}
        states[state.id] = replace(state, told=told, muted_until=state.missed_windows + _FURTHER_WINDOWS)
    rested_at = max(log.rested_at.get(recipient, now), now) + _interval(recipient)
    return NotificationLog(tuple(states.values()), log.rested_at | {recipient: rested_at})


def _sharing_ending(log: NotificationLog, unsent: Sequence[AlertState], recipient: str) -> tuple[AlertState, ...]:
    """Return the alerts that were sent with the alert of a server that has now joined, and have no ending due."""
    groups = {state.told_with for state in unsent if state.kind is NotificationKind.JOINED and state.told_with}
    in_message = {state.id for state in unsent}
    others = (state for state in log.states if state.told_with in groups and state.id not in in_message)
    # A server that misses no windows, because its schedule is always active, could not be reported again.
    return tuple(state for state in others if recipient in state.told and state.missed_windows)


def _is_node_lost(state: AlertState) -> bool:
    return state.kind is NotificationKind.NOT_JOINING and state.cause == LOST_FOR_DAYS


def _needs_sending(state: AlertState, recipient: str, now: datetime) -> bool:
    """Whether the recipient has yet to be sent this state, and it is neither muted nor too recent."""
    if state.kind is None or state.kind is state.told.get(recipient):
        return False
    if state.kind is NotificationKind.NOT_JOINING and state.missed_windows < state.muted_until:
        return False
    settled = now >= _sendable_from(state)
    if state.kind in ENDINGS:
        return settled and (recipient in state.told or state.ends_unconfirmed)
    return settled or state.kind not in (NotificationKind.BOOKING_LOST, NotificationKind.TEARDOWN_STUCK)


def _is_due(log: NotificationLog, recipient: str, unsent: Sequence[AlertState], now: datetime) -> bool:
    """Whether the batching delay is over, and the recipient's rate limit allows a message."""
    messages_left = _BURST - (log.rested_at.get(recipient, now) - now) / _interval(recipient)
    problems = [_sendable_from(state) for state in unsent if state.kind not in ENDINGS]
    if problems:
        reserved = _RESERVED_FOR_PROBLEMS if unsent[0].cause == POOL_LATE else 0
        return messages_left >= 1 + reserved and _PROBLEM_DEBOUNCE.is_over(problems, now)
    return messages_left >= 1 + _RESERVED_FOR_PROBLEMS and _ENDING_DEBOUNCE.is_over(
        [_sendable_from(state) for state in unsent], now
    )


def _sendable_from(state: AlertState) -> datetime:
    """Return the instant from which the notification may be sent."""
    if state.kind is NotificationKind.TEARDOWN_STUCK and state.due is not None and state.since - state.due > _SETTLING:
        return state.since + _TEARDOWN_WAIT
    if state.booking is not None and state.booking.start is not None:
        time_to_spare = state.booking.start - state.since - _OWNERS_WARNING
        return state.since + max(_SETTLING, min(_RESTORE_WAIT, time_to_spare))
    return (
        state.since + _SETTLING if state.kind in ENDINGS or state.kind is NotificationKind.BOOKING_LOST else state.since
    )


def _is_owner(recipient: str) -> bool:
    return "@" in recipient


def _interval(recipient: str) -> timedelta:
    return _OWNERS_INTERVAL if _is_owner(recipient) else _OPERATORS_INTERVAL
