"""What a ScheduledMachineSet does to its hosts, on the whole system in virtual time."""

import asyncio
from datetime import timedelta
from itertools import pairwise

import pytest

from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_RECLAIM, Reclaim
from fivespot.controllers.scheduledmachine import ActivationLimits, Restrictions
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.runtime import Key, find_condition
from fivespot.runtime.objects import replace
from fivespot.testing.clusterapi import SIMULATED
from fivespot.testing.faults import Fail, Rule
from support.fleet import SCHEDULED_MACHINES, add_machine
from support.lab import GRACE, KEY, change, host_notes, hosts, manifest, template

from .witness import members, running_lab, set_of

STOPS = {
    "a": {"enabled": False},
    "b": {"killSwitch": True},
    "c": {"annotations": {ANNOTATION_RECLAIM: "{}"}},
    "d": {"annotations": {names.ANNOTATION_PAUSED: ""}},
}


@pytest.fixture
async def rig(fivespot_cluster):
    async with running_lab(fivespot_cluster) as running:
        yield running


@pytest.mark.contract("D1")
async def test_each_host_gets_the_template_with_its_own_entry_over_it(rig):
    shared = template() | {"metadata": {"labels": {"rack": "1", "team": "x"}, "annotations": {"note": "hi"}}}
    shared["spec"]["infrastructureSpec"]["spec"] = {"failure": "no", "node": {"labels": {"p": "1"}, "ready": True}}
    own = {
        "name": "b",
        "priority": 90,
        "labels": {"rack": "2", names.LABEL_SET: "other"},
        "bootstrap": {"createAfterSeconds": 1, "kind": "Secret"},
        "infrastructure": {"failure": None, "node": {"labels": {"q": "2"}}},
    }
    rig.create(hosts=[{"name": "a"}, own], template=shared)
    await asyncio.sleep(120)
    a, b = members(rig)["a"], members(rig)["b"]
    assert a["spec"]["infrastructureSpec"] == shared["spec"]["infrastructureSpec"]
    assert b["spec"]["infrastructureSpec"]["spec"] == {"node": {"labels": {"p": "1", "q": "2"}, "ready": True}}
    assert (a["spec"]["priority"], b["spec"]["priority"]) == (50, 90)
    assert b["spec"]["bootstrapSpec"]["kind"] == SIMULATED.bootstrap.kind
    assert b["metadata"]["labels"] == {"rack": "2", "team": "x", names.LABEL_SET: "lab"}
    assert b["metadata"]["annotations"]["note"] == "hi"
    assert (rig.status["message"], rig.condition("Ready").get("status")) == ("2 of 2 ready", "True")

    change(rig, "a", labels={"mine": "yes"})
    rig.edit(template={"metadata": {"labels": {"team": None}, "annotations": None}})
    await asyncio.sleep(10)
    assert members(rig)["a"]["metadata"]["labels"] == {"rack": "1", "mine": "yes", names.LABEL_SET: "lab"}
    assert "note" not in members(rig)["a"]["metadata"]["annotations"]


@pytest.mark.contract("D2", "D6")
async def test_an_edit_writes_only_what_it_changes_and_waits_for_the_next_activation(rig):
    rig.create(hosts=hosts("abc"))
    await asyncio.sleep(120)
    running, versions = dict(rig.probe.machines), {k: v["metadata"]["resourceVersion"] for k, v in members(rig).items()}
    rig.edit(hosts=[{"name": "c"}, {"name": "b", "infrastructure": {"failure": "new"}}, {"name": "a"}])
    await asyncio.sleep(10)
    await rig.probe.managers.kill("fleet")
    await rig.probe.managers.start("fleet")
    await asyncio.sleep(600)
    assert [k for k, v in members(rig).items() if v["metadata"]["resourceVersion"] != versions[k]] == ["b"]
    assert (rig.probe.machines, rig.status["outdated"]) == (running, 1)
    rig.active(False)
    await asyncio.sleep(300)
    assert (rig.status["wanted"], rig.status["ready"], rig.condition("Ready").get("status")) == (0, 0, "True")
    rig.active(True)
    await asyncio.sleep(300)
    assert (await rig.client.get(SIMULATED.machine, Key("default", "b"))).decode()["spec"]["failure"] == "new"
    assert (rig.status["ready"], rig.status["outdated"]) == (3, 0)


@pytest.mark.contract("D2")
async def test_an_edit_of_a_member_is_shown_and_lasts_until_the_set_changes_that_host(rig):
    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    change(rig, "a", priority=7)
    rig.edit(hosts=[{"name": "a"}, {"name": "b", "priority": 1}])
    await asyncio.sleep(600)
    assert (members(rig)["a"]["spec"]["priority"], host_notes(rig)) == (7, {"a": "MemberEdited"})
    change(rig, "a", annotations={names.ANNOTATION_SET_APPLIED: None})
    await asyncio.sleep(5)
    assert (members(rig)["a"]["spec"]["priority"], host_notes(rig)) == (50, {})
    change(rig, "a", priority=7)
    rig.edit(template={"spec": {"nodeDrainTimeout": "1m"}})
    await asyncio.sleep(10)
    assert members(rig)["a"]["spec"]["priority"] == 50


@pytest.mark.contract("D3")
async def test_a_truncated_list_takes_hosts_down_with_grace_and_within_the_limit(fivespot_cluster):
    async with running_lab(fivespot_cluster, max_deletions_per_minute=1) as rig:
        rig.create(hosts=hosts("abcd"))
        await asyncio.sleep(120)
        cut = rig.cluster.elapsed
        rig.edit(hosts=hosts("a"))
        await asyncio.sleep(10)
        assert (rig.status["removing"], rig.condition("Ready").get("status")) == (3, "False")
        await asyncio.sleep(600)
        times = sorted(rig.probe.deleted.values())
        assert times[0] >= cut + GRACE - 1
        assert all(later - earlier >= 59 for earlier, later in pairwise(times))
        assert (list(members(rig)), list(rig.probe.machines), rig.probe.cut_short) == (["a"], ["a"], [])


@pytest.mark.contract("D4")
async def test_a_member_that_is_reclaimed_just_before_its_deletion_stays(rig):
    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    reclaim = {ANNOTATION_RECLAIM: "{}"}
    race = rig.before("delete", "scheduledmachines", lambda: change(rig, "b", annotations=reclaim), manager="fleet")
    rig.edit(hosts=hosts("a"))
    await asyncio.sleep(300)
    assert (race.done, sorted(members(rig)), host_notes(rig)) == (True, ["a", "b"], {"b": "MemberKept"})


@pytest.mark.long
@pytest.mark.contract("D3")
async def test_a_list_that_returns_within_grace_touches_no_machine(rig):
    rig.create(hosts=hosts("abc"))
    await asyncio.sleep(120)
    running = dict(rig.probe.machines)
    rig.edit(hosts=[])
    await asyncio.sleep(GRACE / 2)
    rig.edit(hosts=hosts("abc"))
    await asyncio.sleep(600)
    assert (rig.probe.machines, rig.probe.deleted) == (running, {})


@pytest.mark.contract("D3")
@pytest.mark.parametrize("propagation", ["Background", "Foreground"])
async def test_deleting_the_set_gives_the_same_grace_and_applies_no_later_edit(rig, propagation):
    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    begun = rig.cluster.elapsed
    rig.delete(propagation=propagation)
    rig.edit(hosts=hosts("abz"), template={"spec": {"gracefulShutdownTimeout": "0s"}})
    await asyncio.sleep(310)
    assert min(rig.probe.deleted.values()) >= begun + GRACE - 1
    assert (rig.probe.checker.objects(SETS), members(rig), rig.probe.cut_short, rig.probe.created) == (
        [],
        {},
        [],
        ["a", "b"],
    )


@pytest.mark.contract("D3")
async def test_a_set_whose_members_are_invalid_can_be_deleted(rig):
    rig.create(hosts=hosts("a"), template=template(bootstrapSpec=template()["spec"]["infrastructureSpec"]))
    await asyncio.sleep(120)
    assert host_notes(rig) == {"a": "ReferencesInvalid"}
    rig.delete()
    await asyncio.sleep(60)
    assert (rig.probe.checker.objects(SETS), members(rig)) == ([], {})


@pytest.mark.contract("D3")
async def test_hosts_that_are_kept_go_on_without_the_set(rig):
    rig.create(hosts=hosts("ab"), whenRemoved="Keep", maxStarting=1)
    await asyncio.sleep(120)
    running = dict(rig.probe.machines)
    rig.delete()
    await asyncio.sleep(300)
    assert (rig.probe.checker.objects(SETS), rig.probe.machines, set_of(rig, "a")) == ([], running, None)
    rig.active(False)
    await asyncio.sleep(300)
    rig.active(True)
    await asyncio.sleep(300)
    assert rig.probe.machines.keys() == running.keys()


async def test_a_deleted_member_returns_unless_clusterctl_has_moved_it(rig):
    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    change(rig, "a", annotations={"clusterctl.cluster.x-k8s.io/delete-for-move": ""})
    for name, member in members(rig).items():
        await rig.client.delete(SCHEDULED_MACHINES, Key("default", name), uid=member["metadata"]["uid"])
    await asyncio.sleep(300)
    assert (list(members(rig)), list(rig.probe.machines)) == (["b"], ["b"])


async def test_a_namespace_with_a_set_can_be_deleted(rig):
    await rig.cluster.namespace("team")
    await rig.client.create(SETS, manifest(hosts("ab"), "team"))
    await asyncio.sleep(30)
    assert len(members(rig)) == 2
    await rig.client.raw("DELETE", "/api/v1/namespaces/team")
    await asyncio.sleep(60)
    assert (rig.probe.checker.objects(SETS), members(rig)) == ([], {})


@pytest.mark.contract("D1")
async def test_a_set_that_is_restored_with_another_uid_finds_its_members(rig):
    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    running, written = dict(rig.probe.machines), len(rig.probe.spec_writes)
    await rig.probe.managers.kill("fleet")
    await rig.client.raw(
        "PATCH",
        f"/apis/{SETS.api_version}/namespaces/default/{SETS.plural}/{KEY.name}",
        body=b'{"metadata": {"finalizers": null}}',
        headers={"Content-Type": "application/merge-patch+json"},
    )
    rig.delete()
    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    await rig.probe.managers.start("fleet")
    await asyncio.sleep(300)
    assert (rig.probe.machines, len(rig.probe.spec_writes), rig.status["ready"]) == (running, written, 2)


@pytest.mark.contract("D4")
async def test_nothing_that_the_set_does_undoes_a_stop_on_a_member(fivespot_cluster):
    async with running_lab(fivespot_cluster, on=False) as rig:
        rig.create(hosts=hosts("abcde"))
        await asyncio.sleep(120)
        for name, stop in STOPS.items():
            change(rig, name, **stop)
        rig.active(True)
        await asyncio.sleep(300)
        rig.edit(template={"spec": {"enabled": False, "killSwitch": True}})
        await asyncio.sleep(300)
        assert rig.probe.machines == {}
        rig.edit(template={"spec": {"enabled": True, "killSwitch": False, "priority": 1}})
        await asyncio.sleep(300)
        rig.edit(hosts=[])
        await asyncio.sleep(600)
        assert host_notes(rig) == dict.fromkeys("abcd", "MemberKept")
        rig.edit(hosts=hosts("abcde"))
        await asyncio.sleep(300)
        assert rig.probe.created == ["e", "e", "e"]
        change(rig, "d", annotations={names.ANNOTATION_PAUSED: None})
        rig.delete()
        await asyncio.sleep(600)
        assert (rig.probe.checker.objects(SETS), list(members(rig))) == ([], ["b", "c"])


@pytest.mark.long
@pytest.mark.contract("D4")
async def test_a_removed_host_goes_when_its_reclaim_ends(rig):
    rig.create(hosts=hosts("a"))
    await asyncio.sleep(120)
    reclaim = Reclaim(until=rig.cluster.clock.now() + timedelta(hours=1))
    change(rig, "a", annotations={ANNOTATION_RECLAIM: reclaim.encode()})
    rig.edit(hosts=[])
    await asyncio.sleep(3500)
    assert list(members(rig)) == ["a"]
    await asyncio.sleep(200)
    assert members(rig) == {}


@pytest.mark.contract("D7")
async def test_an_existing_machine_is_adopted_only_when_asked_and_keeps_running(rig):
    for name, spec in {"a": {}, "b": {"enabled": False}, "c": {"clusterName": "other"}}.items():
        await add_machine(rig.system, name, "nights", kind="ManualSchedule", **spec)
    await rig.client.create(SETS, manifest(hosts("d"), name="other"))
    await asyncio.sleep(120)
    running = dict(rig.probe.machines)
    rig.create(hosts=hosts("abcde"))
    await asyncio.sleep(120)
    [status] = [each["status"] for each in rig.probe.checker.objects(SETS) if each["metadata"]["name"] == "lab"]
    assert [(note["name"], note["reason"]) for note in status["trouble"]] == [(n, "MemberNameTaken") for n in "abcd"]
    assert (status["ready"], status["notLaunchable"], set_of(rig, "a")) == (1, 4, None)
    assert status["message"] == "1 of 1 ready, 4 not launchable"
    rig.edit(adopt=True)
    await asyncio.sleep(300)
    assert [set_of(rig, name) for name in "abcd"] == ["lab", "lab", None, "other"]
    assert members(rig)["a"]["spec"]["gracefulShutdownTimeout"] == f"{GRACE}s"
    assert (running.items() <= rig.probe.machines.items(), "b" in rig.probe.machines, rig.probe.deleted) == (
        True,
        False,
        {},
    )


@pytest.mark.contract("D5")
async def test_hosts_start_a_few_at_a_time_by_priority_at_every_opening(fivespot_cluster):
    async with running_lab(fivespot_cluster, on=False) as rig:
        rig.create(hosts=[{"name": name, "priority": rank} for rank, name in enumerate("abcdef")], maxStarting=2)
        await asyncio.sleep(120)
        for _ in range(2):
            rig.probe.created.clear()
            rig.active(True)
            await asyncio.sleep(10)
            assert (rig.status["wanted"], rig.status["waiting"]) == (6, 4)
            await asyncio.sleep(300)
            assert [set(rig.probe.created[at : at + 2]) for at in (0, 2, 4)] == [set("fe"), set("dc"), set("ba")]
            rig.active(False)
            await asyncio.sleep(300)
        assert rig.probe.most_starting == 2
        rig.edit(maxStarting=None)
        await asyncio.sleep(10)
        rig.active(True)
        await asyncio.sleep(300)
        assert rig.probe.most_starting == 6


@pytest.mark.long
@pytest.mark.contract("D5", "D5.1", "D6")
@pytest.mark.parametrize(("failure", "within"), [("Invalid", 200), ("Fail", 400), ("Never", 900)])
async def test_a_host_that_fails_does_not_hold_the_others_up(rig, failure, within):
    broken = {"name": "a", "priority": 200, "infrastructure": {"create": failure}}
    rig.probe.failing = {"a"}
    rig.create(hosts=[broken, *hosts("bc")], maxStarting=1, template=template(readyTimeout="10m"))
    await asyncio.sleep(within)
    assert (rig.status["wanted"], rig.status["ready"], rig.probe.most_starting) == (3, 2, 1)
    assert failure == "Never" or list(host_notes(rig)) == ["a"]


@pytest.mark.long
@pytest.mark.contract("D5")
async def test_hosts_whose_creation_keeps_failing_rotate_slowly_and_recover_within_the_limit(rig):
    class BrokenWebhook:
        sent = 0

        async def apply(self, request, handler):
            if b"unlucky" not in request.body:
                return await handler(request)
            self.sent += 1
            return await Fail().apply(request, handler)

    rig.cluster.faults.add(Rule(webhook := BrokenWebhook(), verb="create", resource=SIMULATED.bootstrap.plural))
    unlucky = [{"name": name, "priority": 200, "bootstrap": {"failure": "unlucky"}} for name in "ab"]
    rig.create(hosts=[*unlucky, *hosts("cd")], maxStarting=1)
    await asyncio.sleep(600)
    assert (rig.status["ready"], webhook.sent < 200) == (2, True)
    rig.cluster.faults.clear()
    await asyncio.sleep(300)
    assert (rig.status["ready"], rig.probe.most_starting) == (4, 1)


@pytest.mark.contract("D6.1")
async def test_a_refused_edit_is_reported_without_its_values_and_does_not_block_the_kill_switch(rig):
    class RefuseEdits:
        async def apply(self, request, handler):
            refusal = Fail(403, message="hunter2 is a bad password")
            return await (refusal.apply(request, handler) if b"hunter2" in request.body else handler(request))

    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    rig.cluster.faults.add(Rule(RefuseEdits(), verb="patch", resource=SCHEDULED_MACHINES.plural))
    rig.edit(hosts=[{"name": "a", "bootstrap": {"failure": "hunter2"}}, {"name": "b"}])
    await asyncio.sleep(10)
    assert (host_notes(rig), rig.condition("Stalled").get("status")) == ({"a": "MemberRefused"}, "True")
    assert "hunter2" not in str(rig.status)
    rig.edit(template={"spec": {"killSwitch": True}})
    await asyncio.sleep(60)
    assert rig.probe.machines == {}
    rig.cluster.faults.clear()
    await asyncio.sleep(120)
    assert (host_notes(rig), rig.condition("Ready").get("status")) == ({}, "True")


@pytest.mark.contract("D6.1")
async def test_a_write_that_a_webhook_undoes_is_reported_and_not_repeated_at_once(rig):
    class KeepEnabled:
        sent = 0

        async def apply(self, request, handler):
            self.sent += b'"enabled":false' in request.body
            return await handler(replace(request, body=request.body.replace(b'"enabled":false', b'"enabled":true')))

    rig.create(hosts=hosts("a"))
    await asyncio.sleep(120)
    rig.cluster.faults.add(Rule(webhook := KeepEnabled(), verb="patch", resource=SCHEDULED_MACHINES.plural))
    rig.edit(hosts=[])
    await asyncio.sleep(100)
    assert (0 < webhook.sent < 5, host_notes(rig)) == (True, {"a": "MemberRefused"})


@pytest.mark.long
@pytest.mark.contract("D5.1")
async def test_a_host_that_has_used_up_its_own_activations_gives_up_its_slot(fivespot_cluster):
    async with running_lab(fivespot_cluster, activations=ActivationLimits(per_machine=1)) as rig:
        rig.create(hosts=hosts("a"), maxStarting=1)
        await asyncio.sleep(120)
        rig.active(False)
        await asyncio.sleep(300)
        rig.edit(hosts=hosts("ab"))
        await asyncio.sleep(10)
        rig.active(True)
        await asyncio.sleep(300)
        assert list(rig.probe.machines) == ["b"]
        await asyncio.sleep(3600)
        assert (sorted(rig.probe.machines), rig.probe.most_starting) == (["a", "b"], 1)


@pytest.mark.long
@pytest.mark.contract("B8.4", "D5")
async def test_a_host_keeps_its_slot_while_the_activations_of_the_namespace_are_used_up(fivespot_cluster):
    async with running_lab(fivespot_cluster, activations=ActivationLimits(per_namespace=1)) as rig:
        rig.create(hosts=hosts("abc"), maxStarting=1)
        await asyncio.sleep(120)
        await add_machine(rig.system, "alone", "nights", kind="ManualSchedule", enabled=True)
        await asyncio.sleep(10)
        before = members(rig)
        reasons = [
            find_condition(before[name]["status"]["conditions"], "Ready")["reason"] for name in ("b", "c", "alone")
        ]
        assert reasons == ["NamespaceLimitReached", "WaitingForTurn", "ActivationRateLimited"]
        await asyncio.sleep(600)
        assert members(rig) == before
        change(rig, "alone", enabled=False)
        await asyncio.sleep(3000)
        assert rig.probe.created == ["a", "b"]


@pytest.mark.contract("D5.1")
async def test_a_host_that_hangs_keeps_its_slot_for_the_managers_ready_timeout(fivespot_cluster):
    async with running_lab(fivespot_cluster, ready_timeout=timedelta(minutes=5)) as rig:
        rig.create(hosts=[{"name": "a", "infrastructure": {"create": "Never"}}, *hosts("b")], maxStarting=1)
        await asyncio.sleep(290)
        assert list(rig.probe.machines) == ["a"]
        await asyncio.sleep(20)
        assert list(rig.probe.machines) == ["a", "b"]


@pytest.mark.contract("D6")
async def test_a_set_that_waits_for_nothing_but_grace_says_so(rig):
    def reason():
        return find_condition(rig.status["conditions"], "Ready")["reason"]

    rig.create(hosts=hosts("ab"))
    await asyncio.sleep(120)
    rig.edit(hosts=hosts("a"))
    await asyncio.sleep(10)
    assert reason() == "GracePeriodActive"
    rig.edit(hosts=hosts("ac"))
    await asyncio.sleep(10)
    assert reason() == "HostsChanging"


async def test_a_stop_holds_back_all_but_the_kill_switch(fivespot_cluster):
    holds = Restrictions()
    async with running_lab(fivespot_cluster, holds=holds) as rig:
        rig.create(hosts=hosts("ab"))
        await asyncio.sleep(120)
        holds.stopped = "stopped by the administrator"
        rig.edit(hosts=hosts("az"))
        await asyncio.sleep(300)
        assert (list(members(rig)), list(rig.probe.machines)) == (["a", "b"], ["a", "b"])
        rig.edit(template={"spec": {"killSwitch": True}})
        await asyncio.sleep(60)
        assert rig.probe.machines == {}
