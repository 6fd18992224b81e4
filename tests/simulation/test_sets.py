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
from fivespot.runtime.client import Propagation
from fivespot.runtime.objects import replace
from fivespot.testing.clusterapi import SIMULATED
from fivespot.testing.faults import Fail, Rule

from .fleet import SCHEDULED_MACHINES, add_machine
from .lab import GRACE, KEY, hosts, manifest, running_lab, template

STOPS = {
    "a": {"enabled": False},
    "b": {"killSwitch": True},
    "c": {"annotations": {ANNOTATION_RECLAIM: "{}"}},
    "d": {"annotations": {names.ANNOTATION_PAUSED: ""}},
}


@pytest.fixture
async def lab(fivespot_cluster):
    async with running_lab(fivespot_cluster) as running:
        yield running


@pytest.mark.contract("D1")
async def test_each_host_gets_the_template_with_its_own_entry_over_it(lab):
    shared = template() | {"metadata": {"labels": {"rack": "1", "team": "x"}, "annotations": {"note": "hi"}}}
    shared["spec"]["infrastructureSpec"]["spec"] = {"failure": "no", "node": {"labels": {"p": "1"}, "ready": True}}
    own = {
        "name": "b",
        "priority": 90,
        "labels": {"rack": "2", names.LABEL_SET: "other"},
        "bootstrap": {"createAfterSeconds": 1, "kind": "Secret"},
        "infrastructure": {"failure": None, "node": {"labels": {"q": "2"}}},
    }
    await lab.create([{"name": "a"}, own], template=shared)
    a, b = lab.members["a"], lab.members["b"]
    assert a["spec"]["infrastructureSpec"] == shared["spec"]["infrastructureSpec"]
    assert b["spec"]["infrastructureSpec"]["spec"] == {"node": {"labels": {"p": "1", "q": "2"}, "ready": True}}
    assert (a["spec"]["priority"], b["spec"]["priority"]) == (50, 90)
    assert b["spec"]["bootstrapSpec"]["kind"] == SIMULATED.bootstrap.kind
    assert b["metadata"]["labels"] == {"rack": "2", "team": "x", names.LABEL_SET: "lab"}
    assert b["metadata"]["annotations"]["note"] == "hi"
    assert (lab.status["message"], lab.condition("Ready")) == ("2 of 2 ready", "True")

    await lab.change("a", labels={"mine": "yes"})
    await lab.edit(template={"metadata": {"labels": {"team": None}, "annotations": None}})
    assert lab.members["a"]["metadata"]["labels"] == {"rack": "1", "mine": "yes", names.LABEL_SET: "lab"}
    assert "note" not in lab.members["a"]["metadata"]["annotations"]


@pytest.mark.contract("D2", "D6")
async def test_an_edit_writes_only_what_it_changes_and_waits_for_the_next_activation(lab):
    await lab.create(hosts("abc"))
    running, versions = dict(lab.machines), {k: v["metadata"]["resourceVersion"] for k, v in lab.members.items()}
    await lab.edit(hosts=[{"name": "c"}, {"name": "b", "infrastructure": {"failure": "new"}}, {"name": "a"}])
    await lab.managers.kill("fleet")
    await lab.managers.start("fleet")
    await asyncio.sleep(600)
    assert [k for k, v in lab.members.items() if v["metadata"]["resourceVersion"] != versions[k]] == ["b"]
    assert (lab.machines, lab.status["outdated"]) == (running, 1)
    await lab.turn(on=False)
    assert (lab.status["wanted"], lab.status["ready"], lab.condition("Ready")) == (0, 0, "True")
    await lab.turn(on=True)
    assert (await lab.client.get(SIMULATED.machine, Key("default", "b"))).decode()["spec"]["failure"] == "new"
    assert (lab.status["ready"], lab.status["outdated"]) == (3, 0)


@pytest.mark.contract("D2")
async def test_an_edit_of_a_member_is_shown_and_lasts_until_the_set_changes_that_host(lab):
    await lab.create(hosts("ab"))
    await lab.change("a", priority=7)
    await lab.edit(hosts=[{"name": "a"}, {"name": "b", "priority": 1}], wait=600)
    assert (lab.members["a"]["spec"]["priority"], lab.trouble) == (7, {"a": "MemberEdited"})
    await lab.change("a", annotations={names.ANNOTATION_SET_APPLIED: None})
    await asyncio.sleep(5)
    assert (lab.members["a"]["spec"]["priority"], lab.trouble) == (50, {})
    await lab.change("a", priority=7)
    await lab.edit(template={"spec": {"nodeDrainTimeout": "1m"}})
    assert lab.members["a"]["spec"]["priority"] == 50


@pytest.mark.contract("D3")
async def test_a_truncated_list_takes_hosts_down_with_grace_and_within_the_limit(fivespot_cluster):
    async with running_lab(fivespot_cluster, max_deletions_per_minute=1) as lab:
        await lab.create(hosts("abcd"))
        cut = lab.cluster.elapsed
        await lab.edit(hosts=hosts("a"))
        assert (lab.status["removing"], lab.condition("Ready")) == (3, "False")
        await asyncio.sleep(600)
        times = sorted(lab.deleted.values())
        assert times[0] >= cut + GRACE - 1
        assert all(later - earlier >= 59 for earlier, later in pairwise(times))
        assert (list(lab.members), list(lab.machines), lab.cut_short) == (["a"], ["a"], [])


@pytest.mark.contract("D3")
async def test_a_list_that_returns_within_grace_touches_no_machine(lab):
    await lab.create(hosts("abc"))
    running = dict(lab.machines)
    await lab.edit(hosts=[], wait=GRACE / 2)
    await lab.edit(hosts=hosts("abc"), wait=600)
    assert (lab.machines, lab.deleted) == (running, {})


@pytest.mark.contract("D3")
@pytest.mark.parametrize("propagation", [Propagation.BACKGROUND, Propagation.FOREGROUND])
async def test_deleting_the_set_gives_the_same_grace_and_applies_no_later_edit(lab, propagation):
    await lab.create(hosts("ab"))
    begun = lab.cluster.elapsed
    await lab.delete(propagation=propagation)
    await lab.edit(hosts=hosts("abz"), template={"spec": {"gracefulShutdownTimeout": "0s"}})
    await asyncio.sleep(300)
    assert min(lab.deleted.values()) >= begun + GRACE - 1
    assert (lab.checker.objects(SETS), lab.members, lab.cut_short, lab.created) == ([], {}, [], ["a", "b"])


@pytest.mark.contract("D3")
async def test_a_set_whose_members_are_invalid_can_be_deleted(lab):
    await lab.create(hosts("a"), template=template(bootstrapSpec=template()["spec"]["infrastructureSpec"]))
    assert lab.trouble == {"a": "ReferencesInvalid"}
    await lab.delete()
    await asyncio.sleep(60)
    assert (lab.checker.objects(SETS), lab.members) == ([], {})


@pytest.mark.contract("D3")
async def test_hosts_that_are_kept_go_on_without_the_set(lab):
    await lab.create(hosts("ab"), whenRemoved="Keep", maxStarting=1)
    running = dict(lab.machines)
    await lab.delete()
    await asyncio.sleep(300)
    assert (lab.checker.objects(SETS), lab.machines, lab.set_of("a")) == ([], running, None)
    await lab.turn(on=False)
    await lab.turn(on=True)
    assert lab.machines.keys() == running.keys()


async def test_a_deleted_member_returns_unless_clusterctl_has_moved_it(lab):
    await lab.create(hosts("ab"))
    await lab.change("a", annotations={"clusterctl.cluster.x-k8s.io/delete-for-move": ""})
    for name, member in lab.members.items():
        await lab.client.delete(SCHEDULED_MACHINES, Key("default", name), uid=member["metadata"]["uid"])
    await asyncio.sleep(300)
    assert (list(lab.members), list(lab.machines)) == (["b"], ["b"])


async def test_a_namespace_with_a_set_can_be_deleted(lab):
    await lab.cluster.namespace("team")
    await lab.client.create(SETS, manifest(hosts("ab"), "team"))
    await asyncio.sleep(30)
    assert len(lab.members) == 2
    await lab.client.raw("DELETE", "/api/v1/namespaces/team")
    await asyncio.sleep(60)
    assert (lab.checker.objects(SETS), lab.members) == ([], {})


@pytest.mark.contract("D1")
async def test_a_set_that_is_restored_with_another_uid_finds_its_members(lab):
    await lab.create(hosts("ab"))
    running, written = dict(lab.machines), len(lab.spec_writes)
    await lab.managers.kill("fleet")
    await lab.client.raw(
        "PATCH",
        f"/apis/{SETS.api_version}/namespaces/default/{SETS.plural}/{KEY.name}",
        body=b'{"metadata": {"finalizers": null}}',
        headers={"Content-Type": "application/merge-patch+json"},
    )
    await lab.delete()
    await lab.create(hosts("ab"))
    await lab.managers.start("fleet")
    await asyncio.sleep(300)
    assert (lab.machines, len(lab.spec_writes), lab.status["ready"]) == (running, written, 2)


@pytest.mark.contract("D4")
async def test_nothing_that_the_set_does_undoes_a_stop_on_a_member(fivespot_cluster):
    async with running_lab(fivespot_cluster, on=False) as lab:
        await lab.create(hosts("abcde"))
        for name, stop in STOPS.items():
            await lab.change(name, **stop)
        await lab.turn(on=True)
        await lab.edit(template={"spec": {"enabled": False, "killSwitch": True}}, wait=300)
        assert lab.machines == {}
        await lab.edit(template={"spec": {"enabled": True, "killSwitch": False, "priority": 1}}, wait=300)
        await lab.edit(hosts=[], wait=600)
        assert lab.trouble == dict.fromkeys("abcd", "MemberKept")
        await lab.edit(hosts=hosts("abcde"), wait=300)
        assert lab.created == ["e", "e", "e"]
        await lab.change("d", annotations={names.ANNOTATION_PAUSED: None})
        await lab.delete()
        await asyncio.sleep(600)
        assert (lab.checker.objects(SETS), list(lab.members)) == ([], ["b", "c"])


@pytest.mark.contract("D4")
async def test_a_removed_host_goes_when_its_reclaim_ends(lab):
    await lab.create(hosts("a"))
    reclaim = Reclaim(until=lab.cluster.clock.now() + timedelta(hours=1))
    await lab.change("a", annotations={ANNOTATION_RECLAIM: reclaim.encode()})
    await lab.edit(hosts=[], wait=3500)
    assert list(lab.members) == ["a"]
    await asyncio.sleep(200)
    assert lab.members == {}


@pytest.mark.contract("D7")
async def test_an_existing_machine_is_adopted_only_when_asked_and_keeps_running(lab):
    for name, spec in {"a": {}, "b": {"enabled": False}, "c": {"clusterName": "other"}}.items():
        await add_machine(lab.system, name, "nights", kind="ManualSchedule", **spec)
    await lab.client.create(SETS, manifest(hosts("d"), name="other"))
    await asyncio.sleep(120)
    running = dict(lab.machines)
    await lab.create(hosts("abcde"))
    [status] = [each["status"] for each in lab.checker.objects(SETS) if each["metadata"]["name"] == "lab"]
    assert [(note["name"], note["reason"]) for note in status["trouble"]] == [(n, "MemberNameTaken") for n in "abcd"]
    assert (status["ready"], status["notLaunchable"], lab.set_of("a")) == (1, 4, None)
    assert status["message"] == "1 of 1 ready, 4 not launchable"
    await lab.edit(adopt=True, wait=300)
    assert [lab.set_of(name) for name in "abcd"] == ["lab", "lab", None, "other"]
    assert lab.members["a"]["spec"]["gracefulShutdownTimeout"] == f"{GRACE}s"
    assert (running.items() <= lab.machines.items(), "b" in lab.machines, lab.deleted) == (True, False, {})


@pytest.mark.contract("D5")
async def test_hosts_start_a_few_at_a_time_by_priority_at_every_opening(fivespot_cluster):
    async with running_lab(fivespot_cluster, on=False) as lab:
        await lab.create([{"name": name, "priority": rank} for rank, name in enumerate("abcdef")], maxStarting=2)
        for _ in range(2):
            lab.created.clear()
            await lab.turn(on=True, wait=10)
            assert (lab.status["wanted"], lab.status["waiting"]) == (6, 4)
            await asyncio.sleep(300)
            assert [set(lab.created[at : at + 2]) for at in (0, 2, 4)] == [set("fe"), set("dc"), set("ba")]
            await lab.turn(on=False)
        assert lab.most_starting == 2
        await lab.edit(maxStarting=None)
        await lab.turn(on=True)
        assert lab.most_starting == 6


@pytest.mark.contract("D5", "D6")
@pytest.mark.parametrize(("failure", "within"), [("Invalid", 200), ("Fail", 400), ("Never", 900)])
async def test_a_host_that_fails_does_not_hold_the_others_up(lab, failure, within):
    broken = {"name": "a", "priority": 200, "infrastructure": {"create": failure}}
    lab.failing = {"a"}
    await lab.create([broken, *hosts("bc")], maxStarting=1, template=template(readyTimeout="10m"), wait=within)
    assert (lab.status["wanted"], lab.status["ready"], lab.most_starting) == (3, 2, 1)
    assert failure == "Never" or list(lab.trouble) == ["a"]


@pytest.mark.contract("D5")
async def test_hosts_whose_creation_keeps_failing_take_turns_slowly_and_recover_within_the_limit(lab):
    class BrokenWebhook:
        sent = 0

        async def apply(self, request, handler):
            if b"unlucky" not in request.body:
                return await handler(request)
            self.sent += 1
            return await Fail().apply(request, handler)

    lab.cluster.faults.add(Rule(webhook := BrokenWebhook(), verb="create", resource=SIMULATED.bootstrap.plural))
    unlucky = [{"name": name, "priority": 200, "bootstrap": {"failure": "unlucky"}} for name in "ab"]
    await lab.create([*unlucky, *hosts("cd")], maxStarting=1, wait=600)
    assert (lab.status["ready"], webhook.sent < 200) == (2, True)
    lab.cluster.faults.clear()
    await asyncio.sleep(300)
    assert (lab.status["ready"], lab.most_starting) == (4, 1)


@pytest.mark.contract("D6")
async def test_a_refused_edit_is_reported_without_its_values_and_does_not_block_the_kill_switch(lab):
    class RefuseEdits:
        async def apply(self, request, handler):
            refusal = Fail(403, message="hunter2 is a bad password")
            return await (refusal.apply(request, handler) if b"hunter2" in request.body else handler(request))

    await lab.create(hosts("ab"))
    lab.cluster.faults.add(Rule(RefuseEdits(), verb="patch", resource=SCHEDULED_MACHINES.plural))
    await lab.edit(hosts=[{"name": "a", "bootstrap": {"failure": "hunter2"}}, {"name": "b"}])
    assert (lab.trouble, lab.condition("Stalled")) == ({"a": "MemberRefused"}, "True")
    assert "hunter2" not in str(lab.status)
    await lab.edit(template={"spec": {"killSwitch": True}}, wait=60)
    assert lab.machines == {}
    lab.cluster.faults.clear()
    await asyncio.sleep(120)
    assert (lab.trouble, lab.condition("Ready")) == ({}, "True")


@pytest.mark.contract("D6")
async def test_a_write_that_a_webhook_undoes_is_reported_and_not_repeated_at_once(lab):
    class KeepEnabled:
        sent = 0

        async def apply(self, request, handler):
            self.sent += b'"enabled":false' in request.body
            return await handler(replace(request, body=request.body.replace(b'"enabled":false', b'"enabled":true')))

    await lab.create(hosts("a"))
    lab.cluster.faults.add(Rule(webhook := KeepEnabled(), verb="patch", resource=SCHEDULED_MACHINES.plural))
    await lab.edit(hosts=[], wait=100)
    assert (0 < webhook.sent < 5, lab.trouble) == (True, {"a": "MemberRefused"})


@pytest.mark.contract("D5")
async def test_a_host_that_has_used_up_its_own_activations_gives_up_its_turn(fivespot_cluster):
    async with running_lab(fivespot_cluster, activations=ActivationLimits(per_machine=1)) as lab:
        await lab.create(hosts("a"), maxStarting=1)
        await lab.turn(on=False)
        await lab.edit(hosts=hosts("ab"))
        await lab.turn(on=True)
        assert list(lab.machines) == ["b"]
        await asyncio.sleep(3600)
        assert (sorted(lab.machines), lab.most_starting) == (["a", "b"], 1)


@pytest.mark.contract("B8.4", "D5")
async def test_a_host_keeps_its_turn_while_the_activations_of_the_namespace_are_used_up(fivespot_cluster):
    async with running_lab(fivespot_cluster, activations=ActivationLimits(per_namespace=1)) as lab:
        await lab.create(hosts("abc"), maxStarting=1)
        await add_machine(lab.system, "alone", "nights", kind="ManualSchedule", enabled=True)
        await asyncio.sleep(10)
        before = lab.members
        reasons = [
            find_condition(before[name]["status"]["conditions"], "Ready")["reason"] for name in ("b", "c", "alone")
        ]
        assert reasons == ["NamespaceLimitReached", "WaitingForTurn", "ActivationRateLimited"]
        await asyncio.sleep(600)
        assert lab.members == before
        await lab.change("alone", enabled=False)
        await asyncio.sleep(3000)
        assert lab.created == ["a", "b"]


@pytest.mark.contract("D5")
async def test_a_host_that_hangs_keeps_its_turn_for_the_managers_ready_timeout(fivespot_cluster):
    async with running_lab(fivespot_cluster, ready_timeout=timedelta(minutes=5)) as lab:
        await lab.create([{"name": "a", "infrastructure": {"create": "Never"}}, *hosts("b")], maxStarting=1, wait=290)
        assert list(lab.machines) == ["a"]
        await asyncio.sleep(20)
        assert list(lab.machines) == ["a", "b"]


@pytest.mark.contract("D6")
async def test_a_set_that_waits_for_nothing_but_grace_says_so(lab):
    def reason():
        return find_condition(lab.status["conditions"], "Ready")["reason"]

    await lab.create(hosts("ab"))
    await lab.edit(hosts=hosts("a"))
    assert reason() == "GracePeriodActive"
    await lab.edit(hosts=hosts("ac"))
    assert reason() == "HostsChanging"


async def test_a_stop_holds_back_all_but_the_kill_switch(fivespot_cluster):
    holds = Restrictions()
    async with running_lab(fivespot_cluster, holds=holds) as lab:
        await lab.create(hosts("ab"))
        holds.stopped = "stopped by the administrator"
        await lab.edit(hosts=hosts("az"), wait=300)
        assert (list(lab.members), list(lab.machines)) == (["a", "b"], ["a", "b"])
        await lab.edit(template={"spec": {"killSwitch": True}}, wait=60)
        assert lab.machines == {}
