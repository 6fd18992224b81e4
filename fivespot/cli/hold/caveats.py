"""Says why a reclaim may not give its author the server, from the status that follows it. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any, Final

from fivespot.api import ConditionType, Reason
from fivespot.contract import clean
from fivespot.contract.handback import Handback
from fivespot.contract.late import HANDBACK_AT_RISK
from fivespot.contract.reclaim import Reclaim
from fivespot.controllers.scheduledmachine import SpecView
from fivespot.lending.pause import TEXT_BYTES
from fivespot.lending.status import read_instant
from fivespot.runtime import find_condition
from fivespot.runtime.objects import rfc3339

_USUAL: Final = Handback(timedelta())


def booking_caveat(status: Mapping[str, Any]) -> str:
    """Return why the server may not be back at the start of its first booking; "" if nothing speaks against it."""
    late = find_condition(status.get("conditions"), ConditionType.LATE) or {}
    binds = "bookedFrom" in status and status["bookedFrom"] == status.get("handbackDeadline")
    return clean(str(late["message"]), 2 * TEXT_BYTES) if binds and late.get("reason") == HANDBACK_AT_RISK else ""


def caveat(reclaim: Reclaim, spec: SpecView, status: Mapping[str, Any], now: datetime) -> str:
    """Return what keeps the machine, or may use the reclaim up; "" if nothing does."""
    scheduled, paused, ready = (
        find_condition(status.get("conditions"), each) or {}
        for each in (ConditionType.SCHEDULED, ConditionType.PAUSED, ConditionType.READY)
    )
    if scheduled.get("reason") not in (Reason.RECLAIMED, Reason.SERVER_TAKEN_BACK) or not status.get("machineRef"):
        return ""
    stopped = paused.get("reason") == Reason.STOPPED
    # Cluster API finishes a deletion that has begun, whatever the manager is told.
    if paused.get("status") == "True" and not (stopped and ready.get("reason") == Reason.NODE_DRAINING):
        what = "the administrator's stop" if stopped else "the pause of its Cluster or Machine"
        return f"the machine stays until {what} ends ({clean(str(paused.get('message', '')), 2 * TEXT_BYTES)})"
    drain = read_instant(status.get("nextCleanup")) or now
    gone = drain + spec.drain_timeout + (spec.handback or _USUAL).reserve
    if reclaim.until is None or reclaim.until >= gone:
        return ""
    if reclaim.until <= drain:
        return f"it ends before the drain begins at {rfc3339(drain)}; reclaim it for longer, or add --now"
    return (
        f"the drain (nodeDrainTimeout) and the teardown may last until {rfc3339(gone)}, so it can end before the "
        "server is back; reclaim it for longer"
    )
