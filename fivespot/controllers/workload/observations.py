"""Tracks two inputs of the emergency reclaim: whether the node's agent is alive, and whether the schedule is inactive.

The agent scans the server for its owner's programs, and writes a heartbeat into an annotation of the Node.

What is stored may be from before an outage, and a host's clock may be wrong. So both are timed on the manager's own
monotonic clock.
"""

from __future__ import annotations

import math
from datetime import datetime
from typing import Final, NamedTuple

from fivespot.api.parts import read_instant
from fivespot.contract import agent
from fivespot.runtime import Head

HEARTBEAT_TIMEOUT: Final = 2.5 * agent.HEARTBEAT
"""Seconds without a heartbeat after which an agent counts as stopped. It tolerates one missed heartbeat."""
_STARTUP_GRACE: Final = 60.0
"""Seconds that a manager which has just started gets to refresh a stale ``status.active``."""


class Heartbeat(NamedTuple):
    """The last heartbeat on a Node, and the time until which the agent counts as alive."""

    value: str
    valid_until: float


def update_heartbeat(
    last: Heartbeat | None, node: Head, *, was_armed: bool, now: datetime, monotonic: float
) -> Heartbeat:
    """Return the last heartbeat, updated from the Node's annotation.

    A changed value counts from now. The first value that a manager sees counts from the time that it states.

    :param was_armed: condition ReclaimArmed is True. The first value then counts from now too.
    """
    value = node.annotations.get(agent.SCANNED_AT, "")
    if last is not None and last.value == value:
        return last
    if last is not None or was_armed:
        return Heartbeat(value, monotonic + HEARTBEAT_TIMEOUT if value else -math.inf)
    sent = read_instant(value)
    return Heartbeat(value, monotonic + HEARTBEAT_TIMEOUT - abs((now - sent).total_seconds()) if sent else -math.inf)


class Verdict(NamedTuple):
    """The schedule's ``status.active``, None while it is unresolved, and the time from which "inactive" is trusted."""

    active: bool | None = None
    trust_inactive_after: float = math.inf

    def seen(self, active: bool | None, monotonic: float) -> Verdict:
        """Return the verdict, updated from status. "Inactive" is trusted at once only if it followed "active"."""
        if active == self.active:
            return self
        return Verdict(active, monotonic + (0.0 if self.active else _STARTUP_GRACE) if active is False else math.inf)
