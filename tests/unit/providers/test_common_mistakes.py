"""A common mistake in a calendar gets a message that says what to write, so the manual need not list it."""

from __future__ import annotations

import re
from typing import Any

import pytest

from fivespot.api import InvalidObject
from fivespot.providers.sdk import SpecError
from support.verdicts import prepared

TIME_BASED = "TimeBasedSpotSchedule"
MARKET = "CapitalMarketsSchedule"
FREEZE = "ChangeFreezeSchedule"


@pytest.mark.parametrize(
    ("kind", "spec", "advice"),
    [
        (
            TIME_BASED,
            {"timezone": "CEST"},
            "CEST is Central European Summer Time; write an IANA name such as Europe/Berlin",
        ),
        (TIME_BASED, {"daysOfWeek": ["1-5"]}, "must be days: mon, tue, wed, thu, fri, sat or sun in lower case"),
        (
            TIME_BASED,
            {"windows": [{"days": ["mon"], "start": "8:00", "end": "18:00"}]},
            'must be a time of day "HH:MM", 00:00 to 23:59',
        ),
        (
            MARKET,
            {"sessions": [{"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9:30-16:00"]}]},
            "for minutes use start and end",
        ),
        (MARKET, {"exchange": "xnys"}, "must be an ISO 10383 code in upper case, such as XNYS"),
        (
            FREEZE,
            {"freezes": [{"from": "2027-12-20 18:00", "until": "2027-12-24"}]},
            "must be a date such as 2027-12-20, or an instant",
        ),
    ],
)
def test_the_schema_refuses_a_mistake_with_advice(kind: str, spec: dict[str, Any], advice: str) -> None:
    with pytest.raises(InvalidObject, match=re.escape(advice)):
        prepared(kind, spec)


@pytest.mark.parametrize(
    ("kind", "spec", "advice"),
    [
        (TIME_BASED, {"holidays": {"country": "Germany"}}, 'did you mean "DE"?'),
        (MARKET, {"timezone": "America/NewYork"}, 'did you mean "America/New_York"?'),
        (MARKET, {"exchange": "NYSE"}, 'did you mean "XNYS" (New York Stock Exchange)?'),
        (MARKET, {"exchange": "XNYS", "timezone": "Europe/London"}, "is not the zone of XNYS: remove it"),
        (MARKET, {"exchange": "XNYS", "extendUntil": "2099-12-31"}, "must be within two years of"),
        (
            FREEZE,
            {"freezes": [{"from": "2027-12-20", "until": "2027-01-03"}]},
            'spec.freezes[0].until: "2027-01-03" must be after from',
        ),
    ],
)
def test_the_provider_reports_what_the_schema_cannot_see(kind: str, spec: dict[str, Any], advice: str) -> None:
    with pytest.raises(SpecError, match=re.escape(advice)):
        prepared(kind, spec)
