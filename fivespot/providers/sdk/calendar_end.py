"""Report the end of a schedule's calendar in its status. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fivespot.api.names import ConditionType
from fivespot.runtime import Condition
from fivespot.runtime.objects import rfc3339
from fivespot.verdicts.overrides import OverrideRecord
from fivespot.verdicts.verdict import Verdict


def with_calendar_end(verdict: Verdict, records: Iterable[OverrideRecord]) -> Verdict:
    """Return a schedule's own verdict with the status field and the condition that its ``calendar_end`` calls for."""
    end = verdict.calendar_end
    if end is None:
        return verdict
    # The last verdict stays in the status after the calendar ends, and it may come from an override.
    if any(each.active is not end.active and (each.end is None or each.end >= end.time) for each in records):
        end = replace(end, active=None)
    field = {"time": rfc3339(end.time)} | ({} if end.active is None else {"active": end.active})
    warning = Condition(ConditionType.CALENDAR_ENDING, "True", ConditionType.CALENDAR_ENDING, end.message)
    status = {**(verdict.status or {}), "calendarEnd": field}
    return replace(verdict, status=status, conditions=(*verdict.conditions, warning), calendar_end=end)
