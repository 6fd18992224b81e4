"""The set's controller alone, where the server differs from its cache or refuses it."""

import asyncio

import pytest
from structlog.testing import capture_logs

from fivespot.api import names, scheduledmachine, scheduledmachineset
from fivespot.controllers.scheduledmachineset import SETS, build
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key, merge_patch
from fivespot.testing.faults import Fail, Rule
from support.lab import host_notes, hosts, manifest, template
from support.rig import in_memory
from unit.controllers.scheduledmachineset.build import (
    ago,
)

pytestmark = pytest.mark.virtual_time


@pytest.fixture
async def rig(fivespot_cluster):
    await fivespot_cluster.install(scheduledmachine.definition(), scheduledmachineset.definition())
    return in_memory(fivespot_cluster, "lab", kind=SETS)


@pytest.mark.contract("D6.1")
async def test_a_failed_write_is_retried_sooner_than_a_refused_one_and_neither_delays_another_host(rig):
    def updated():
        return [name for name in "abc" if rig.of(SCHEDULED_MACHINES, name).get()["spec"]["priority"] == 9]

    rig.api.create(manifest(hosts("abc")))
    async with rig.cluster.manager(build):
        await asyncio.sleep(2)
        for name, code in (("a", 403), ("b", 500)):
            rig.cluster.faults.add(Rule(Fail(code), verb="patch", name=name, times=1))
        rig.edit(template=template(priority=9))
        await asyncio.sleep(58)
        assert (updated(), host_notes(rig), rig.status["phase"]) == (["b", "c"], {"a": "MemberRefused"}, "Error")
        await asyncio.sleep(4)
        assert (updated(), host_notes(rig), len(rig.events("MemberRefused"))) == (["a", "b", "c"], {}, 1)


@pytest.mark.contract("D7")
async def test_a_name_that_becomes_free_after_the_refused_creation_is_used_without_a_failure(rig):
    rig.of(SCHEDULED_MACHINES, "a").add(template()["spec"])
    rig.before("get", "scheduledmachines", rig.of(SCHEDULED_MACHINES, "a").delete, manager="fleet")
    rig.api.create(manifest(hosts("a")))
    with capture_logs() as logs:
        async with rig.cluster.manager(build, name="fleet"):
            await asyncio.sleep(2)
    assert rig.of(SCHEDULED_MACHINES, "a").get()["metadata"]["labels"] == {names.LABEL_SET: "lab"}
    assert (host_notes(rig), rig.events(), [each for each in logs if "error" in each]) == ({}, [], [])


@pytest.mark.contract("D11")
async def test_only_the_totals_of_members_that_no_longer_exist_are_taken_over(rig):
    released = rig.of(SCHEDULED_MACHINES, "released").add(template()["spec"])["metadata"]["uid"]
    rig.of(SCHEDULED_MACHINES, "recreated").add(template()["spec"])
    rig.api.create(manifest(hosts("a")))
    entries = {
        uid: {"name": name, "since": ago(0), "months": f"2026-03 {seconds}\n"}
        for uid, name, seconds in ((released, "released", 1), ("old", "recreated", 20), ("gone", "deleted", 300))
    }
    change = merge_patch({"status": {"formerHosts": {"leaving": entries}}})
    await rig.client.patch(SETS, Key("default", "lab"), change, subresource="status")
    async with rig.cluster.manager(build):
        await asyncio.sleep(5)
    former = rig.status["formerHosts"]
    assert (former["total"]["months"].split()[1], former.get("leaving")) == ("320", None)
