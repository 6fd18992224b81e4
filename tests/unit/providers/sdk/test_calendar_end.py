"""The verdict that is announced for the time after the end of a calendar."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from fivespot.contract import CalendarEnd
from fivespot.providers.sdk import Verdict
from fivespot.providers.sdk.calendar_end import with_calendar_end
from fivespot.runtime import Condition

END = datetime(2028, 1, 1, tzinfo=UTC)


@pytest.mark.parametrize(
    ("active", "end", "held"),
    [
        (False, None, {"active": False}),
        (True, END - timedelta(seconds=1), {"active": False}),
        (True, END, {}),
        (True, None, {}),
    ],
)
def test_the_held_verdict_is_unknown_if_a_contrary_override_reaches_the_end(active, end, held):
    own = Condition("Own", "True", "Own", "")
    verdict = Verdict(True, status={"own": 1}, conditions=(own,), calendar_end=CalendarEnd(END, False))
    found = with_calendar_end(
        verdict, [SimpleNamespace(active=False, end=END), SimpleNamespace(active=active, end=end)]
    )
    assert found.status == {"own": 1, "calendarEnd": {"time": "2028-01-01T00:00:00Z", **held}}
    assert found.calendar_end.active is held.get("active")
    assert [each.type for each in found.conditions] == ["Own", "CalendarEnding"]
