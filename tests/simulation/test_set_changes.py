"""Hosts that are renamed, moved, replaced or removed: what becomes of their servers, stops and totals."""

import asyncio
from datetime import timedelta
from functools import reduce

import pytest

from fivespot.api import names
from fivespot.cli.cluster.session import Session
from fivespot.cli.report.records import read_records
from fivespot.cli.report.rows import build_report
from fivespot.contract.history import Totals
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, Reclaim
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.runtime import Key, find_condition, merge_patch
from fivespot.runtime.objects import Selector
from fivespot.testing.clusterapi import SIMULATED
from fivespot.testing.faults import Fail, Latency, Reset, Rule

from .fleet import SCHEDULED_MACHINES
from .lab import GRACE, hosts, manifest, running_lab, template

BLOCKS = {
    "kill switch": ({"killSwitch": True}, {"killSwitch": False}),
    "reclaim": ({"annotations": {ANNOTATION_RECLAIM: "{}"}}, {"annotations": {ANNOTATION_RECLAIM: None}}),
    "emergency": ({"annotations": {ANNOTATION_EMERGENCY: "{}"}}, {"annotations": {ANNOTATION_EMERGENCY: None}}),
}


@pytest.fixture
async def lab(fivespot_cluster):
    async with running_lab(fivespot_cluster) as running:
        yield running


def at(name, number, **more):
    return {"name": name, "infrastructure": {"address": f"198.51.100.{number}", **more}}


def lent(lab):
    """The last number of each lent server's address, by the name of its machine."""
    found = lab.checker.objects(SIMULATED.machine)
    return {each["metadata"]["name"]: int(each["spec"]["address"].rpartition(".")[2]) for each in found}


def status_of(lab, name):
    return next(each["status"] for each in lab.checker.objects(SETS) if each["metadata"]["name"] == name)


async def edit(lab, name, **spec):
    await lab.client.patch(SETS, Key("default", name), merge_patch({"spec": spec}))


async def totals(lab):
    """The rows of ``fivespot report --by set``."""
    records = await read_records(Session(lab.cluster.connect("report")), "default", Selector())
    return {row.name: row.totals for row in build_report(records, None, "set", lab.cluster.clock.now()).rows}


@pytest.mark.contract("D1")
async def test_the_id_of_a_host_reaches_its_member(lab):
    await lab.create([{"name": "a", "hostID": "SN-1"}, {"name": "b"}], wait=5)
    assert [each["spec"].get("hostID") for each in lab.members.values()] == ["SN-1", None]
    await lab.edit(hosts=[{"name": "a"}, {"name": "b", "hostID": "SN-2"}])
    assert [each["spec"].get("hostID") for each in lab.members.values()] == [None, "SN-2"]


@pytest.mark.contract("D9")
@pytest.mark.parametrize("block", BLOCKS)
async def test_a_server_that_is_taken_back_stays_so_when_its_set_is_replaced(lab, block):
    begin, end = BLOCKS[block]
    await lab.create([at("a", 1), at("b", 2), at("c", 3)])
    await lab.turn(on=False)
    for name in "ab":
        await lab.change(name, **begin)
    await lab.turn(on=True)
    await lab.client.create(SETS, manifest([at("a", 1), at("renamed", 2), at("c", 3)], name="next"))
    await lab.delete()
    await asyncio.sleep(400)
    assert [each["metadata"]["name"] for each in lab.checker.objects(SETS)] == ["next"]
    assert (lent(lab), lab.trouble) == ({"c": 3}, dict.fromkeys(("a", "renamed"), "ServerTakenBack"))
    assert (lab.status["blocked"], lab.condition("Stalled")) == (2, None)
    await lab.managers.kill("fleet")
    for name in "ab":
        await lab.change(name, **end)
    await lab.managers.start("fleet")
    await asyncio.sleep(60)
    assert lent(lab) == {"a": 1, "renamed": 2, "c": 3}
    assert {lab.set_of(name) for name in lab.members} == {"next"}


@pytest.mark.contract("D9")
async def test_what_a_deleted_set_leaves_goes_when_its_reclaim_expires_or_returns_with_the_set(lab):
    await lab.create(hosts("ab"))
    for name, hours in (("a", 1), ("b", 2)):
        reclaim = Reclaim(until=lab.cluster.clock.now() + timedelta(hours=hours))
        await lab.change(name, annotations={ANNOTATION_RECLAIM: reclaim.encode()})
    await lab.delete()
    await asyncio.sleep(3500)
    assert (lab.checker.objects(SETS), list(lab.members)) == ([], ["a", "b"])
    await asyncio.sleep(200)
    assert list(lab.members) == ["b"]
    await lab.create(hosts("b"))
    assert lab.machines == {}
    await asyncio.sleep(3600)
    assert list(lab.machines) == ["b"]


@pytest.mark.contract("D4", "D9")
async def test_the_kill_switch_of_the_template_does_not_linger_on_a_name_that_is_kept(lab):
    await lab.create([at("old", 1)])
    await lab.change("old", enabled=False)
    await lab.edit(template={"spec": {"killSwitch": True}})
    await lab.edit(hosts=[at("new", 1)], wait=120)
    assert lent(lab) == {}
    await lab.edit(template={"spec": {"killSwitch": False}}, wait=120)
    assert (lent(lab), lab.trouble) == ({"new": 1}, {"old": "MemberKept"})


@pytest.mark.contract("D9")
async def test_a_stop_stays_with_its_server_when_the_names_are_swapped(lab):
    await lab.create([at("a", 1), at("b", 2)])
    await lab.change("a", killSwitch=True)
    await lab.turn(on=False)
    await lab.edit(hosts=[at("a", 2), at("b", 1)])
    await lab.turn(on=True)
    assert (lent(lab), lab.trouble) == ({}, {"a": "MemberKept", "b": "ServerTakenBack"})
    await lab.change("a", killSwitch=False)
    await asyncio.sleep(120)
    assert (lent(lab), lab.trouble) == ({"a": 2, "b": 1}, {})


@pytest.mark.contract("D5", "D6")
async def test_a_host_that_waits_for_its_server_holds_no_turn(lab):
    await lab.create([at("old", 1)], maxStarting=1, template=template(gracefulShutdownTimeout="10m"))
    await lab.edit(hosts=[at("new", 1), at("b", 2), at("c", 3)], wait=200)
    assert (lent(lab), lab.trouble) == ({"old": 1, "b": 2, "c": 3}, {"new": "WaitingForServer"})
    waiting = lab.members["new"]
    await asyncio.sleep(200)
    assert (lab.members["new"], lab.status["blocked"]) == (waiting, 1)
    await asyncio.sleep(400)
    assert (lent(lab), lab.most_starting, lab.condition("Ready")) == ({"new": 1, "b": 2, "c": 3}, 1, "True")


@pytest.mark.contract("D5")
async def test_hosts_that_never_became_ready_go_last_and_take_turns(lab):
    hanging = [{"name": name, "priority": 200, "infrastructure": {"create": "Never"}} for name in "xy"]
    await lab.create([*hanging, *hosts("ab")], maxStarting=1)
    for _ in range(3):
        await lab.turn(on=False, wait=200)
        await lab.turn(on=True, wait=200)
    assert "".join(lab.created) == "x" + "y" + "abx" + "aby"


@pytest.mark.contract("D3")
async def test_keep_during_grace_takes_back_the_sets_stop_and_no_other(lab):
    await lab.create(hosts("abc"))
    running = dict(lab.machines)
    await lab.change("b", enabled=False)
    await lab.edit(hosts=hosts("c"))
    await lab.edit(whenRemoved="Keep", wait=300)
    assert (lab.machines, lab.set_of("a")) == ({name: running[name] for name in "ac"}, None)


@pytest.mark.contract("D7", "D11")
@pytest.mark.parametrize("first", ["lab", "other"])
async def test_a_host_that_moves_waits_for_its_old_member_and_leaves_its_hours_there(lab, first):
    await lab.client.create(SETS, manifest([], name="other", maxStarting=1))
    await lab.create(hosts("a"), wait=3600)
    for name, listed in sorted({"lab": [], "other": hosts("ab")}.items(), reverse=first == "other"):
        await edit(lab, name, hosts=listed)
        await asyncio.sleep(5)
    status = status_of(lab, "other")
    assert [(note["name"], note["reason"]) for note in status["trouble"]] == [("a", "WaitingForServer")]
    assert (find_condition(status["conditions"], "Stalled"), "b" in lab.machines) == (None, True)
    await asyncio.sleep(GRACE + 60)
    assert (status_of(lab, "other")["ready"], lab.cut_short) == (2, [])
    assert (await totals(lab))["lab"].ready_seconds == pytest.approx(3600, abs=GRACE)


@pytest.mark.contract("D10")
async def test_an_edit_that_removes_more_than_a_quarter_is_warned_of_once_and_at_once(lab):
    await lab.create(hosts("abcdefgh"))
    await lab.edit(hosts=hosts("abcdef"))
    assert await lab.warnings("ManyHostsRemoved") == []
    await lab.edit(hosts=hosts("abcd"), wait=2)
    [message] = await lab.warnings("ManyHostsRemoved")
    assert "2 of 6" in message
    await lab.edit(template={"spec": {"priority": 3}}, wait=300)
    assert await lab.warnings("ManyHostsRemoved") == [message]


@pytest.mark.contract("D6", "D12")
async def test_a_wrong_cluster_shows_while_the_hosts_are_down_and_can_be_corrected(fivespot_cluster):
    async with running_lab(fivespot_cluster, on=False) as lab:
        await lab.create(hosts("ab"), template=template(clusterName="prdo"))
        assert (lab.condition("Ready"), lab.status["notLaunchable"]) == ("False", 2)
        await lab.edit(template={"spec": {"clusterName": "prod"}}, wait=60)
        assert (lab.condition("Ready"), lab.trouble) == ("True", {})
        await lab.turn(on=True)
        assert lab.status["ready"] == 2


@pytest.mark.contract("D12")
async def test_another_cluster_replaces_running_members_with_grace_and_keeps_their_stops(lab):
    await lab.system.add_cluster("default", "batch")
    await lab.create(hosts("ab"), whenRemoved="Keep")
    await lab.change("b", annotations={ANNOTATION_RECLAIM: "{}"})
    running = lab.machines["a"]
    await lab.edit(template={"spec": {"clusterName": "typo"}}, wait=GRACE / 2)
    await lab.edit(template={"spec": {"clusterName": "prod"}}, wait=300)
    assert lab.machines == {"a": running}
    await lab.edit(template={"spec": {"clusterName": "batch"}}, wait=300)
    assert {name: each["spec"]["clusterName"] for name, each in lab.members.items()} == {"a": "batch", "b": "prod"}
    assert (list(lab.machines), lab.cut_short, lab.trouble) == (["a"], [], {"b": "MemberKept"})


@pytest.mark.contract("D11")
async def test_a_dead_host_is_replaced_by_editing_its_entry_and_deleting_its_member(lab):
    await lab.create([at("a", 1, create="Never"), at("b", 2)], template=template(readyTimeout="5m"), wait=400)
    running = lab.machines["b"]
    await lab.edit(hosts=[at("a", 9), at("b", 2)])
    await lab.client.delete(SCHEDULED_MACHINES, Key("default", "a"), uid=lab.members["a"]["metadata"]["uid"])
    await asyncio.sleep(120)
    assert (lent(lab), lab.status["ready"], lab.machines["b"]) == ({"a": 9, "b": 2}, 2, running)
    assert (await totals(lab))["lab"].late_starts == 1


@pytest.mark.contract("D11")
@pytest.mark.parametrize("fault", [Fail(), Reset(after=True), Latency(3.0), Latency(3.0, answer=True)], ids=repr)
async def test_the_totals_of_removed_hosts_count_once_at_every_instant_across_faults_and_restarts(lab, fault):
    await lab.create(hosts("abc"), wait=3600)
    await lab.turn(on=False)
    before = await totals(lab)
    assert before["lab"].handbacks == 3
    lab.cluster.faults.add(Rule(fault, verb="patch", resource=f"{SETS.plural}/status", probability=0.5))
    lab.cluster.faults.add(Rule(fault, verb="delete", resource=SCHEDULED_MACHINES.plural, times=1))
    await lab.edit(hosts=hosts("az"), wait=0)
    for step in range(24):
        await asyncio.sleep(0.1 * step)
        assert await totals(lab) == before
        if step % 4 == 3:
            await lab.managers.kill("fleet")
            await lab.managers.start("fleet")
    lab.cluster.faults.clear()
    await asyncio.sleep(120)
    assert (list(lab.members), await totals(lab), list(lab.status["formerHosts"])) == (["a", "z"], before, ["total"])


@pytest.mark.contract("D11")
@pytest.mark.parametrize("spec", [{"hosts": hosts("a")}, {"whenRemoved": "Keep"}], ids=["listed again", "let go"])
async def test_a_member_that_stays_after_all_is_not_counted_as_a_former_host(lab, spec):
    await lab.create(hosts("a"), wait=600)
    await lab.turn(on=False)
    before = (await totals(lab))["lab"]
    lab.cluster.faults.add(Rule(Fail(), verb="delete", resource=SCHEDULED_MACHINES.plural))
    await lab.edit(hosts=[], wait=5)
    await lab.edit(**spec, wait=60)
    assert (reduce(Totals.plus, (await totals(lab)).values()), lab.status.get("formerHosts")) == (before, None)


@pytest.mark.contract("D11")
async def test_the_totals_of_a_deleted_sets_hosts_go_to_the_set_that_lists_them(lab):
    await lab.create(hosts("ab"), wait=600)
    await lab.turn(on=False)
    before = (await totals(lab))["lab"]
    await lab.client.create(SETS, manifest(hosts("ab"), name="next"))
    await lab.delete()
    await asyncio.sleep(60)
    assert (await totals(lab), lab.members["a"]["metadata"]["labels"][names.LABEL_SET]) == ({"next": before}, "next")
