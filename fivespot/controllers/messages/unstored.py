"""The messages that a replica has sent and could not store, and how they are merged with the stored log. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime
from typing import NamedTuple

from msgspec.structs import replace

from .notification_log import NotificationLog
from .pending import PendingNotification, after_delivery


class Delivery(NamedTuple):
    """A message, and when its recipient got it."""

    message: PendingNotification
    at: datetime


def merged(stored: NotificationLog, unstored: Iterable[Delivery]) -> NotificationLog:
    """Return the stored log with these deliveries in it, so that they count towards limits and get their endings."""
    for message, at in unstored:
        stored = after_delivery(stored, message, at)
    return stored


def unknown_to_leader(own: NotificationLog, stored: NotificationLog, unstored: Iterable[Delivery]) -> NotificationLog:
    """Return the part of a replica's log whose endings no other will send, because only this one told the problem."""
    sent = {(state.id, message.recipient) for message, _ in unstored for state in message.states}
    sent -= {(state.id, recipient) for state in stored.states for recipient in state.told}
    owed = (state for state in own.states if any((state.id, recipient) in sent for recipient in state.told))
    return replace(own, states=tuple(owed))
