"""All commands read and show times in one zone: that of the flag, else of the schedule, else UTC."""

import re
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from fivespot.cli.shared.crd_manifests import definitions
from support.schedule_kinds import COMPOSITE, Schedules, body, composite

HOURS, FREEZE = "TimeBasedSpotSchedule", "ChangeFreezeSchedule"


@pytest.fixture(scope="module")
def freezes(running):
    runner, system = running
    runner.run(system.cluster.install(*(each for each in definitions() if each["spec"]["names"]["kind"] == FREEZE)))


def always(rig, name, zone):
    spec = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"], "timezone": zone}
    return body(HOURS, f"{rig.namespace}/{name}", spec)


def zones_named(text):
    """Return the zones that an output names for its times. No instant may be left in the notation of programs."""
    assert not re.search(r"T\d\d:\d\d:\d\d", text)
    return set(re.findall(r"(?:^Times are in|\d\d:\d\d,) (UTC|\w+/\w+)", text, re.MULTILINE))


def on_composite(rig, *zones):
    """Add the machine ``db`` on a composite of a switch and a schedule in each zone."""
    here = rig.namespace
    members = [always(rig, f"part-{number}", zone) for number, zone in enumerate(zones)]
    members.append(body("ManualSchedule", f"{here}/switch", {"enabled": True}))
    rig.do(Schedules(rig.cluster).create(*members, composite(f"{here}/both", all=members)))
    rig.named("db").create("both", COMPOSITE)
    rig.wait(60)


def wall_clock(instant, zone):
    return f"{datetime.fromisoformat(instant).astimezone(ZoneInfo(zone)):%H:%M}"


def test_a_time_is_read_in_the_zone_that_the_members_of_a_composite_share(rig):
    on_composite(rig, "Asia/Kolkata", "Asia/Kolkata")
    [held], [reclaimed] = rig.json("hold db --until 21:15"), rig.json("reclaim db --until 21:15")
    override = rig.json("override set compositeschedule/both --off --until 21:15")
    ends = {held["hold"]["until"], reclaimed["reclaim"]["until"], override["override"]["until"]}
    assert [(end[-1], wall_clock(end, "Asia/Kolkata")) for end in ends] == [("Z", "21:15")]


@pytest.mark.parametrize(("exchanges", "zone"), [(["XNYS"], "America/New_York"), ([], "Europe/London")])
def test_the_zone_of_a_freeze_counts_only_if_there_is_no_other(freezes, rig, exchanges, zone):
    here = rig.namespace
    freeze = body(FREEZE, f"{here}/company", {"timezone": "Europe/London", "dates": ["2027-12-30"]})
    markets = [body("CapitalMarketsSchedule", f"{here}/market", {"exchange": code}) for code in exchanges]
    closed = composite(f"{here}/closed", all=[freeze], **({"none": markets} if markets else {}))
    rig.do(Schedules(rig.cluster).create(freeze, *markets, closed))
    rig.named("db").create("closed", COMPOSITE)
    assert zone in rig.run("timeline db").stdout
    [reclaimed] = rig.json("reclaim db --until 21:15")
    assert wall_clock(reclaimed["reclaim"]["until"], zone) == "21:15"


@pytest.mark.parametrize("zones", [(), ("Asia/Kolkata", "Asia/Tokyo")])
def test_a_time_that_is_to_be_stored_needs_one_zone(rig, zones):
    on_composite(rig, *zones)
    for line in ("hold db", "reclaim db", "override set compositeschedule/both --off"):
        assert "--timezone" in rig.refusal(f"{line} --until 21:15")
    [held] = rig.json("hold db --until 21:15 --timezone America/Lima")
    assert wall_clock(held["hold"]["until"], "America/Lima") == "21:15"


@pytest.mark.parametrize(
    ("flag", "variable", "zone"),
    [
        ("", "", "Asia/Kolkata"),
        ("--timezone Asia/Tokyo", "America/Lima", "Asia/Tokyo"),
        ("--zone UTC", "", "UTC"),
        ("", "America/Lima", "America/Lima"),
    ],
)
def test_every_command_shows_times_in_the_same_zone(rig, monkeypatch, flag, variable, zone):
    on_composite(rig, "Asia/Kolkata")
    monkeypatch.setenv("FIVESPOT_TIMEZONE", variable)
    rig.run("override set compositeschedule/both --on --for 9h --force")
    assert zones_named(rig.run(f"reclaim db --for 5h {flag}").output) == {zone}
    end = rig.json(f"why db {flag}")["reclaim"]["until"]
    assert end.endswith("Z")
    rig.wait(120)
    for line in ("why db", "tree db", "timeline db", "override list", "hold db --for 1h", "release db"):
        shown = rig.run(f"{line} {flag}").output
        assert zones_named(shown) == {zone}, line
        assert line == "override list" or wall_clock(end, zone) in shown, line


def test_each_row_of_a_list_has_the_zone_of_its_schedule(rig):
    zones = {"east": "Asia/Tokyo", "west": "America/Lima"}
    for name, zone in zones.items():
        rig.do(Schedules(rig.cluster).create(always(rig, name, zone)))
        rig.named(name).create(name, HOURS)
        rig.run(f"override set tbss/{name} --on --until '2031-05-06 21:15' --force")
    assert zones_named(rig.run("reclaim east west --until '2031-05-06 21:15'").output) == set(zones.values())
    rig.wait(120)
    for line in ("reclaim --list", "override list", "tree"):
        shown = rig.run(line).output
        assert zones_named(shown) == set(), line
        for name, zone in zones.items():
            assert re.search(f"/{name} .*2031-05-06 21:15 {zone}", shown), line
        assert zones_named(rig.run(f"{line} --timezone Asia/Kolkata").output) == {"Asia/Kolkata"}, line
    explained = " ".join(rig.run("why --all").output.split())
    assert all(f"2031-05-06 21:15 {zone}" in explained for zone in zones.values())


def test_an_exchange_has_its_own_zone_before_a_controller_has_recorded_it(rig):
    market = body("CapitalMarketsSchedule", f"{rig.namespace}/tokyo", {"exchange": "XTKS"})
    rig.do(Schedules(rig.cluster).create(market))
    override = rig.json("override set capitalmarketsschedule/tokyo --on --until 21:15 --force")["override"]
    assert wall_clock(override["until"], "Asia/Tokyo") == "21:15"


@pytest.mark.parametrize(
    ("command", "views"),
    [
        ("hold web", ("why web", "tree web")),
        (
            "reclaim web",
            ("why web", "why --all", "tree web", "timeline web", "reclaim --list", "doctor --check machines"),
        ),
        ("override set ms/hours --off", ("why web", "why ms/hours", "override list")),
    ],
)
def test_an_instant_in_a_reason_stays_as_it_was_typed(rig, command, views):
    reason = "the “disk” failed at 2025-02-03T04:05:06Z"
    rig.run(f"{command} --for 5h --reason '{reason}'")
    rig.wait(30)
    for line in views:
        shown = " ".join(rig.run(f"{line} -n {rig.namespace} --timezone Asia/Tokyo").output.split())
        assert reason in shown, line
        assert "2025-02-03 13" not in shown, line
        assert "Asia/Tokyo" in shown, line
        assert not re.search(r"(?<=:\d\d)Z", shown.replace(reason, "")), line
