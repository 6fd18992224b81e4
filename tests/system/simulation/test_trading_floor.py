"""The trading floor of the manual has no Machine during trading, by hours that are stated here and not computed."""

from datetime import date, timedelta
from random import Random

import pytest

from fivespot.schedule.market.catalog import Catalog
from support.rare_timers import slow_down_timers
from support.schedule_kinds import MANUAL, body, composite, ref
from support.trading import by_name, closure, example, gated_example, late_session

from .trading_floor import local, trading_floor

pytestmark = pytest.mark.virtual_time

HOLIDAYS = {"2027-02-15", "2027-03-26", "2027-11-25", "2027-12-24"}
HALF_DAYS = {"2027-11-26"}
FROZEN = {"12-30", "12-31", "01-01", "01-02"}
MINUTE, DAY = timedelta(minutes=1), timedelta(days=1)


def times_on_the_floor(first, last):
    """Yield the sessions from 09:30 to 16:00 with their margins, and the days of the freeze."""
    for day in map(date.fromordinal, range(first.toordinal(), last.toordinal() + 1)):
        if f"{day:%m-%d}" in FROZEN:
            yield local(f"{day}"), local(f"{day + DAY}")
        elif day.weekday() < 5 and str(day) not in HOLIDAYS:
            yield local(f"{day} 08:30"), local(f"{day} {'13:30' if str(day) in HALF_DAYS else '16:30'}")


def assert_lent_in(windows, floor):
    """Each window has one Machine, which fills it apart from the hand-back. No Machine exists outside them."""
    assert windows
    assert len(floor.lendings) == len(windows), floor.lendings
    for (created, gone), (opens, closes) in zip(floor.lendings, windows, strict=True):
        assert opens <= created < opens + 2 * MINUTE
        assert closes - 8 * MINUTE < gone <= closes


async def play(first, last, monkeypatch):
    """Run the example from noon of one trading day to noon of another."""
    if last - first > 7 * DAY:
        slow_down_timers(monkeypatch)
    async with trading_floor(f"{first} 12:00", example()) as floor:
        await floor.until(f"{last} 12:00")
    starts, ends = zip(*times_on_the_floor(first, last), strict=True)
    assert_lent_in([(end, start) for end, start in zip(ends[:-1], starts[1:], strict=True) if end < start], floor)
    assert floor.messages == []
    return floor


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    ("first", "last"),
    [
        pytest.param(date(2027, 11, 24), date(2027, 11, 29), id="Thanksgiving"),
        pytest.param(date(2027, 12, 23), date(2028, 1, 4), id="the end of a year"),
        # New York changes its clocks on the 14th, and Europe on the 28th.
        pytest.param(date(2027, 3, 1), date(2027, 4, 1), id="the month of March"),
    ],
)
async def test_the_rack_is_lent_only_outside_trading_without_a_message_or_a_warning(first, last, monkeypatch):
    assert (await play(first, last, monkeypatch)).warnings == set()


@pytest.mark.long
async def test_the_rack_is_back_for_every_session_after_the_end_of_the_data(monkeypatch):
    first, last = date(2028, 12, 28), date(2029, 1, 9)
    assert first < Catalog().get("XNYS").last < last
    assert (await play(first, last, monkeypatch)).warnings == {"CalendarProvisional", "InheritedWarnings"}


async def test_a_rack_that_is_lent_when_the_data_ends_is_back_for_the_next_session():
    objects = example()
    del objects["after-hours"]["spec"]["all"]
    assert Catalog().get("XNYS").last == date(2028, 12, 31)
    async with trading_floor("2028-12-31 22:00", objects) as floor:
        await floor.until("2029-01-01 03:00")
        assert floor.lent
        await floor.until("2029-01-01 08:30")
        assert not floor.lent


@pytest.mark.long
async def test_a_closure_that_is_announced_at_night_extends_the_lending():
    async with trading_floor("2027-02-09 12:00", example()) as floor:
        await floor.until("2027-02-09 22:00")
        floor["nyse"].edit(**closure())
        await floor.until("2027-02-12 12:00")
    windows = [("09 16:30", "11 08:30"), ("11 16:30", "12 08:30")]
    assert_lent_in([[local(f"2027-02-{time}") for time in window] for window in windows], floor)
    assert (floor.messages, floor.warnings) == ([], set())


@pytest.mark.long
async def test_a_late_session_keeps_the_rack_on_the_floor_from_the_morning_on(monkeypatch):
    slow_down_timers(monkeypatch)
    async with trading_floor("2027-02-11 12:00", example()) as floor:
        floor["nyse"].edit(**late_session())
        await floor.until("2027-02-16 12:00")
    windows = [("11 16:30", "12 08:30"), ("12 20:30", "16 08:30")]
    assert_lent_in([[local(f"2027-02-{time}") for time in window] for window in windows], floor)
    assert (floor.messages, floor.warnings) == ([], set())


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("C2.2", "C6.3")
@pytest.mark.parametrize("seed", range(16))
async def test_no_drawn_manifest_lends_during_a_session_or_a_freeze(seed, monkeypatch):
    """Each optional field is drawn or left out. Every other story takes place after the exchange's data."""
    slow_down_timers(monkeypatch)
    draw, racks = Random(seed), example()["racks"]

    def some(**fields):
        return {name: value for name, value in fields.items() if draw.random() < 0.5}

    monday = date(2035, 6, 4) if seed % 2 else date(2027, 6, 7)
    assert (monday > Catalog().get("XNYS").last) is bool(seed % 2)
    tuesday, wednesday = monday + DAY, monday + 2 * DAY
    market = body("CapitalMarketsSchedule", "nyse", {"exchange": "XNYS", **some(leadTime="1h", lagTime="30m")})
    freeze = body("ChangeFreezeSchedule", "freeze", {"dates": [str(wednesday)], **some(timezone="America/New_York")})
    between = draw.choice([market, body(MANUAL, "between", {"base": ref(market)}), composite("between", any=[market])])
    inner = composite("inner", all=[freeze], none=[between], **some(leadTime="2h", lagTime="3h"))
    outer = composite("after-hours", all=[inner], **some(leadTime="2h", lagTime="3h"))
    mishap = draw.choice([None, {"enabled": False}, {"validUntil": f"{tuesday}T12:00:00Z"}])
    async with trading_floor(f"{monday} 12:00", by_name([market, freeze, between, inner, outer, racks])) as floor:
        await floor.until(f"{monday} 23:00")
        assert floor.lent
        if mishap:
            floor["nyse"].edit(**mishap)
        await floor.until(f"{wednesday} 19:00")
    frozen = local(f"{wednesday}") if "timezone" in freeze["spec"] else local(f"{tuesday} 20:00")
    sessions = [(local(f"{day} 09:30"), local(f"{day} 16:00")) for day in (monday, tuesday)]
    for start, end in (*sessions, (frozen, frozen + DAY)):
        assert all(created >= end or (gone is not None and gone <= start) for created, gone in floor.lendings)
    assert len(floor.lendings) == (1 if mishap else 2)


@pytest.mark.long
async def test_the_gate_lends_while_there_is_work_and_its_lag_never_reaches_into_the_margin():
    async with trading_floor("2027-02-02 03:00", gated_example()) as floor:
        for time, pods in (("03:30", 4), ("05:00", 0), ("07:00", 1), ("08:15", 0), ("10:00", 9)):
            await floor.until(f"2027-02-02 {time}")
            floor.answer(pods)
        await floor.until("2027-02-02 11:00")
    windows = [("03:30", "05:31"), ("07:00", "08:30")]
    assert_lent_in([[local(f"2027-02-02 {time}") for time in window] for window in windows], floor)
    assert (floor.messages, floor.warnings) == ([], set())
