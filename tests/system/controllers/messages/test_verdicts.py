"""Messages about schedules that give no verdict, on the trading floor of the manual."""

import pytest

from fivespot.lending.bookings import new_reclaim
from fivespot.providers.prometheus.query import QUERY_FAILED, Failure
from support.rare_timers import slow_down_messages
from support.trading import example, gated_example
from system.simulation.recipients import OPERATORS
from system.simulation.trading_floor import local, trading_floor

pytestmark = pytest.mark.virtual_time

DOWN = Failure(QUERY_FAILED, "connection refused")
NO_DEADLINE = "Server default/rack-1 is lent without a deadline"
DEADLINE_AGAIN = "Server default/rack-1 is no longer lent without a deadline"
CANNOT_START = "Server default/rack-1 is unable to start"
CAN_START = "Server default/rack-1 is able to start again"


@pytest.fixture(autouse=True)
def rare_looks(monkeypatch):
    slow_down_messages(monkeypatch)


def with_ending_calendar(*, freeze=False):
    """The exchange gives no verdict from Wednesday 2029-01-10 on."""
    objects = example()
    objects["nyse"]["spec"] |= {"afterHorizon": "Hold", "extendUntil": "2029-01-09"}
    if not freeze:
        del objects["after-hours"]["spec"]["all"]
    return objects


def with_rare_queries():
    objects = gated_example()
    objects["batch-jobs"]["spec"]["interval"] = "10m"
    return objects


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("G14")
@pytest.mark.parametrize(
    ("freeze", "name", "remedy"),
    [
        (False, "nyse", {"afterHorizon": "Sessions"}),
        (True, "nyse", {"afterHorizon": "Sessions"}),
        (False, "racks", {"template": {"spec": {"enabled": False}}}),
    ],
    ids=["the calendar is continued", "the next freeze is a year away", "the rack is taken back"],
)
async def test_a_rack_that_stays_lent_after_the_data_is_told_once_after_an_hour(freeze, name, remedy):
    async with trading_floor("2029-01-09 22:00", with_ending_calendar(freeze=freeze)) as floor:
        await floor.until("2029-01-10 00:59")
        assert floor.titles == []
        await floor.until("2029-01-10 01:03")
        assert floor.titles == [NO_DEADLINE]
        await floor.until("2029-01-10 06:00")
        assert (floor.lent, floor.titles) == (True, [NO_DEADLINE])
        floor[name].edit(**remedy)
        await floor.until("2029-01-10 08:30")
    assert (floor.lent, floor.titles) == (False, [NO_DEADLINE, DEADLINE_AGAIN])
    assert {message.recipient for message in floor.messages} == {OPERATORS}
    assert ("CapitalMarketsSchedule/nyse" in floor.messages[0].body, "afterHorizon" in floor.messages[0].body) == (
        True,
        True,
    )


@pytest.mark.contract("G14")
async def test_a_machine_that_asks_for_no_deadline_stays_up_without_a_message():
    objects = with_ending_calendar()
    del objects["racks"]["spec"]["template"]["spec"]["handback"]
    async with trading_floor("2029-01-09 22:00", objects) as floor:
        await floor.until("2029-01-10 03:00")
    assert (floor.lent, floor.titles) == (True, [])


@pytest.mark.contract("G12", "G14")
async def test_one_message_tells_a_rack_that_stays_lent_from_one_that_stays_down():
    objects = with_ending_calendar()
    async with trading_floor("2029-01-09 22:00", objects) as floor:
        await floor.until("2029-01-10 00:00:02")
        second = {"name": "rack-2", "infrastructure": {"address": "192.0.2.72"}}
        floor["racks"].edit(hosts=[*objects["racks"]["spec"]["hosts"], second])
        await floor.until("2029-01-10 02:00")
    assert floor.titles == ["1 server is lent without a deadline, 1 unable to start"]


@pytest.mark.long
@pytest.mark.contract("G12")
@pytest.mark.parametrize(
    ("repaired", "pods", "ended"),
    [
        pytest.param("03 11:00", 5, "03 11:20", id="during trading"),
        pytest.param("08 19:00", 5, "08 19:20", id="in the evening after a weekend"),
        pytest.param("02 19:00", 0, "09 19:20", id="without any work"),
    ],
)
async def test_an_outage_of_prometheus_is_one_message_and_one_ending(repaired, pods, ended):
    async with trading_floor("2027-02-02 04:00", with_rare_queries()) as floor:
        floor.answer(5)
        await floor.until("2027-02-02 05:00")
        floor.answer(DOWN)
        await floor.until(f"2027-02-{repaired}")
        [(_, gone)] = floor.lendings
        assert local("2027-02-02 08:20") < gone <= local("2027-02-02 08:30")
        assert floor.titles == [CANNOT_START]
        floor.answer(pods)
        await floor.until(f"2027-02-{ended}")
    assert floor.titles == [CANNOT_START, CAN_START]


@pytest.mark.long
@pytest.mark.contract("G12")
async def test_a_new_obstacle_is_told_while_the_end_of_an_outage_is_not_known():
    async with trading_floor("2027-02-02 18:00", with_rare_queries()) as floor:
        floor.answer(DOWN)
        await floor.until("2027-02-02 19:30")
        floor.answer(0)
        await floor.until("2027-02-02 20:00")
        floor["after-hours"].delete()
        await floor.until("2027-02-02 21:10")
    assert floor.titles == [CANNOT_START, CANNOT_START]


@pytest.mark.long
@pytest.mark.contract("G14")
@pytest.mark.parametrize("schedule_ends", [True, False])
async def test_a_booking_neither_hides_a_missing_close_nor_is_taken_for_one(schedule_ends):
    objects = with_ending_calendar() if schedule_ends else with_rare_queries()
    async with trading_floor("2029-01-09 22:00", objects) as floor:
        start, end = local("2029-01-10 02:00"), local("2029-01-10 03:00")
        booking = new_reclaim("equities@example.com", floor.cluster.clock.now(), start=start, until=end)
        floor.rack.annotate({booking.key: booking.encode()})
        if not schedule_ends:
            floor.answer(5)
            await floor.until("2029-01-09 23:00")
            floor.answer(DOWN)
        for time in ("01:30", "05:00"):
            await floor.until(f"2029-01-10 {time}")
            assert (floor.lent, floor.titles) == (True, [NO_DEADLINE] if schedule_ends else [])
