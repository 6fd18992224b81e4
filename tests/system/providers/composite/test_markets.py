"""The warnings on a market under ``not``, from the controllers in virtual time."""

import json

import pytest
import yaml

from fivespot.runtime import find_condition
from harness import MANIFESTS
from support.schedule_kinds import MANUAL, body, composite, daily, grant, mirror, ref
from unit.cli.timeline.samples import shown, write

pytestmark = pytest.mark.contract("C6.1")

OFF = {"name": "today", "active": False}
PAST, EARLIER, CHANGE, LATER = (f"{day}T05:00:00Z" for day in ("2025-07-01", "2027-06-01", "2027-07-01", "2027-08-01"))
SOON = OFF | {"from": CHANGE, "until": LATER}


def market(name="market", **spec):
    return body("CapitalMarketsSchedule", name, {"exchange": "XNYS", **spec})


def own(name, **spec):
    sessions = [{"days": ["mon-fri"], "start": "09:30", "end": "16:00"}]
    return body("CapitalMarketsSchedule", name, {"timezone": "America/New_York", "sessions": sessions, **spec})


def closed(*markets, **margins):
    return [*markets, composite("closed", none=markets, **margins)]


def below(objects, field="all", **margins):
    return [*objects, composite("outer", **{field: objects[-1:]}, **margins)]


async def warning(schedules, obj):
    conditions = (await schedules.status(obj, 10))["conditions"]
    found = find_condition(conditions, "MemberWarnings") or find_condition(conditions, "InheritedWarnings")
    return found["message"] if found else ""


WARNED = {
    "an end": (closed(market(validUntil=CHANGE)), CHANGE),
    "a past end": (closed(market(validUntil=PAST)), PAST),
    "a later start": (closed(market(validFrom=CHANGE)), CHANGE),
    "a gap": (closed(market(validUntil=CHANGE), market("next", validFrom=LATER)), CHANGE),
    "another market": (closed(market(validUntil=CHANGE), market("london", exchange="XLON", validFrom=PAST)), CHANGE),
    "a successor's end": (closed(market(validUntil=CHANGE), market("next", validFrom=CHANGE, validUntil=LATER)), LATER),
    "disabled": (closed(market(enabled=False)), "disabled"),
    "turned off": (closed(market(overrides=[OFF | {"from": CHANGE, "until": LATER}])), "override"),
    "no hours": (closed(body("CapitalMarketsSchedule", "market", {"leadTime": "1h"})), "never opens"),
    "another own calendar": (closed(own("equities", validUntil=CHANGE), own("bonds")), CHANGE),
    "sessions without hours": (closed(own("market", sessions=[{"days": ["mon-fri"]}])), "never opens"),
    "a disabled successor": (
        closed(market(validUntil=CHANGE), market("next", validFrom=CHANGE, enabled=False)),
        "disabled",
    ),
    "below another composite": (below(closed(market(enabled=False))), "disabled"),
    "behind a base": ([market(enabled=False), *closed(body(MANUAL, "base", {"base": ref(market())}))], "disabled"),
    "behind a composite": ([market(validUntil=CHANGE), *closed(composite("open", any=[market()]))], CHANGE),
    "a group turned off": ([market(), *closed(composite("open", any=[market()], overrides=[SOON]))], "turns it off"),
    "a base turned off": (
        [market(), *closed(body(MANUAL, "base", {"base": ref(market()), "overrides": [SOON]}))],
        "turns it off",
    ),
    "the closed hours turned on": (below(closed(market(), overrides=[SOON | {"active": True}])), "turns it on"),
}
SPARED = {
    "margins on the market": closed(market(leadTime="1h", lagTime="30m", enabled=True, validFrom=PAST)),
    "margins on the composite": closed(market(), leadTime="30m", lagTime="30m"),
    "a disabled calendar beside one in force": closed(market(), market("spare", enabled=False)),
    "a margin on the way": [market(), *closed(composite("open", all=[market()], lagTime="1h"), leadTime="1h")],
    "a successor": closed(market(validUntil=CHANGE), market("next", validFrom="2027-07-01T01:00:00-04:00")),
    "a successor that overlaps": closed(market(validUntil=CHANGE), market("next", validFrom=EARLIER)),
    "a retired predecessor": closed(market(validUntil=PAST, enabled=False), market("next", validFrom=PAST)),
    "a wider margin for a month": closed(market(), market("july", lagTime="4h", validFrom=CHANGE, validUntil=LATER)),
    "an own successor": closed(own("old", validUntil=CHANGE), own("new", validFrom=EARLIER)),
    "an exchange after an own calendar": closed(own("old", validUntil=CHANGE), market(validFrom=CHANGE)),
    "an expired override": closed(market(overrides=[OFF | {"until": PAST}])),
    "an override that keeps the racks": closed(market(overrides=[OFF | {"active": True, "until": LATER}])),
    "a group turned on": [market(), *closed(composite("open", any=[market()], overrides=[SOON | {"active": True}]))],
    "the closed hours turned off": below(closed(market(), overrides=[SOON])),
    "a window beside the market turned off": closed(market(), daily("patching", "02:00", "03:00", overrides=[SOON])),
    "during trading": below([market(validUntil=CHANGE)], leadTime="1h", lagTime="1h"),
    "during trading by two negations": below(closed(market()), "none", lagTime="1h"),
    "during and outside trading": [*closed(market()), composite("outer", any=closed(market()), lagTime="1h")],
    "a maintenance window": closed(daily("patching", "02:00", "03:00", validUntil=CHANGE), lagTime="5m"),
}


@pytest.mark.parametrize(("objects", "named"), WARNED.values(), ids=WARNED)
async def test_a_setting_that_lends_during_trading_or_never_is_named_in_the_status_and_the_timeline(
    schedules, tmp_path, objects, named
):
    await schedules.create(*objects)
    async with schedules.manager():
        assert named in await warning(schedules, objects[-1])
        assert (await schedules.state(objects[-1]))[1] == "True"
    file, name = write(tmp_path / "floor.json", *objects), objects[-1]["metadata"]["name"]
    flags = "-f", str(file), "--name", name, "--from", "2026-01-05", "--to", "+1d"
    assert "MemberWarnings" in shown(*flags)
    assert named in json.loads(shown(*flags, "-o", "json"))["memberWarnings"][0]


@pytest.mark.parametrize("objects", SPARED.values(), ids=SPARED)
async def test_a_schedule_that_does_what_it_says_has_no_warning(schedules, objects):
    await schedules.create(*objects)
    async with schedules.manager():
        assert await warning(schedules, objects[-1]) == ""
        assert (await schedules.state(objects[-1]))[1] == "True"


async def test_the_warning_follows_edits_of_a_mirrored_market_and_reveals_neither_its_name_nor_its_date(schedules):
    source = market("calendars/secret")
    ours, it = closed(mirror("ours", source))
    await schedules.create(source, grant(source, "default"), ours, it)
    async with schedules.manager():
        assert await warning(schedules, it) == ""
        await schedules.edit(source, validUntil=CHANGE)
        message = await warning(schedules, it)
        assert [word in message for word in ("spec.not[0]", "secret", "2027")] == [True, False, False]
        await schedules.edit(source, validUntil=None)
        assert await warning(schedules, it) == ""


async def test_a_cycle_among_the_members_leaves_the_verdict_alone(schedules):
    first = composite("first", all=[composite("second")], none=[market()], lagTime="1m")
    day = daily("day", "08:00", "18:00")
    it = composite("it", all=[day, first])
    await schedules.create(market(), first, composite("second", all=[first]), day, it)
    async with schedules.manager():
        assert await schedules.state(it, 10) == (False, "True", "ConditionsNotMet")


@pytest.mark.parametrize("path", sorted((MANIFESTS / "examples").iterdir()), ids=lambda path: path.stem)
def test_no_shipped_example_has_the_warning_even_with_its_market_under_not(path, tmp_path):
    markets = [each for each in yaml.safe_load_all(path.read_text()) if each["kind"] == "CapitalMarketsSchedule"]
    negations = [composite(f"closed-{number}", none=[each]) for number, each in enumerate(markets)]
    for each in negations:
        del each["metadata"]["namespace"]
    more = write(tmp_path / "more.json", daily("any-schedule", "08:00", "09:00"), *negations)
    assert "MemberWarnings" not in shown("-f", str(path), "-f", str(more), "--from", "2027-03-01", "--to", "+1d")
