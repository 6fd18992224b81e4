"""``fivespot doctor`` names the schedules that this release decides otherwise than their status says.

No controller of composites or mirrors runs here, so the tests write the status that another release would have written.
"""

import asyncio
import json
from datetime import timedelta

import pytest

from fivespot.api.names import PROVIDER_API_VERSION
from fivespot.cli.setup.doctor.checks import run_checks
from fivespot.cli.setup.doctor.installation import Installation, read_deployment
from fivespot.cli.shared.cluster.session import Session
from fivespot.providers.registry import shipped_provider
from fivespot.providers.settings import ProviderSettings
from fivespot.runtime import Object
from fivespot.runtime.objects import rfc3339
from fivespot.schedule.market.catalog import Catalog
from fivespot.schedule.market.exchange import read_exchange
from support.schedule_kinds import COMPOSITE, MIRROR, Schedules, body, definition

MARKET = "CapitalMarketsSchedule"
ALWAYS = {"sessions": [{"days": ["mon-sun"], "hoursOfDay": ["0-23"]}]}
NOT_MARKET = {"not": [{"kind": MARKET, "name": "market"}]}
READY = {"type": "Ready", "status": "True", "reason": "Decided", "message": ""}


@pytest.fixture(scope="module", autouse=True)
def kinds(running):
    runner, system = running
    for kind in (COMPOSITE, MIRROR):
        runner.run(system.cluster.install(definition(kind)))


def now(rig):
    async def read():
        return rig.cluster.clock.now()

    return rig.do(read())


def add(rig, kind, name, spec, ready=READY, **status):
    schedule = rig.of((PROVIDER_API_VERSION, kind), name)
    schedule.add(spec)
    if kind != MARKET:
        condition = ready | {"lastTransitionTime": rfc3339(now(rig))}
        schedule.patch(status={"observedGeneration": 1, "conditions": [condition], **status})
    return schedule


def named(rig):
    rig.wait(120)
    [check] = rig.json(f"doctor -n {rig.namespace} --check verdicts")["checks"]
    assert {each["code"] for each in check["findings"]} <= {"VerdictDiffers"}
    return sorted(each["problem"].split()[0].rpartition("/")[2] for each in check["findings"])


def test_another_verdict_is_named_with_the_schedules_that_follow_it(rig):
    add(rig, MARKET, "market", {"exchange": "XNYS", "enabled": False})
    add(rig, COMPOSITE, "closed", NOT_MARKET, active=True)
    add(rig, MIRROR, "a-mirror", {"source": {"kind": COMPOSITE, "name": "closed"}}, active=True)
    add(rig, COMPOSITE, "same", NOT_MARKET, active=False)
    assert named(rig) == ["a-mirror", "closed"]


def test_another_close_is_named(rig):
    opens = now(rig).replace(minute=0, second=0, microsecond=0) + timedelta(days=2)
    add(rig, MARKET, "market", {"specialSessions": [{"date": f"{opens:%F}", "start": f"{opens:%R}", "end": "24:00"}]})
    for name, close in (
        ("later", opens + timedelta(hours=1)),
        ("exact", opens),
        ("same", opens - timedelta(minutes=15)),
    ):
        add(rig, COMPOSITE, name, NOT_MARKET | {"lagTime": "1h"}, active=True, nextTransitionTime=rfc3339(close))
    assert named(rig) == ["exact", "later"]


def test_a_schedule_that_would_give_a_verdict_is_named_unless_the_managers_rights_prevent_one(rig):
    add(rig, MARKET, "market", ALWAYS)
    for name, reason in (("unresolved", "SourceUnresolved"), ("refused", "NotGranted")):
        failed = READY | {"status": "False", "reason": reason}
        add(rig, MIRROR, name, {"source": {"kind": MARKET, "name": "market"}}, failed, active=False)
    assert named(rig) == ["unresolved"]


def test_a_status_that_is_about_to_be_written_is_no_difference(rig):
    add(rig, MARKET, "market", ALWAYS)
    add(rig, COMPOSITE, "due", NOT_MARKET, active=True, nextTransitionTime=rfc3339(now(rig)))
    add(rig, COMPOSITE, "edited", NOT_MARKET, active=True).edit(leadTime="1m")
    assert named(rig) == []


@pytest.mark.parametrize(("flags", "codes"), [([], ["VerdictDiffers"]), (["--exchange-data=/data.json"], [])])
async def test_other_data_of_an_exchange_is_a_difference_unless_the_manager_mounts_its_own(
    fivespot_cluster, monkeypatch, flags, codes
):
    pod = {"containers": [{"args": ["manager", *flags]}]}
    deployment = {
        "metadata": {"namespace": "system", "name": "manager", "uid": "1", "resourceVersion": "1"},
        "spec": {"template": {"spec": pod}},
    }
    managers = [read_deployment(Object.parse(json.dumps(deployment).encode()))]
    monkeypatch.setattr(Installation, "managers", lambda _: asyncio.sleep(0, result=managers))
    head = {"code": "XLON", "name": "London", "release": "other", "timezone": "UTC", "lastDate": "2026-12-31"}
    other = read_exchange({**head, "weeks": {"2026-01-01": {"mon-fri": "09:00-17:00"}}, "dates": {}})
    schedules = Schedules(fivespot_cluster)
    await schedules.create(body(MARKET, "london", {"exchange": "XLON"}))
    async with schedules.manager(shipped_provider(MARKET, ProviderSettings(exchanges=Catalog([other])))):
        await asyncio.sleep(120)
        session = Session(fivespot_cluster.connect())
        [result] = await run_checks(session, ["verdicts"], None, timedelta(minutes=30), lambda _: None)
    assert [each.code for each in result.findings] == codes
