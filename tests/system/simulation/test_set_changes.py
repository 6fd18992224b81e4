"""Hosts that are renamed, moved, replaced or removed: what becomes of their servers, stops and totals."""

import asyncio
from datetime import timedelta
from functools import reduce

import pytest

from fivespot.api import names
from fivespot.cli.daily.report.records import read_records
from fivespot.cli.shared.cluster.session import Session
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, Reclaim
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.history.outcomes import Totals
from fivespot.lending.bookings import new_reclaim
from fivespot.runtime import Key, find_condition, merge_patch
from fivespot.runtime.objects import Selector
from fivespot.testing.faults import Fail, Latency, Reset, Rule
from fivespot.views.report.rows import build_report
from support.fleet import SCHEDULED_MACHINES, SWITCHES, add_switch
from support.lab import GRACE, at, change, host_notes, hosts, manifest, template, warnings

from .witness import lent, members, running_lab, set_of

BLOCKS = {
    "kill switch": ({"killSwitch": True}, {"killSwitch": False}),
    "reclaim": ({"annotations": {ANNOTATION_RECLAIM: "{}"}}, {"annotations": {ANNOTATION_RECLAIM: None}}),
    "emergency": ({"annotations": {ANNOTATION_EMERGENCY: "{}"}}, {"annotations": {ANNOTATION_EMERGENCY: None}}),
}


@pytest.fixture
async def rig(fivespot_cluster):
    async with running_lab(fivespot_cluster) as running:
        yield running


def status_of(rig, name):
    return next(each["status"] for each in rig.probe.checker.objects(SETS) if each["metadata"]["name"] == name)


async def edit(rig, name, **spec):
    await rig.client.patch(SETS, Key("default", name), merge_patch({"spec": spec}))


async def totals(rig):
    """The rows of ``fivespot report --by set``."""
    records = await read_records(Session(rig.cluster.connect("report")), "default", Selector())
    return {row.name: row.totals for row in build_report(records, None, "set", rig.cluster.clock.now()).rows}


@pytest.mark.contract("D1")
async def test_the_id_of_a_host_reaches_its_member(rig):
    rig.create(hosts=[{"name": "a", "hostID": "SN-1"}, {"name": "b"}])
    await asyncio.sleep(5)
    assert [each["spec"].get("hostID") for each in members(rig).values()] == ["SN-1", None]
    rig.edit(hosts=[{"name": "a"}, {"name": "b", "hostID": "SN-2"}])
    await asyncio.sleep(10)
    assert [each["spec"].get("hostID") for each in members(rig).values()] == [None, "SN-2"]


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("D9")
@pytest.mark.parametrize("block", BLOCKS)
async def test_a_server_that_is_taken_back_stays_so_when_its_set_is_replaced(rig, block):
    begin, end = BLOCKS[block]
    rig.create(hosts=[at("a", 1), at("b", 2), at("c", 3)])
    await asyncio.sleep(120)
    rig.active(False)
    await asyncio.sleep(300)
    for name in "ab":
        change(rig, name, **begin)
    rig.active(True)
    await asyncio.sleep(300)
    await rig.client.create(SETS, manifest([at("a", 1), at("renamed", 2), at("c", 3)], name="next"))
    rig.delete()
    rig = rig.named("next")
    await asyncio.sleep(400)
    assert [each["metadata"]["name"] for each in rig.probe.checker.objects(SETS)] == ["next"]
    assert (lent(rig), host_notes(rig)) == ({"c": 3}, dict.fromkeys(("a", "renamed"), "ServerTakenBack"))
    assert (rig.status["blocked"], rig.condition("Stalled").get("status")) == (2, None)
    assert rig.status["message"] == "1 of 1 ready, 2 blocked"
    await rig.probe.managers.kill("fleet")
    for name in "ab":
        change(rig, name, **end)
    await rig.probe.managers.start("fleet")
    await asyncio.sleep(60)
    assert lent(rig) == {"a": 1, "renamed": 2, "c": 3}
    assert {set_of(rig, name) for name in members(rig)} == {"next"}


@pytest.mark.contract("D9")
async def test_what_a_deleted_set_leaves_goes_when_its_reclaim_expires_or_returns_with_the_set(rig):
    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    for name, hours in (("a", 1), ("b", 2)):
        reclaim = Reclaim(until=rig.cluster.clock.now() + timedelta(hours=hours))
        change(rig, name, annotations={ANNOTATION_RECLAIM: reclaim.encode()})
    rig.delete()
    await asyncio.sleep(3500)
    assert (rig.probe.checker.objects(SETS), list(members(rig))) == ([], ["a", "b"])
    await asyncio.sleep(200)
    assert list(members(rig)) == ["b"]
    rig.create(hosts=hosts("b"))
    await asyncio.sleep(120)
    assert rig.probe.machines == {}
    await asyncio.sleep(3600)
    assert list(rig.probe.machines) == ["b"]


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("D9", "B13.5")
@pytest.mark.parametrize("change_of_name", ["renamed host", "replaced set"])
async def test_a_booking_outlasts_the_name_that_it_was_made_under(rig, change_of_name):
    rig.create(hosts=[at("old", 1)])
    await asyncio.sleep(120)
    now = rig.cluster.clock.now()
    booking = new_reclaim("ana", now, start=now + timedelta(hours=1), until=now + timedelta(hours=2))
    change(rig, "old", annotations={booking.key: booking.encode()})
    if change_of_name == "renamed host":
        rig.edit(hosts=[at("new", 1)])
    else:
        rig.delete()
        await rig.client.create(SETS, manifest([at("new", 1)], name="next"))
    for active, seconds, expected in (
        (True, 1800, {"new": 1}),
        (False, 1700, {}),
        (True, 3600, {}),
        (True, 300, {"new": 1}),
    ):
        rig.active(active)
        await asyncio.sleep(seconds)
        assert lent(rig) == expected
    assert list(members(rig)) == ["new"]


@pytest.mark.contract("D1")
async def test_the_owners_of_a_host_replace_those_of_the_template(rig):
    rig.create(hosts=[{"name": "a", "owners": {"users": ["ana"]}}, {"name": "b"}])
    rig.edit(template={"spec": {"owners": {"groups": ["lab"]}}})
    await asyncio.sleep(10)
    assert [each["spec"]["owners"] for each in members(rig).values()] == [{"users": ["ana"]}, {"groups": ["lab"]}]


@pytest.mark.long
@pytest.mark.contract("D4", "D9")
async def test_the_kill_switch_of_the_template_does_not_linger_on_a_name_that_is_kept(rig):
    rig.create(hosts=[at("old", 1)])
    await asyncio.sleep(120)
    change(rig, "old", enabled=False)
    rig.edit(template={"spec": {"killSwitch": True}})
    await asyncio.sleep(10)
    rig.edit(hosts=[at("new", 1)])
    await asyncio.sleep(120)
    assert lent(rig) == {}
    rig.edit(template={"spec": {"killSwitch": False}})
    await asyncio.sleep(120)
    assert (lent(rig), host_notes(rig)) == ({"new": 1}, {"old": "MemberKept"})


@pytest.mark.long
@pytest.mark.contract("D5.1", "D6")
async def test_a_host_that_waits_for_its_server_holds_no_slot(rig):
    rig.create(hosts=[at("old", 1)], maxStarting=1, template=template(gracefulShutdownTimeout="10m"))
    await asyncio.sleep(120)
    rig.edit(hosts=[at("new", 1), at("b", 2), at("c", 3)])
    await asyncio.sleep(200)
    assert (lent(rig), host_notes(rig)) == ({"old": 1, "b": 2, "c": 3}, {"new": "WaitingForServer"})
    waiting = members(rig)["new"]
    await asyncio.sleep(200)
    assert (members(rig)["new"], rig.status["blocked"]) == (waiting, 1)
    await asyncio.sleep(400)
    assert (lent(rig), rig.probe.most_starting, rig.condition("Ready").get("status")) == (
        {"new": 1, "b": 2, "c": 3},
        1,
        "True",
    )


@pytest.mark.long
@pytest.mark.contract("D5")
async def test_hosts_that_never_became_ready_go_last_and_rotate(rig):
    hanging = [{"name": name, "priority": 200, "infrastructure": {"create": "Never"}} for name in "xy"]
    rig.create(hosts=[*hanging, *hosts("ab")], maxStarting=1)
    await asyncio.sleep(120)
    for _ in range(3):
        rig.active(False)
        await asyncio.sleep(200)
        rig.active(True)
        await asyncio.sleep(200)
    assert "".join(rig.probe.created) == "x" + "y" + "abx" + "aby"


@pytest.mark.contract("D3")
async def test_keep_during_grace_takes_back_the_sets_stop_and_no_other(rig):
    rig.create(hosts=hosts("abc"))
    await asyncio.sleep(120)
    running = dict(rig.probe.machines)
    change(rig, "b", enabled=False)
    rig.edit(hosts=hosts("c"))
    await asyncio.sleep(10)
    rig.edit(whenRemoved="Keep")
    await asyncio.sleep(300)
    assert (rig.probe.machines, set_of(rig, "a")) == ({name: running[name] for name in "ac"}, None)


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("D7", "D11")
@pytest.mark.parametrize("first", ["lab", "other"])
async def test_a_host_that_moves_waits_for_its_old_member_and_leaves_its_hours_there(rig, first):
    await rig.client.create(SETS, manifest([], name="other", maxStarting=1))
    rig.create(hosts=hosts("a"))
    await asyncio.sleep(3600)
    for name, listed in sorted({"lab": [], "other": hosts("ab")}.items(), reverse=first == "other"):
        await edit(rig, name, hosts=listed)
        await asyncio.sleep(5)
    status = status_of(rig, "other")
    assert [(note["name"], note["reason"]) for note in status["trouble"]] == [("a", "WaitingForServer")]
    assert (find_condition(status["conditions"], "Stalled"), "b" in rig.probe.machines) == (None, True)
    await asyncio.sleep(GRACE + 60)
    assert (status_of(rig, "other")["ready"], rig.probe.cut_short) == (2, [])
    assert (await totals(rig))["lab"].ready_seconds == pytest.approx(3600, abs=GRACE)


@pytest.mark.long
@pytest.mark.contract("D10")
async def test_an_edit_that_removes_more_than_a_quarter_is_warned_of_once_and_at_once(rig):
    rig.create(hosts=hosts("abcdefgh"))
    await asyncio.sleep(120)
    rig.edit(hosts=hosts("abcdef"))
    await asyncio.sleep(10)
    assert warnings(rig, "ManyHostsRemoved") == []
    rig.edit(hosts=hosts("abcd"))
    await asyncio.sleep(2)
    [message] = warnings(rig, "ManyHostsRemoved")
    assert "2 of 6" in message
    rig.edit(template={"spec": {"priority": 3}})
    await asyncio.sleep(300)
    assert warnings(rig, "ManyHostsRemoved") == [message]


@pytest.mark.contract("D6", "D12")
async def test_a_wrong_cluster_shows_while_the_hosts_are_down_and_can_be_corrected(fivespot_cluster):
    async with running_lab(fivespot_cluster, on=False) as rig:
        rig.create(hosts=hosts("ab"), template=template(clusterName="prdo"))
        await asyncio.sleep(120)
        assert (rig.condition("Ready").get("status"), rig.status["notLaunchable"]) == ("False", 2)
        rig.edit(template={"spec": {"clusterName": "prod"}})
        await asyncio.sleep(60)
        assert (rig.condition("Ready").get("status"), host_notes(rig)) == ("True", {})
        rig.active(True)
        await asyncio.sleep(300)
        assert rig.status["ready"] == 2


@pytest.mark.contract("D12")
async def test_another_cluster_replaces_running_members_with_grace_and_keeps_their_stops(rig):
    await rig.system.add_cluster("default", "batch")
    rig.create(hosts=hosts("ab"), whenRemoved="Keep")
    await asyncio.sleep(120)
    change(rig, "b", annotations={ANNOTATION_RECLAIM: "{}"})
    running = rig.probe.machines["a"]
    rig.edit(template={"spec": {"clusterName": "typo"}})
    await asyncio.sleep(GRACE / 2)
    rig.edit(template={"spec": {"clusterName": "prod"}})
    await asyncio.sleep(300)
    assert rig.probe.machines == {"a": running}
    rig.edit(template={"spec": {"clusterName": "batch"}})
    await asyncio.sleep(300)
    assert {name: each["spec"]["clusterName"] for name, each in members(rig).items()} == {"a": "batch", "b": "prod"}
    assert (list(rig.probe.machines), rig.probe.cut_short, host_notes(rig)) == (["a"], [], {"b": "MemberKept"})


@pytest.mark.long
@pytest.mark.contract("D11")
async def test_a_dead_host_is_replaced_by_editing_its_entry_and_deleting_its_member(rig):
    rig.create(hosts=[at("a", 1, create="Never"), at("b", 2)], template=template(readyTimeout="5m"))
    await asyncio.sleep(400)
    running = rig.probe.machines["b"]
    rig.edit(hosts=[at("a", 9), at("b", 2)])
    await asyncio.sleep(10)
    await rig.client.delete(SCHEDULED_MACHINES, Key("default", "a"), uid=members(rig)["a"]["metadata"]["uid"])
    await asyncio.sleep(120)
    assert (lent(rig), rig.status["ready"], rig.probe.machines["b"]) == ({"a": 9, "b": 2}, 2, running)
    assert (await totals(rig))["lab"].late_starts == 1


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("D11")
@pytest.mark.parametrize("fault", [Fail(), Reset(after=True), Latency(3.0), Latency(3.0, answer=True)], ids=repr)
async def test_the_totals_of_removed_hosts_count_once_at_every_instant_across_faults_and_restarts(rig, fault):
    rig.create(hosts=hosts("abc"))
    await asyncio.sleep(3600)
    rig.active(False)
    await asyncio.sleep(300)
    before = await totals(rig)
    assert before["lab"].handbacks == 3
    rig.cluster.faults.add(Rule(fault, verb="patch", resource=f"{SETS.plural}/status", probability=0.5))
    rig.cluster.faults.add(Rule(fault, verb="delete", resource=SCHEDULED_MACHINES.plural, times=1))
    rig.edit(hosts=hosts("az"))
    for step in range(24):
        await asyncio.sleep(0.1 * step)
        assert await totals(rig) == before
        if step % 4 == 3:
            await rig.probe.managers.kill("fleet")
            await rig.probe.managers.start("fleet")
    rig.cluster.faults.clear()
    await asyncio.sleep(120)
    assert (list(members(rig)), await totals(rig), list(rig.status["formerHosts"])) == (["a", "z"], before, ["total"])


@pytest.mark.contract("D11")
@pytest.mark.parametrize("spec", [{"hosts": hosts("a")}, {"whenRemoved": "Keep"}], ids=["listed again", "let go"])
async def test_a_member_that_stays_after_all_is_not_counted_as_a_former_host(rig, spec):
    rig.create(hosts=hosts("a"))
    await asyncio.sleep(600)
    rig.active(False)
    await asyncio.sleep(300)
    before = (await totals(rig))["lab"]
    rig.cluster.faults.add(Rule(Fail(), verb="delete", resource=SCHEDULED_MACHINES.plural))
    rig.edit(hosts=[])
    await asyncio.sleep(5)
    rig.edit(**spec)
    await asyncio.sleep(60)
    assert (reduce(Totals.plus, (await totals(rig)).values()), rig.status.get("formerHosts")) == (before, None)


@pytest.mark.contract("D11")
async def test_the_totals_of_a_deleted_sets_hosts_go_to_the_set_that_lists_them(rig):
    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(600)
    rig.active(False)
    await asyncio.sleep(300)
    before = (await totals(rig))["lab"]
    await rig.client.create(SETS, manifest(hosts("ab"), name="next"))
    rig.delete()
    await asyncio.sleep(60)
    assert (await totals(rig), members(rig)["a"]["metadata"]["labels"][names.LABEL_SET]) == ({"next": before}, "next")


@pytest.mark.long
@pytest.mark.contract("D11")
async def test_the_totals_of_a_deleted_sets_hosts_follow_their_servers_to_siblings(rig):
    rig.create(hosts=[at("a", 1), at("b", 2) | {"hostID": "SN-2"}, at("c", 3)])
    await asyncio.sleep(600)
    rig.active(False)
    await asyncio.sleep(300)
    await rig.client.create(SETS, manifest([at("x", 1), at("y", 9) | {"hostID": "SN-2"}], name="next"))
    await rig.client.create(SETS, manifest([at("z", 3, port=2222)], name="apart"))
    rig.delete()
    await asyncio.sleep(60)
    assert {name: each.handbacks for name, each in (await totals(rig)).items()} == {"next": 2, "apart": 0}


@pytest.mark.contract("D13")
async def test_an_edit_of_the_drain_reaches_a_host_that_is_off_the_list_unless_it_has_its_own(rig):
    async def drains_after(timeout, listed):
        rig.edit(template=template(gracefulShutdownTimeout="2h", nodeDrainTimeout=timeout), hosts=hosts(listed))
        await asyncio.sleep(60)
        return [members(rig)[name]["spec"]["nodeDrainTimeout"] for name in "abc"]

    rig.create(hosts=hosts("abc"))
    await drains_after("4h", "abc")
    await drains_after("4h", "a")
    change(rig, "c", nodeDrainTimeout="90m")
    assert await drains_after("20m", "a") == ["20m", "20m", "90m"]
    assert await drains_after("7m", "a") == ["7m", "7m", "90m"]
    assert await drains_after("4h", "ab") == ["4h", "4h", "90m"]


@pytest.mark.contract("D1", "D5.2")
async def test_a_host_follows_its_own_schedule_and_holds_no_slot_while_that_is_closed(rig):
    await add_switch(rig.system, "own", enabled=False)
    own = {"name": "a", "priority": 200, "schedule": template()["spec"]["schedule"] | {"name": "own"}}
    rig.create(hosts=[own, *hosts("bc")], maxStarting=1)
    await asyncio.sleep(200)
    assert (rig.probe.created, rig.status["ownSchedules"], rig.state("Ready")[0]) == (["b", "c"], 1, "True")
    rig.active(False)
    rig.edit(hosts=[own | {"priority": 1}, *hosts("bc")])
    await asyncio.sleep(200)
    rig.of(SWITCHES, "own").edit(enabled=True)
    await asyncio.sleep(60)
    assert (list(rig.probe.machines), rig.probe.most_starting, host_notes(rig)) == (["a"], 1, {})
    rig.edit(hosts=hosts("abc"))
    await asyncio.sleep(200)
    assert (rig.probe.machines, rig.status.get("ownSchedules")) == ({}, None)
