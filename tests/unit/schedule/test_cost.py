"""The largest calendars that the definitions admit cost a bounded amount of work, which is counted and not timed."""

from __future__ import annotations

import random
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, date, datetime, timedelta
from typing import Any, Final

import pytest

from fivespot.schedule import Timeline, read_schedule
from fivespot.schedule.market import MarketTimeline, read_calendar
from fivespot.schedule.recurrence import Recurrence
from fivespot.schedule.work import SliceOver, work_slice

Json = dict[str, Any]

LIMIT: Final = 640_000
"""Intervals examined for one verdict: about half a second, which the manager spends in slices."""
EVERY_DAY: Final = ["mon-sun"]
EVEN_HOURS: Final = {"daysOfWeek": EVERY_DAY, "hoursOfDay": [",".join(str(hour) for hour in range(0, 24, 2))]}
ODD_HOURS: Final = [{"days": EVERY_DAY, "start": f"{h:02}:00", "end": f"{h + 1:02}:00"} for h in range(1, 24, 2)]
MINUTES: Final = [
    {"days": EVERY_DAY, "start": f"{h:02}:{m}0", "end": f"{h:02}:{m}5"} for h in range(13) for m in range(4)
]
WHOLE_DAY: Final = [{"start": f"{hour:02}:00", "end": f"{hour + 9:02}:00"} for hour in range(16)]
START: Final = datetime(2026, 12, 1, tzinfo=UTC)


def dates(every: float, first: date = date(2027, 3, 26), count: int = 366) -> list[str]:
    return [(first + timedelta(days=int(every * number))).isoformat() for number in range(count)]


def exceptions(every: float, windows: Sequence[Json] = WHOLE_DAY) -> list[Json]:
    return [{"date": day, "windows": list(windows)} for day in dates(every, count=1000)]


ALWAYS: Final[Json] = {**EVEN_HOURS, "windows": ODD_HOURS + MINUTES}
HALF_YEAR: Final = 182.62
"""So that each exception is next to a change of the clock."""
NIGHTS: Final = {"daysOfWeek": EVERY_DAY, "open": "08:00", "close": "07:59"}
DAYS: Final = {"daysOfWeek": EVERY_DAY, "open": "07:00", "close": "15:00"}


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(
    "spec",
    [
        pytest.param({"timezone": "Europe/Berlin", **ALWAYS, "exceptions": exceptions(1)}, id="every-day"),
        pytest.param({"timezone": "Europe/Berlin", **ALWAYS, "exceptions": exceptions(9)}, id="for-decades"),
        pytest.param({"timezone": "Europe/Berlin", **ALWAYS, "exceptions": exceptions(HALF_YEAR)}, id="near-changes"),
        pytest.param(
            {"timezone": "Europe/Berlin", **ALWAYS, "leadTime": "168h", "exceptions": exceptions(HALF_YEAR)},
            id="near-changes-with-lead-time",
        ),
        pytest.param(
            {
                "timezone": "Europe/Berlin",
                "windows": [{"days": ["mon"], "start": "10:00", "end": "10:01"}, *MINUTES],
                "leadTime": "168h",
                "lagTime": "168h",
                "exceptions": exceptions(20),
            },
            id="gaps-that-lead-and-lag-time-close",
        ),
        pytest.param({"timezone": "Africa/Casablanca", **ALWAYS, "exceptions": exceptions(60)}, id="ramadan"),
        pytest.param({"timezone": "Europe/Berlin", "exceptions": exceptions(HALF_YEAR, [])}, id="never"),
        pytest.param(
            {
                "timezone": "Europe/Berlin",
                "windows": [{"days": ["mon"], "start": "10:00", "end": "10:01"}, *MINUTES],
                "leadTime": "168h",
                "exceptions": exceptions(9),
            },
            id="gaps-that-lead-time-closes",
        ),
    ],
)
def test_the_largest_schedules_cost_a_bounded_amount_of_work(spec: Json) -> None:
    timeline = Timeline(read_schedule(spec))
    assert timeline.evaluate(START).until is None
    assert timeline._search.work < LIMIT


def test_the_largest_market_costs_a_bounded_amount_of_work() -> None:
    days, pauses = dates(9), [{"start": f"{8 + hour:02}:10", "end": f"{8 + hour:02}:30"} for hour in range(16)]
    timeline = MarketTimeline(
        read_calendar(
            {
                "timezone": "Europe/Berlin",
                "breaks": "GiveBack",
                "sessions": [{**NIGHTS, "breaks": pauses}, *[DAYS] * 31],
                "holidays": days,
                "specialSessions": [
                    *({"date": day, "open": "00:00", "close": "24:00", "breaks": pauses} for day in days[::2]),
                    *({"date": day, "open": "00:01", "close": "24:00"} for day in days[::2]),
                ],
                "earlyCloses": [{"date": day, "close": "23:00"} for day in days],
                "lateOpens": [{"date": day, "open": "01:00"} for day in days],
            }
        )
    )
    timeline.evaluate(START)
    assert timeline._search.work < LIMIT


@pytest.mark.long
def test_asking_about_many_instants_costs_no_more_than_asking_about_one() -> None:
    spec = {"timezone": "Europe/Berlin", **ALWAYS, "exceptions": exceptions(9)}
    once, often = Timeline(read_schedule(spec)), Timeline(read_schedule(spec))
    once.evaluate(START)
    instants = [START + timedelta(days=number * 37) for number in range(64)]
    random.Random(7).shuffle(instants)
    for instant in instants:
        assert often.evaluate(instant).until is None
    assert often._search.work < 3 * once._search.work


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(("lead", "lag"), [("0s", "0s"), ("100h", "0s"), ("3h", "90m")])
def test_periods_that_were_found_before_change_no_answer(lead: str, lag: str) -> None:
    spec = {
        "timezone": "Europe/Berlin",
        "leadTime": lead,
        "lagTime": lag,
        "windows": [
            {"days": ["mon-fri"], "start": "22:00", "end": "06:00"},
            {"from": "sat 00:00", "until": "sun 12:00"},
        ],
        "exceptions": exceptions(11, [{"start": "01:00", "end": "04:00"}])[:150],
    }
    schedule = read_schedule(spec)
    kept, rng = Timeline(schedule), random.Random(3)
    for _ in range(400):
        at = START + timedelta(seconds=rng.randrange(0, 4 * 365 * 86_400))
        assert kept.evaluate(at) == Timeline(schedule).evaluate(at)


def recurring(rule: str, start: str = "00:00", end: str = "24:00") -> Json:
    return {"recurrence": {"rule": rule, "startDate": "2026-01-01"}, "start": start, "end": end}


MONDAYS: Final = {"days": ["mon"], "start": "10:00", "end": "12:00"}
UNCHANGING: Final = {
    "gapless": [recurring("FREQ=MONTHLY;BYDAY=MO,TU,WE,TH,FR,SA,SU")] * 8,
    "rare-beside-frequent": [
        MONDAYS,
        recurring("FREQ=DAILY;INTERVAL=4"),
        recurring("FREQ=MONTHLY;BYMONTH=2;BYDAY=5MO"),
    ],
    "always-skipped": [recurring("FREQ=MONTHLY;BYMONTH=3;BYDAY=-1SU;UNTIL=89991231", "02:10", "02:20")],
}


@pytest.mark.parametrize("name", UNCHANGING)
def test_recurrences_that_change_nothing_are_read_for_few_periods(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    periods, read = [], Recurrence._dates

    def counted(rule: Recurrence, period: int) -> list[int]:
        periods.append(period)
        assert len(periods) < 20_000
        return read(rule, period)

    monkeypatch.setattr(Recurrence, "_dates", counted)
    spec = {"timezone": "Europe/Berlin", "leadTime": "168h", "windows": UNCHANGING[name]}
    assert Timeline(read_schedule(spec)).evaluate(START).until is None


@pytest.mark.parametrize(
    ("spec", "until"),
    [
        ({"windows": [{"from": "mon 00:00", "until": "sun 24:00"}]}, "8999-12-29T23:00Z"),
        ({"windows": [MONDAYS], "leadTime": "168h"}, "8999-12-23T11:00Z"),
    ],
)
def test_the_clock_changes_before_a_distant_exception_are_passed_over(spec: Json, until: str) -> None:
    timeline = Timeline(read_schedule({"timezone": "Europe/Berlin", "exceptions": [{"date": "8999-12-30"}], **spec}))
    assert timeline.evaluate(START).until == datetime.fromisoformat(until)
    assert timeline._search.work < 2_000


def test_passing_over_ordinary_dates_misses_no_holiday_next_to_a_bridged_weekend() -> None:
    windows = [{"days": ["mon-fri"], "start": "09:00", "end": "17:00"}]
    spec = {"windows": windows, "lagTime": "64h", "exceptions": [{"date": "2027-01-18"}]}
    assert Timeline(read_schedule(spec)).evaluate(START).until == datetime(2027, 1, 18, 9, tzinfo=UTC)


@pytest.mark.parametrize("zone", ["UTC", "Europe/Berlin"])
@pytest.mark.parametrize(("hours", "lead"), [(("00:00", "24:00"), "0s"), (("22:00", "06:00"), "16h")])
def test_a_search_in_slices_finds_the_same_change(
    zone: str, hours: tuple[str, str], lead: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    windows = [recurring("FREQ=DAILY;UNTIL=20280520", *hours)]
    schedule = read_schedule({"timezone": zone, "windows": windows, "leadTime": lead})
    whole = Timeline(schedule).evaluate(START)
    for module in ("work", "search"):
        monkeypatch.setattr(f"fivespot.schedule.{module}.SLICE", 25)
    timeline, found, slices = Timeline(schedule, resumable=True), None, 0
    while found is None and (slices := slices + 1) < 1_000:
        with suppress(SliceOver), work_slice():
            found = timeline.evaluate(START + timedelta(seconds=slices))
    assert found == whole
    assert slices > 10
