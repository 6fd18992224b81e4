"""``rehearse`` lends the named servers twice, and says for each whether that has worked."""

import asyncio
import json
from dataclasses import replace

import pytest

from fivespot.cli.setup.demo.sample import STAND_INS
from fivespot.cli.setup.rehearse.twin import twin_key
from fivespot.cli.shared.cluster import flags
from fivespot.guard import NOT_CLEANED_UP, REFUSALS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key
from fivespot.runtime.resources import CLUSTER_ROLE_BINDINGS, DEPLOYMENTS, PODS
from fivespot.testing.faults import Rule

DIAL = "failed to connect to host: not connected: client connect: ssh dial:"
NOT_REACHED = {"phase": "Running"}


def waiting(reason):
    return {"phase": "Pending", "containerStatuses": [{"name": "rehearsal", "state": {"waiting": {"reason": reason}}}]}


def advice(outcome):
    return " ".join(f"{each['problem']} {each['command']}" for each in outcome["remedies"])


async def note_lendings(theatre, number, nodes):
    """Note each Node that a server has run the cluster's Pods as."""
    while len(nodes) < 2:
        await theatre.until(lambda: theatre.host(number).running and theatre.host(number).node not in nodes)
        nodes.append(theatre.host(number).node)


async def fail_join(theatre, name, failure):
    """Report a failure as k0smotron does, for a server whose script never lets it join."""
    await theatre.until(lambda: theatre.created(SCHEDULED_MACHINES))
    await asyncio.sleep(10)
    machine = await theatre.client.get(STAND_INS.machine, Key("default", f"{name}-rehearsal"))
    status = {"failureMessage": f"failed to provision RemoteMachine: {failure}"}
    await theatre.client.patch_status(STAND_INS.machine, machine.head, status)


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("H1", "H2", "H7")
@pytest.mark.parametrize("guarded", [True, False])
def test_a_server_that_passes_is_lent_twice_and_leaves_no_trace(theatre, tmp_path, guarded):
    theatre.lend({}, {}, enforceOnHost=guarded)
    post = theatre.rig.do(theatre.lab.turn_messages_on(tmp_path))
    report, unnamed = theatre.rig.json("report")["rows"], theatre.rig.of(SCHEDULED_MACHINES, "lab-2").get()
    theatre.meanwhile(note_lendings(theatre, 1, nodes := []))

    code, outcomes = theatre.rehearse("lab-1")

    assert (code, {name: each["result"] for name, each in outcomes.items()}) == (0, {"lab-1": "passed"})
    assert [pod["spec"]["nodeName"] for pod in theatre.created(PODS)] == ["permanent", *nodes]
    assert (theatre.host(1).node, theatre.left()) == ("", [])
    assert all("rehearsal" in seen.name for seen in theatre.writes() if seen.name)
    assert theatre.rig.of(SCHEDULED_MACHINES, "lab-2").get() == unnamed
    theatre.rig.wait(1800)
    assert (post.inboxes, theatre.rig.json("report")["rows"]) == ({}, report)
    theatre.lab.until(1, "19:05")
    assert theatre.rig.run("why sms/lab").exit_code == 0
    assert theatre.lent() == [1, 2]


@pytest.mark.contract("H1")
def test_the_twin_has_a_deadline_a_taint_of_its_own_and_no_owners(theatre):
    theatre.lend({}, deadline="15m", enforceOnHost=False, onScheduleFailure="Keep")
    lent = {"key": "example.com/lent", "effect": "NoSchedule"}
    theatre.edit_template(nodeTaints=[lent])
    assert theatre.rehearse("sms/lab")[0] == 0
    spec = theatre.created(SCHEDULED_MACHINES)[0]["spec"]
    assert (spec["handback"]["deadline"], spec["handback"].get("onScheduleFailure")) == ("0s", None)
    assert ("owners" in spec, spec["nodeTaints"][0], len(spec["nodeTaints"])) == (False, lent, 2)


def test_long_names_get_valid_and_different_twins():
    twins = {twin_key(Key("default", "a" * 52 + ending)).name for ending in ("b", "bc", "-bbbbbbbbb1", "-bbbbbbbbb2")}
    assert (len(twins), max(map(len, twins))) == (4, 63)


@pytest.mark.contract("H4")
def test_each_fault_gets_its_cause_and_the_other_servers_pass(theatre, tmp_path):
    theatre.lend({}, {"create": "Never"}, {}, {}, {"node": {"ready": False}}, {})
    post = theatre.rig.do(theatre.lab.turn_messages_on(tmp_path))
    theatre.meanwhile(fail_join(theatre, "lab-2", f"{DIAL} ssh: handshake failed: ssh: unable to authenticate"))
    theatre.lab.set_fault(3, "off")
    theatre.recorder.pod_status = {"lab-4": NOT_REACHED, "lab-6": waiting("ImagePullBackOff")}

    code, outcomes = theatre.rehearse("sms/lab")

    assert (code, outcomes.pop("lab-1")["result"], theatre.left()) == (1, "passed", [])
    expected = {
        "lab-2": ("join", "ProvisioningStalled", "refuses the SSH key", "authorized_keys"),
        "lab-3": ("join", "ProvisioningStalled", "off or unreachable", "that it is on"),
        "lab-4": ("network check", "NoPodNetwork", "does not reach", "8472/udp"),
        "lab-5": ("join", "NodeNotReady", "not ready", "network plugin"),
        "lab-6": ("network check", "ImageNotPulled", "busybox", "--image"),
    }
    for name, (step, reason, cause, remedy) in expected.items():
        outcome = outcomes[name]
        assert (outcome["result"], outcome["round"], outcome["step"], outcome["reason"]) == ("failed", 1, step, reason)
        assert (cause in outcome["cause"], remedy in advice(outcome)) == (True, True), outcome
        # Of what is deleted, only the events are left.
        assert all("rehearsal" not in each["command"] or " events " in each["command"] for each in outcome["remedies"])
    assert theatre.lent() == []
    assert post.inboxes == {}


@pytest.mark.contract("H2")
def test_a_server_that_fails_only_in_its_second_lending_does_not_pass(theatre):
    async def break_after_the_first():
        await theatre.until(lambda: len(theatre.created(SCHEDULED_MACHINES)) == 2)
        theatre.host(1).fail("sshd down")

    theatre.lend({})
    theatre.meanwhile(break_after_the_first())
    code, outcomes = theatre.rehearse("lab-1")
    assert (code, outcomes["lab-1"]["round"], outcomes["lab-1"]["step"]) == (1, 2, "join")


async def miss_clean_up(theatre, lending):
    """Let sshd not answer during one hand-back, of which k0smotron tells nobody."""
    await theatre.until(lambda: len(theatre.created(PODS)) > lending)
    theatre.host(1).fail("sshd down")
    while await theatre.client.list(STAND_INS.machine, "default"):
        await asyncio.sleep(0.25)
    theatre.host(1).recover()


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("H2")
@pytest.mark.parametrize("guarded", [False, True])
def test_a_server_fails_if_its_second_join_finds_the_node_of_the_first(theatre, tmp_path, guarded):
    theatre.lend({}, enforceOnHost=guarded)
    post = theatre.rig.do(theatre.lab.turn_messages_on(tmp_path))
    theatre.meanwhile(miss_clean_up(theatre, 1))
    code, outcomes = theatre.rehearse("lab-1")
    outcome = outcomes["lab-1"]
    assert (code, outcome["result"], outcome["round"]) == (1, "failed", 2)
    assert (REFUSALS[NOT_CLEANED_UP].cause in outcome["cause"], "cleanUpCommands" in advice(outcome)) == (True, True)
    assert (theatre.host(1).node, theatre.left(), json.loads(theatre.result.stdout)["warnings"]) == ("", [], [])
    theatre.lab.until(1, "19:05")
    assert (theatre.lent(), post.inboxes) == ([1], {})


@pytest.mark.contract("H2")
def test_a_pass_says_that_the_last_clean_up_is_unchecked_and_the_next_rehearsal_makes_up_for_it(theatre):
    theatre.lend({}, enforceOnHost=False)
    theatre.meanwhile(miss_clean_up(theatre, 2))
    assert (theatre.rehearse("lab-1")[0], theatre.lent()) == (0, [1])
    [warning] = json.loads(theatre.result.stdout)["warnings"]
    again = theatre.rig.run("rehearse lab-1 --yes")
    assert (again.exit_code, theatre.lent()) == (0, [])
    assert ("last clean-up" in warning, "last clean-up" in again.stdout) == (True, True)


@pytest.mark.contract("H7")
def test_a_hand_back_that_is_not_confirmed_is_told_and_its_remedy_works(theatre, tmp_path):
    async def cut_off():
        await theatre.until(lambda: len(theatre.created(PODS)) == 2)
        theatre.host(1).fail("cut off")

    theatre.lend({}, enforceOnHost=False)
    theatre.recorder.pod_status = {"lab-1": waiting("ContainerCreating")}
    post = theatre.rig.do(theatre.lab.turn_messages_on(tmp_path))
    theatre.meanwhile(cut_off())
    code, outcomes = theatre.rehearse("lab-1")
    theatre.rig.wait(120)
    assert (code, theatre.left()) == (1, [])
    assert ("not confirmed" in post.titles("chat")[0], len(post.inboxes["ana@example.com"])) == (True, 1)
    [confirm] = [each["command"] for each in outcomes["lab-1"]["remedies"] if each["code"] == "ConfirmHandback"]
    assert theatre.rig.run("why lab-1").exit_code == 1
    theatre.lab.run(confirm)
    assert theatre.rig.run("why lab-1").exit_code == 0


@pytest.mark.contract("H4")
def test_a_server_that_went_off_last_night_gets_the_cause_of_todays_join(theatre):
    theatre.lend({})
    theatre.lab.until(2, "06:00")
    theatre.lab.set_fault(1, "off")
    theatre.lab.until(2, "09:00")
    outcome = theatre.rehearse("lab-1")[1]["lab-1"]
    assert (outcome["reason"], "that it is on" in advice(outcome)) == ("ProvisioningStalled", True), outcome
    assert outcome["remedies"][-1]["code"] == "ConfirmHandback"


def test_a_guard_that_sends_no_receipt_fails_the_hand_back(theatre):
    async def cut_off():
        await theatre.until(lambda: any(b'"enabled":false' in body for body in theatre.patches(SCHEDULED_MACHINES)))
        theatre.host(1).fail("cut off")

    theatre.lend({})
    theatre.meanwhile(cut_off())
    code, outcomes = theatre.rehearse("lab-1")
    assert (code, outcomes["lab-1"]["step"], theatre.left()) == (1, "hand-back", [])
    assert "fivespot confirm default/lab-1 " in advice(outcomes["lab-1"])


def test_a_clean_up_that_hangs_ends_the_command_and_names_the_twin(theatre):
    theatre.lend({"delete": "Fail"})
    code, outcomes = theatre.rehearse("lab-1")
    assert (code, outcomes["lab-1"]["reason"]) == (1, "DeletionStalled")
    assert outcomes["lab-1"]["remedies"][-1]["command"] == "fivespot why default/lab-1-rehearsal"


def test_without_a_manager_it_says_so_soon_and_leaves_nothing(theatre):
    theatre.lend({})
    theatre.rig.do(theatre.lab.manager.stop())
    begun = theatre.seconds
    code, outcomes = theatre.rehearse("lab-1")
    assert (code, outcomes["lab-1"]["remedies"][0]["code"], theatre.left()) == (1, "CheckManager", [])
    assert theatre.seconds - begun < 180


def test_no_second_join_is_begun_that_would_have_to_be_called_off(theatre):
    theatre.lend({})
    code, outcomes = theatre.rehearse("lab-1 --for 6m")
    assert (code, outcomes["lab-1"]["reason"], len(theatre.created(SCHEDULED_MACHINES))) == (1, "OutOfTime", 1)
    assert theatre.rig.run("why lab-1").exit_code == 0


def test_the_default_image_has_a_full_name(theatre):
    """CRI-O refuses a short name if several registries are to be searched."""
    theatre.lend({})
    theatre.recorder.pod_status = {"rehearsal-": {"phase": "Failed"}}
    theatre.rig.refusal("rehearse lab-1 --yes")
    registry, _, path = theatre.created(PODS)[0]["spec"]["containers"][0]["image"].partition("/")
    assert ("." in registry, "busybox" in path) == (True, True)


def test_a_peer_that_does_not_start_blames_no_server(theatre):
    theatre.lend({})
    theatre.recorder.pod_status = {"rehearsal-": waiting("ErrImagePull")}
    assert "Node permanent cannot pull" in theatre.rig.refusal("rehearse lab-1 --yes")
    assert (theatre.created(SCHEDULED_MACHINES), theatre.left()) == ([], [])


def test_the_pods_run_where_the_workload_kubeconfig_says(theatre, monkeypatch):
    async def connect(*, kubeconfig, **_):
        return replace(theatre.rig.cluster.connect("cli"), namespace="jobs" if kubeconfig else "default")

    monkeypatch.setattr(flags, "connect", connect)
    theatre.rig.do(theatre.rig.cluster.namespace("jobs"))
    theatre.lend({})
    assert theatre.rehearse("lab-1 --workload-kubeconfig other.conf")[0] == 0
    assert [pod["metadata"]["namespace"] for pod in theatre.created(PODS)] == ["jobs"] * 3
    assert theatre.rig.do(theatre.client.list(PODS, "jobs")) == []


def test_no_pod_is_put_on_another_clusters_node_of_the_same_name(theatre):
    class OtherNodes:
        async def apply(self, request, handler):
            response = await theatre.recorder.apply(request, handler)
            if request.header("user-agent") != "cli":
                return response
            return replace(response, body=response.body.replace(b"simulated:///", b"elsewhere:///"))

    theatre.lend({})
    theatre.rig.cluster.faults.clear()
    theatre.rig.cluster.faults.add(Rule(OtherNodes(), verb="list", resource="nodes"), Rule(theatre.recorder))
    code, outcomes = theatre.rehearse("lab-1")
    assert (code, outcomes["lab-1"]["reason"], len(theatre.created(PODS))) == (1, "OtherCluster", 1)


@pytest.mark.long
def test_the_text_has_a_line_for_each_server(theatre):
    theatre.lend({}, {}, {})
    theatre.lab.set_fault(2, "off")
    theatre.lab.run("reclaim lab-3 --for 1h")
    lines = theatre.rig.run("rehearse sms/lab --yes").stdout.splitlines()
    results = [line.split()[:2] for line in lines if line.startswith("lab-")]
    assert results == [["lab-1", "passed"], ["lab-2", "failed"], ["lab-3", "skipped"]]


def give_workers(theatre, number):
    account = {"name": "k0smotron-controller-manager-infrastructure", "namespace": "default"}
    binding = {
        "metadata": {"name": "k0smotron", "labels": {"cluster.x-k8s.io/provider": "infrastructure-k0smotron"}},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "k0smotron"},
        "subjects": [{"kind": "ServiceAccount", **account}],
    }
    pod = {"containers": [{"name": "manager", "image": "k0smotron", "args": [f"--concurrency={number}"]}]}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": pod}}
    theatre.rig.do(theatre.client.create(CLUSTER_ROLE_BINDINGS, binding))
    theatre.rig.do(theatre.client.create(DEPLOYMENTS, {"metadata": account, "spec": spec}))


@pytest.mark.long
@pytest.mark.contract("H8")
def test_forty_servers_take_less_than_twice_the_time_of_one(theatre):
    theatre.lend(*[{}] * 40)
    give_workers(theatre, 40)
    times = [theatre.seconds]
    for name, servers in (("lab-1", 1), ("sms/lab", 40)):
        code, outcomes = theatre.rehearse(name)
        assert (code, len(outcomes), "--concurrency" in theatre.result.output) == (0, servers, False)
        times.append(theatre.seconds)
    assert times[2] - times[1] < 2 * (times[1] - times[0])


@pytest.mark.contract("H8")
def test_too_few_workers_are_named_before_the_question(theatre):
    theatre.lend({}, {}, {})
    give_workers(theatre, 2)
    assert "--concurrency=3" in theatre.answer("sms/lab", "n").stderr
    assert "--concurrency" not in theatre.answer("lab-1 lab-2", "n").stderr
