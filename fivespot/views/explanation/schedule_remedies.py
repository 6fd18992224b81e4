"""The remedy for a schedule that fails below the one that is followed. Pure."""

from __future__ import annotations

from fivespot.api import names
from fivespot.providers.shipped import SHIPPED
from fivespot.views.blockers import FaultBelow
from fivespot.views.explanation.verdict import Remedy


def remedy_below(fault: FaultBelow) -> Remedy:
    """Return what to do about the lowest schedule at fault."""
    namespace, kind, name = schedule = fault.schedule
    if not fault.stopped:
        return Remedy("ExplainSchedule", f"see why {schedule.label} gives no verdict", f"fivespot why {schedule}")
    if kind in SHIPPED:
        return Remedy("CheckManager", f"see whether a controller runs for {kind}", "fivespot doctor")
    advice = f"{kind} has a controller of its own; check that it runs, and see what it last reported"
    describe = f"kubectl -n {namespace} describe {kind.lower()}.{names.PROVIDER_GROUP} {name}"
    return Remedy("DescribeSchedule", advice, describe)
