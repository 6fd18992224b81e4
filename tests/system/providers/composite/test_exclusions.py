"""Composites stay out of trading hours and freezes, in the timeline and in the controllers in virtual time."""

import json
from datetime import datetime, timedelta

import pytest

from support.schedule_kinds import MANUAL, body, composite, daily, grant, key_of, mirror, ref, switch
from unit.cli.timeline.samples import shown, write

pytestmark = pytest.mark.contract("C6.3", "C6.4")

MONDAY = datetime.fromisoformat("2026-01-05T00:00:00Z")


def at(time):
    return f"2026-01-05T{time}:00Z"


def market(name="market", **spec):
    """London, with a session from 08:00 to 16:30 UTC on that Monday, and no margin before it."""
    return bare(name, **{"leadTime": "0s", **spec})


def bare(name="market", **spec):
    closes = [{"date": f"{MONDAY:%F}", "close": "16:30"}]
    return body("CapitalMarketsSchedule", name, {"exchange": "XLON", "earlyCloses": closes, **spec})


def freeze(start, end, **spec):
    return body("ChangeFreezeSchedule", "freeze", {"freezes": [{"from": at(start), "until": at(end)}], **spec})


def closed(*members, **spec):
    return [*members, composite("closed", none=members, **spec)]


def above(objects, field="all", **spec):
    return [*objects, composite("outer", **{field: objects[-1:]}, **spec)]


def closed_behind_a_mirror(source, **spec):
    return [source, grant(source, "default"), *closed(mirror("ours", source), **spec)]


def together(*members, **spec):
    return [*members, composite("together", all=members, **spec)]


OLD, NEW = market("old", validUntil=at("12:00")), market("new", validFrom=at("12:00"))
DAY, EARLY, FREEZE = daily("day", "06:00", "20:00"), daily("early", "02:00", "07:30"), freeze("10:00", "12:00")
MARGINS = {"leadTime": "1h", "lagTime": "1h"}

NOT_IN_FORCE = {
    "disabled": (closed(market(enabled=False)), "off"),
    "ended": (closed(market(validUntil=at("05:00"))), "on 05:00"),
    "not begun": (closed(market(validFrom=at("18:00"))), "off 18:00"),
    "no sessions": (closed(body("CapitalMarketsSchedule", "market", {})), "off"),
    "no hours": (closed(body("CapitalMarketsSchedule", "market", {"sessions": [{"days": ["mon-fri"]}]})), "off"),
    "a successor": (closed(OLD, NEW), "on 08:00 16:30"),
    "a gap before the successor": (closed(OLD, market(validFrom=at("18:00"))), "on 08:00 18:00"),
    "a disabled successor": (closed(OLD, market(validFrom=at("12:00"), enabled=False)), "on 08:00"),
    "another market": (closed(OLD, market(exchange="XTKS")), "off 06:30 08:00"),
    "a group of successors": ([OLD, NEW, *closed(composite("open", any=[OLD, NEW]))], "on 08:00 16:30"),
    "behind a group": ([OLD, *closed(composite("open", any=[OLD]))], "on 08:00"),
    "behind a base": ([OLD, *closed(body(MANUAL, "based", {"base": ref(OLD)}))], "on 08:00"),
    "behind a mirror": (closed_behind_a_mirror(market("calendars/market", enabled=False)), "off"),
    "two negations": (above(closed(OLD), "none"), "off 08:00 12:00"),
    "a lag into the gap": (above(closed(market(validUntil=at("05:00"))), **MARGINS), "on 05:00"),
    "one of two ways to lend": (
        [*closed(OLD), DAY, composite("outer", any=[closed(OLD)[-1], DAY])],
        "on 20:00",
    ),
}
LIMITED_MARGINS = {
    "a market": (closed(market(), **MARGINS), "on 08:00 16:30"),
    "the market's own margins": (closed(market(leadTime="30m", lagTime="30m"), **MARGINS), "on 07:30 17:00"),
    "a mirrored market": (closed_behind_a_mirror(market("calendars/market"), **MARGINS), "on 08:00 16:30"),
    "margins on the way": (
        [market(), *closed(composite("open", all=[market()], **MARGINS), **MARGINS)],
        "on 07:00 17:30",
    ),
    "an outer composite": (above(closed(market()), **MARGINS), "on 08:00 16:30"),
    "another member's margins": ([EARLY, *closed(market(), all=[EARLY], **MARGINS)], "off 01:00 08:00"),
    "below another composite": (above([EARLY, *closed(market(), all=[EARLY], **MARGINS)]), "off 01:00 08:00"),
    "a freeze": (together(DAY, FREEZE, **MARGINS), "off 05:00 10:00 12:00 21:00"),
    "a mirrored freeze": ([FREEZE, *together(DAY, mirror("ours", FREEZE), **MARGINS)], "off 05:00 10:00 12:00 21:00"),
    "a freeze under not": (closed(freeze("10:00", "12:00", activeDuring=True), **MARGINS), "on 10:00 12:00"),
    "an override that lends": (
        above(
            closed(market(), overrides=[{"name": "on", "active": True, "from": at("10:00"), "until": at("11:00")}]),
            **MARGINS,
        ),
        "on 08:00 10:00 11:00 16:30",
    ),
}
WHOLE_MARGINS = {
    "during trading": (together(market(), **MARGINS), "off 07:00 17:30"),
    "during trading by two negations": (above(closed(market()), "none", **MARGINS), "off 07:00 17:30"),
    "during a freeze": (together(freeze("10:00", "12:00", activeDuring=True), **MARGINS), "off 09:00 13:00"),
    "a window under not": (closed(DAY, **MARGINS), "on 07:00 19:00"),
}
EVENING = [{"name": "evening", "active": True, "from": at("19:00"), "until": at("20:00")}]
LUNCH = {"days": ["mon"], "start": "08:00", "end": "16:00", "breaks": [{"start": "12:00", "end": "13:00"}]}
DEFAULT_MARGIN = {
    "no leadTime": (closed(bare()), "on 07:45 16:30"),
    "a shorter leadTime": (closed(bare(leadTime="5m")), "on 07:55 16:30"),
    "after a break": (
        closed(body("CapitalMarketsSchedule", "market", {"sessions": [LUNCH], "breaks": "GiveBack"})),
        "on 07:45 12:00 12:45 16:00",
    ),
    "a session by an override": (closed(bare(overrides=EVENING)), "on 07:45 16:30 18:45 20:00"),
    "a session by an override of a base": (
        [bare(), *closed(body(MANUAL, "based", {"base": ref(bare()), "overrides": EVENING}))],
        "on 07:45 16:30 18:45 20:00",
    ),
    "through a mirror": (closed_behind_a_mirror(bare("calendars/market")), "on 07:45 16:30"),
    "less on the way": ([bare(), *closed(composite("open", all=[bare()], leadTime="10m"))], "on 07:45 16:30"),
    "more on the way": ([bare(), *closed(composite("open", all=[bare()], leadTime="20m"))], "on 07:40 16:30"),
    "three negations": (
        [*above(closed(bare()), "none"), composite("third", none=above(closed(bare()), "none")[-1:])],
        "on 07:45 16:30",
    ),
    "the composite's lag": (closed(bare(), **MARGINS), "on 07:45 16:30"),
    "an outer composite's lag": (above(closed(bare()), **MARGINS), "on 07:45 16:30"),
    "not before a window beside it": (
        [bare(), EARLY, *closed(composite("busy", any=[bare(), EARLY]))],
        "on 02:00 07:30 07:45 16:30",
    ),
    "not before a session that does not count": (
        [bare(), EARLY, *closed(composite("both", all=[bare(), EARLY]))],
        "on",
    ),
    "not outside of not": (together(bare()), "off 08:00 16:30"),
}
CASES = NOT_IN_FORCE | LIMITED_MARGINS | WHOLE_MARGINS | DEFAULT_MARGIN


@pytest.mark.parametrize(("objects", "expected"), CASES.values(), ids=CASES)
def test_the_timeline_has_exactly_these_changes(tmp_path, objects, expected):
    file, (first, *times) = write(tmp_path / "objects.yaml", *objects), expected.split()
    period = "--from", MONDAY.isoformat(), "--to", "+23h"
    found = json.loads(shown("-f", str(file), "--name", key_of(objects[-1]).name, *period, "-o", "json"))
    assert found["initialActive"] is (first == "on")
    assert [each["at"] for each in found["transitions"]] == list(map(at, times))


@pytest.mark.long(in_ci=[0, -1])
@pytest.mark.parametrize(("objects", "expected"), CASES.values(), ids=CASES)
async def test_the_controllers_announce_and_make_them_although_members_are_written_late(schedules, objects, expected):
    subject, (first, *times) = objects[-1], expected.split()
    await schedules.create(*objects)
    async with schedules.manager():
        status = await schedules.status(subject, 10)
        assert status["active"] is (first == "on")
        schedules.delays = {key_of(each).name: 0.5 * n for n, each in enumerate(objects[:-1])}
        for time in times:
            change = datetime.fromisoformat(at(time))
            await schedules.sleep_until((change - MONDAY) / timedelta(hours=1) - 0.01)
            before = await schedules.status(subject)
            assert (before["lastTransitionTime"], before["nextTransitionTime"]) == (
                status["lastTransitionTime"],
                at(time),
            )
            status = await schedules.status(subject, 60)
            assert timedelta() <= datetime.fromisoformat(status["lastTransitionTime"]) - change <= timedelta(seconds=5)
        await schedules.sleep_until(23)
        assert (await schedules.status(subject))["lastTransitionTime"] == status["lastTransitionTime"]


@pytest.mark.parametrize("slow", ["market", "ours"])
async def test_switching_a_market_off_and_on_during_a_session_never_lends(schedules, slow):
    source = market("calendars/market")
    objects = closed_behind_a_mirror(source, **MARGINS)
    await schedules.create(*objects)
    async with schedules.manager():
        await schedules.sleep_until(10)
        before = await schedules.status(objects[-1])
        schedules.delays = {slow: 5}
        for enabled in (False, None):
            await schedules.edit(source, enabled=enabled)
            status = await schedules.status(objects[-1], 600)
            assert (status["active"], status["lastTransitionTime"]) == (False, before["lastTransitionTime"])
        assert status["nextTransitionTime"] == at("16:30")


async def test_the_opening_of_the_market_stays_announced_while_the_end_of_a_lag_is_not(schedules):
    work = switch("work", True)
    objects = [work, *closed(market(), all=[work], lagTime="30m")]
    await schedules.create(*objects)
    async with schedules.manager():
        await schedules.sleep_until(7.8)
        await schedules.edit(work, enabled=False)
        for _ in range(10):
            assert (await schedules.status(objects[-1], 60))["nextTransitionTime"] == at("08:00")


async def test_the_close_that_a_failed_market_announced_gets_no_lag(schedules):
    objects = closed(market(), lagTime="1h")
    await schedules.create(*objects)
    async with schedules.manager():
        await schedules.sleep_until(1)
        await schedules.edit(market(), exchange="XLOM")
        status = await schedules.status(objects[-1], 60)
        assert status["nextTransitionTime"] == at("08:00")


async def test_a_market_that_fails_to_open_does_not_lend_again_after_the_margin(schedules):
    objects = closed(bare())
    await schedules.create(*objects)
    async with schedules.manager():
        await schedules.sleep_until(7.9)
        schedules.delays = {"market": 3600}
        await schedules.sleep_until(8.5)
        assert (await schedules.status(objects[0]))["active"] is False
        status = await schedules.status(objects[-1])
        assert (status["active"], status["lastTransitionTime"]) == (False, at("07:45"))


@pytest.mark.long
@pytest.mark.parametrize("exchange", ["XNYS", "XLON", "XHKG"])
def test_every_session_of_a_year_has_the_margin_directly_nested_and_mirrored(tmp_path, exchange):
    source = body("CapitalMarketsSchedule", "market", {"exchange": exchange, "breaks": "GiveBack"})
    ours, group = mirror("ours", source), composite("group", any=[source])
    lenders = [composite(f"not-{key_of(each).name}", none=[each]) for each in (source, ours, group)]
    file = write(tmp_path / "objects.yaml", source, ours, group, *lenders)

    def changes(schedule):
        period = "--from", "2026-01-04T00:00:00Z", "--to", "+364d"
        found = json.loads(shown("-f", str(file), "--name", key_of(schedule).name, *period, "-o", "json"))
        return [(datetime.fromisoformat(each["at"]), each["active"]) for each in found["transitions"]]

    expected = [(time - timedelta(minutes=15 * opens), not opens) for time, opens in changes(source)]
    assert len(expected) > 480
    for lender in lenders:
        assert changes(lender) == expected
