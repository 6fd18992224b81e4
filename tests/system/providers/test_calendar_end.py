"""The warning that a calendar ends reaches everything below it, and what it predicts comes true. In virtual time."""

from __future__ import annotations

import asyncio
import json
from datetime import UTC, datetime

import pytest

from fivespot.contract import CalendarEnd, cut_provider, read_provider
from fivespot.providers.registry import shipped_provider
from fivespot.providers.sdk import ApiModel, Provider, Verdict
from fivespot.providers.settings import ProviderSettings
from fivespot.runtime import Key, Resource, find_condition, merge_patch
from fivespot.schedule.market.catalog import Catalog
from fivespot.schedule.market.exchange import read_exchange
from fivespot.testing.system import EmbeddedSystem
from support.fleet import SCHEDULED_MACHINES, add_machine, counts
from support.schedule_kinds import COMPOSITE, HOURS, MANUAL, MIRROR, body, composite, daily, grant, mirror, ref
from unit.cli.timeline.samples import shown

pytestmark = pytest.mark.contract("A16")

KIND = "CapitalMarketsSchedule"
EVENTS = Resource("events.k8s.io", "v1", "events", "Event")
DATA = {
    "code": "TEST",
    "name": "Test",
    "release": "r",
    "timezone": "UTC",
    "lastDate": "2026-01-06",
    "weeks": {"2026-01-01": {"mon-fri": "09:00-17:00"}},
    "dates": {},
}
END = "2026-01-07T00:00:00Z"
SETTINGS = ProviderSettings(exchanges=Catalog([read_exchange(DATA)]))
MARKET = body(KIND, "market", {"exchange": "TEST", "afterHorizon": "Hold"})
NIGHTS, OFFICE = daily("nights", "20:00", "06:00"), daily("office", "08:00", "18:00")


def providers(*kinds):
    return [shipped_provider(kind, SETTINGS) for kind in kinds]


def warning(status):
    return find_condition(status.get("conditions"), "CalendarEnding")


@pytest.mark.long
async def test_each_schedule_foretells_the_verdict_that_it_keeps(schedules):
    lent = composite("lent", none=[MARKET])
    late = {"name": "late", "active": True, "from": "2026-01-06T23:00:00Z", "until": "2026-01-07T01:00:00Z"}
    early = late | {"from": "2026-01-06T20:00:00Z", "until": "2026-01-06T21:00:00Z"}
    expected = [
        (MARKET, False),
        (lent, True),
        (composite("twice", none=[lent]), False),
        (composite("lead", all=[MARKET], leadTime="30m"), False),
        (composite("lag", all=[MARKET], lagTime="8h"), True),
        (composite("either", any=[NIGHTS, MARKET]), True),
        (composite("by-day", all=[OFFICE], none=[MARKET]), False),
        (composite("by-night", all=[NIGHTS], none=[MARKET]), None),
        (body(MANUAL, "based", {"base": ref(lent)}), True),
        (mirror("tenant/mirror", lent), True),
        (mirror("overridden", MARKET, overrides=[late]), None),
        (mirror("overridden-before", MARKET, overrides=[early]), False),
    ]
    await schedules.create(NIGHTS, OFFICE, grant(lent, "tenant"), *(each for each, _ in expected))
    async with schedules.manager(*providers(KIND, HOURS, COMPOSITE, MANUAL, MIRROR)):
        for hours in (1, 42):
            await schedules.sleep_until(hours)
            for each, active in expected:
                status = await schedules.status(each)
                assert (status["calendarEnd"]["time"], status["calendarEnd"].get("active")) == (END, active), each
                assert ("TEST" in warning(status)["message"]) is (each is MARKET)
                assert each["kind"] != COMPOSITE or (status.get("nextTransitionTime") or END) <= END, each
        for hours in (49, 60, 70):
            await schedules.sleep_until(hours)
            for each, active in expected:
                status = await schedules.status(each)
                assert active in (None, status["active"]), (hours, each)
                assert ("calendarEnd" in status, warning(status)) == (False, None)


@pytest.mark.long
async def test_a_lent_machine_is_warned_once_and_given_back_with_sessions(schedules, monkeypatch):
    monkeypatch.setattr(Catalog, "get", lambda catalog, code: SETTINGS.exchanges.mounted[code])
    cluster, key = schedules.cluster, Key("default", "web")

    async def machine():
        await asyncio.sleep(5)
        return warning((await cluster.client.get(SCHEDULED_MACHINES, key)).decode()["status"])

    async def enable(enabled):
        await cluster.client.patch(SCHEDULED_MACHINES, key, merge_patch({"spec": {"enabled": enabled}}))

    async with EmbeddedSystem(cluster, providers=providers(COMPOSITE)) as system, system.manager():
        await system.add_cluster("default")
        await schedules.create(MARKET, composite("lent", none=[MARKET]))
        await add_machine(system, "web", "lent", kind=COMPOSITE, gracefulShutdownTimeout="0s")
        for hours in (0.1, 10, 18):
            await schedules.sleep_until(hours)
            assert (await machine())["reason"] == "StaysUp"
            events = [each.decode() for each in await cluster.client.list(EVENTS, "default")]
            told = [e for e in events if (e["reason"], e["regarding"]["name"]) == ("CalendarEnding", "web")]
            assert [(e["type"], e.get("series")) for e in told] == [("Warning", None)]
        await enable(False)
        assert await machine() is None
        await enable(True)
        assert "2026-01-07 at 00:00 UTC" in (await machine())["message"]
        await schedules.edit(MARKET, afterHorizon=None)
        assert await machine() is None
        await schedules.sleep_until(48 + 8)
        assert await counts(system) == 1
        await schedules.sleep_until(48 + 10)
        assert await counts(system) == 0


async def test_a_kind_of_a_third_party_warns_the_same_way(schedules):
    class LeaseSpec(ApiModel):
        ends: bool

    end = CalendarEnd(datetime(2026, 2, 1, tzinfo=UTC), True, "the lease ends")
    lease = Provider(
        "Rent", spec=LeaseSpec, decide=lambda spec, at: Verdict(True, calendar_end=end if spec.ends else None)
    )
    rent = body("Rent", "rent", {"ends": True})
    await schedules.cluster.install(lease.definition())
    await schedules.cluster.client.create(lease.resource, rent)
    await schedules.create(it := composite("it", none=[rent]))
    async with schedules.manager(lease, COMPOSITE):
        assert (await schedules.status(it))["calendarEnd"] == {"time": "2026-02-01T00:00:00Z", "active": False}
        await schedules.cluster.client.patch(
            lease.resource, Key("default", "rent"), merge_patch({"spec": {"ends": False}})
        )
        status = await schedules.status(it)
        assert ("calendarEnd" in status, warning(status)) == (False, None)
        own = (await schedules.cluster.client.get(lease.resource, Key("default", "rent"))).decode()["status"]
        assert ("calendarEnd" in own, warning(own)) == (False, None)


@pytest.mark.parametrize(
    ("written", "read"),
    [
        (
            {"time": "2026-01-07T01:00:00+01:00", "active": False, "cause": "x"},
            CalendarEnd(datetime.fromisoformat(END), False),
        ),
        ({"time": END, "active": "yes"}, CalendarEnd(datetime.fromisoformat(END))),
        ({"time": "0001-01-01T00:00:00Z"}, None),
        ({"time": "9999-12-31T23:59:59-12:00"}, None),
        ({"time": 7}, None),
        ({"active": True}, None),
        ([END], None),
        (None, None),
    ],
)
def test_a_malformed_end_is_ignored_and_leaves_the_verdict(written, read):
    raw = json.dumps({"status": {"active": True, "calendarEnd": written}}).encode()
    for stored in (raw, cut_provider(raw)):
        found = read_provider(stored, name="a", generation=1)
        assert (found.active, found.calendar_end) == (True, read)


def test_the_timeline_of_a_mirror_of_a_composite_warns_ahead(tmp_path):
    (tmp_path / "data.json").write_text(json.dumps(DATA))
    lent = composite("lent", none=[MARKET])
    given = "\n---\n".join(map(json.dumps, (MARKET, lent, mirror("it", lent))))
    period = ("--from", "2026-01-02T00:00:00Z", "--to", "+48h", "--exchange-data", str(tmp_path / "data.json"))
    assert "machines stay up" in " ".join(shown("-f", "-", "--name", "it", *period, given=given).split())
