"""Condition ``Late`` (contract B12): its reasons, and how it is read."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta
from typing import Any, Final

from fivespot.runtime.objects import find_condition

LATE: Final = "Late"

NOT_READY_IN_TIME: Final = "NotReadyInTime"
NODE_LOST: Final = "NodeLost"
HANDBACK_OVERDUE: Final = "HandbackOverdue"
HELD_PAST_CLOSE: Final = "HeldPastClose"
TEARDOWN_OVERDUE: Final = "TeardownOverdue"
HANDBACK_AT_RISK: Final = "HandbackAtRisk"
"""The one reason with status False: not late yet, but the deadline will not be kept as things stand."""

READY_TIMEOUT: Final = timedelta(minutes=30)
"""The default of ``spec.readyTimeout``, unless the administrator has set another."""


def late_reason(status: Mapping[str, Any]) -> str:
    """Return the reason for which an object is late by its status; "" if it is not."""
    found = find_condition(status.get("conditions"), LATE)
    reason = found.get("reason") if found is not None and found.get("status") == "True" else ""
    return reason if isinstance(reason, str) else ""
