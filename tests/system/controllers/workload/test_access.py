"""Who gets access to a workload cluster, by which kubeconfig, and what happens when it is away."""

import asyncio
import re
from datetime import timedelta

import pytest

from fivespot.api import names
from fivespot.api.scheduledmachineset import definition as set_definition
from fivespot.cli.setup.doctor.checks import run_checks
from fivespot.cli.shared.cluster.session import Session
from fivespot.controllers.policies import BINDINGS
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.controllers.scheduledmachineset import build as build_sets
from fivespot.controllers.workload.contents import SECRETS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key, merge_patch
from fivespot.testing.clusterapi.core import CLUSTERS
from fivespot.testing.faults import Fail, Latency, Refuse, Rule
from support.workload import REACHABLE, install_rule, kubeconfig, put_secret, why, workload_rig

pytestmark = pytest.mark.virtual_time

TAINT = {"key": "example.com/lent", "value": "nights", "effect": "NoSchedule"}
UP, OLD = ("True", "Reachable"), ("False", "NotAdmitted")


@pytest.fixture
async def rig(fivespot_cluster):
    async with workload_rig(fivespot_cluster) as made:
        yield made


async def remove(rig, resource, key):
    await rig.client.delete(resource, key, uid=(await rig.client.get(resource, key)).head.uid)


@pytest.mark.contract("F1")
async def test_only_an_object_that_needs_access_in_a_namespace_that_has_it_is_connected(rig):
    rig.named("plain").create()
    rig.create(killIfCommands=["trader"])
    async with rig.manager(namespaces=(names.SYSTEM_NAMESPACE,)):
        await asyncio.sleep(30)
        assert (rig.probe.connected, rig.state(REACHABLE)) == ([], None)
    async with rig.manager() as running:
        await asyncio.sleep(30)
        assert (rig.state(REACHABLE), rig.named("plain").state(REACHABLE)) == (UP, None)
        assert rig.probe.access.node_of(Key("default", "plain")) is None
        assert rig.probe.access.node_of(Key("default", "web")).node.head.name == rig.node()["metadata"]["name"]
        assert b'fivespot_cluster_reachable{cluster="default/prod"} 1' in running.manager.context.metrics.render()

        rig.edit(killIfCommands=None)
        rig.active(False)
        await asyncio.sleep(400)
        assert rig.state(REACHABLE) is None
        assert b"default/prod" not in running.manager.context.metrics.render()


@pytest.mark.contract("F2")
@pytest.mark.parametrize(
    ("text", "key", "reason"),
    [
        (None, "value", "SecretNotFound"),
        (kubeconfig("s3cret"), "other", "SecretNotFound"),
        ("token: [s3cret", "value", "KubeconfigRefused"),
        (kubeconfig("s3cret", user={"exec": {"command": "s3cret"}}), "value", "KubeconfigRefused"),
        (kubeconfig("s3cret", cluster={"tls-server-name": ".s3cret"}), "value", "KubeconfigRefused"),
        (kubeconfig("s3cret", "https://s3cret.invalid:6443"), "value", "ServerNotAllowed"),
        (kubeconfig("s3cret", "https://127.0.0.1:6443/s3cret"), "value", "ServerNotAllowed"),
    ],
    ids=["no Secret", "no key", "no YAML", "plugin", "TLS name", "host", "path"],
)
async def test_a_reference_that_cannot_be_used_has_no_fallback_and_the_machine_opens(rig, text, key, reason, capsys):
    asked = [rig.probe.requests(token) for token in ("prod", "s3cret")]
    if text is not None:
        put_secret(rig, "own", text, key)
    rig.create(kubeconfigSecretRef={"name": "own"})
    async with rig.manager():
        await asyncio.sleep(60)
        assert rig.state(REACHABLE) == ("False", reason)
        assert rig.status["ready"]
        assert [each.sent for each in asked] == [[], []]
        assert "s3cret" not in str(rig.status) + str(capsys.readouterr())

        put_secret(rig, "own", kubeconfig("own"))
        await asyncio.sleep(1)
        assert rig.state(REACHABLE) == UP


@pytest.mark.contract("F2")
async def test_the_administrator_may_list_other_servers(rig):
    put_secret(rig, "prod-kubeconfig", kubeconfig(server="https://Hosted.invalid/k8s/"))
    rig.create(nodeTaints=[TAINT])
    async with rig.manager(servers=("https://hosted.invalid:443/k8s",)):
        await asyncio.sleep(5)
        assert rig.state(REACHABLE) == UP


@pytest.mark.contract("F2")
@pytest.mark.parametrize(
    ("host", "server", "reason"),
    [
        ("https://AB12.eks.invalid", "https://ab12.eks.invalid:8443", "Reachable"),
        ("https://api.invalid:7443/", "https://api.invalid:7443", "Reachable"),
        ("::1", "https://[::1]:8443", "Reachable"),
        ("https://api.invalid/k8s", "https://api.invalid:8443/k8s", "ServerNotAllowed"),
        ("api.invalid/k8s", "https://api.invalid/k8s:8443", "ServerNotAllowed"),
        ("http://api.invalid", "https://api.invalid:8443", "ServerNotAllowed"),
    ],
)
async def test_the_endpoint_may_be_a_url_without_a_path(rig, host, server, reason):
    endpoint = merge_patch({"spec": {"controlPlaneEndpoint": {"host": host, "port": 8443}}})
    await rig.client.patch(CLUSTERS, Key("default", "prod"), endpoint)
    put_secret(rig, "prod-kubeconfig", kubeconfig(server=server))
    rig.create(nodeTaints=[TAINT])
    async with rig.manager():
        await asyncio.sleep(5)
        assert rig.state(REACHABLE)[1] == reason


@pytest.mark.contract("F5")
async def test_a_cluster_whose_cache_has_ended_is_reported(rig):
    class Bug:
        async def apply(self, request, handler):
            raise RuntimeError("unforeseen")

    rig.probe.requests(fault=Bug())
    rig.create(nodeTaints=[TAINT])
    async with rig.manager():
        await asyncio.sleep(125)
        assert rig.state(REACHABLE) == ("False", "Unreachable")


@pytest.mark.long
async def test_a_set_names_the_hosts_that_are_lent_without_protection(with_sets):
    rig = with_sets
    await edit_set(rig, "new", "a", template={"spec": {"killIfCommands": ["java"]}})
    await edit_set(rig, "old", "b")
    await asyncio.sleep(400)
    host_notes = [rig.of(SETS, name).find()["status"]["trouble"] for name in ("new", "old")]
    assert [note["reason"] for [note] in host_notes] == ["AgentSilent", "NotAdmitted"]


@pytest.mark.contract("F2")
async def test_the_node_is_the_machines_whatever_the_status_says_and_only_with_its_provider_id(rig):
    key = Key("default", "web")
    rig.named("other").create()
    rig.create(killIfCommands=["trader"])
    async with rig.manager():
        await asyncio.sleep(60)
        node = rig.node()
        forged = {"status": {"nodeRef": {"name": rig.named("other").node()["metadata"]["name"]}}}
        await rig.client.patch(SCHEDULED_MACHINES, key, merge_patch(forged), subresource="status")
        await asyncio.sleep(0.1)
        found = rig.probe.access.node_of(key)
        assert found.node.head.uid == node["metadata"]["uid"]

        await rig.system.cluster_api.stop()
        await remove(rig, found.link.nodes.resource, found.node.key)
        body = {"metadata": {"name": found.node.head.name}, "spec": {"providerID": "other:///host"}}
        await rig.client.create(found.link.nodes.resource, body)
        await asyncio.sleep(1)
        assert rig.probe.access.node_of(key) is None


@pytest.mark.contract("F3")
async def test_an_object_from_before_the_rule_has_no_access_until_it_is_admitted(fivespot_cluster):
    async with workload_rig(fivespot_cluster, rule=False) as rig, rig.manager():
        rig.create(nodeTaints=[TAINT])
        rig.annotate({names.ANNOTATION_ADMITTED: "guessed"})
        await asyncio.sleep(10)
        assert rig.state(REACHABLE) == ("False", "AdmissionPolicyMissing")
        await install_rule(rig)
        await asyncio.sleep(10)
        assert (rig.state(REACHABLE), rig.probe.connected) == (OLD, [])

        name, value = re.search(r"(\S+)=(\S+)$", rig.condition(REACHABLE)["message"]).groups()
        rig.annotate({name: value})
        await asyncio.sleep(1)
        assert rig.state(REACHABLE) == UP

        # While the rule is gone anybody may edit, so the one that takes its place starts over.
        binding = Key("", names.ACCESS_POLICY_PREFIX + "default")
        spec = (await rig.client.get(BINDINGS, binding)).decode()["spec"]
        await remove(rig, BINDINGS, binding)
        await asyncio.sleep(61)
        assert rig.state(REACHABLE) == ("False", "AdmissionPolicyMissing")
        assert rig.probe.access.node_of(Key("default", "web")) is None
        await rig.client.create(BINDINGS, {"metadata": {"name": binding.name}, "spec": spec})
        await asyncio.sleep(15)
        assert rig.state(REACHABLE) == OLD


@pytest.mark.contract("F1", "F3")
async def test_a_server_with_owners_programs_is_lent_only_once_its_object_is_admitted(fivespot_cluster):
    async with workload_rig(fivespot_cluster, rule=False) as rig:
        rig.create(killIfCommands=["trader"])
        async with rig.manager(namespaces=()):
            await asyncio.sleep(60)
        async with rig.manager():
            await asyncio.sleep(60)
            assert (rig.state("Launchable"), rig.present()) == (("False", "NoWorkloadAccess"), [])
            await install_rule(rig)
            await asyncio.sleep(60)
            assert (rig.state("Launchable"), rig.present()) == (("False", "NoWorkloadAccess"), [])

            name, value = re.search(r"(\S+)=(\S+)$", rig.condition("Launchable")["message"]).groups()
            rig.annotate({name: value})
            await asyncio.sleep(30)
            assert (rig.state(REACHABLE), rig.status["ready"]) == (UP, True)


async def test_doctor_names_an_object_that_is_not_admitted_although_status_reports_another_obstacle(fivespot_cluster):
    async with workload_rig(fivespot_cluster, rule=False) as rig:
        rig.create(killIfCommands=["trader"], clusterName="missing")
        await install_rule(rig)
        async with rig.manager():
            await asyncio.sleep(60)
            assert rig.state("Launchable") == ("False", "ClusterNotFound")
            session = Session(rig.cluster.connect())
            [check] = await run_checks(session, ["machines"], None, timedelta(minutes=30), lambda _: None)
            assert "NotLaunchable" in [
                each.code for each in check.findings if names.ANNOTATION_ADMITTED in each.problem
            ]


@pytest.fixture
async def with_sets(fivespot_cluster):
    """The sets ``old`` and ``new`` and the ScheduledMachine ``web``; only ``new`` has passed the rule."""
    async with workload_rig(fivespot_cluster, rule=False) as rig:
        await fivespot_cluster.install(set_definition())
        rig.create(nodeTaints=[TAINT])
        spec = {"template": {"spec": rig.find()["spec"]}, "hosts": [], "adopt": True}
        await rig.client.create(SETS, {"metadata": {"name": "old", "namespace": "default"}, "spec": spec})
        await install_rule(rig)
        await rig.client.create(SETS, {"metadata": {"name": "new", "namespace": "default"}, "spec": spec})
        async with rig.manager(), fivespot_cluster.manager(build_sets, name="fleet"):
            await asyncio.sleep(10)
            yield rig


async def edit_set(rig, name, *hosts, **spec):
    change = {"spec": {"hosts": [{"name": host} for host in hosts], **spec}}
    await rig.client.patch(SETS, Key("default", name), merge_patch(change))
    await asyncio.sleep(10)


async def admit(rig, name):
    """Do what the condition's message says."""
    kind, name, key, value = re.search(
        r"(\S+) (\S+) (\S+)=(\S+)$", rig.named(name).condition(REACHABLE)["message"]
    ).groups()
    resource = {"scheduledmachine": SCHEDULED_MACHINES, "scheduledmachineset": SETS}[kind]
    await rig.client.patch(resource, Key("default", name), merge_patch({"metadata": {"annotations": {key: value}}}))
    await asyncio.sleep(10)
    return value


@pytest.mark.contract("F3")
async def test_the_members_of_a_set_from_before_the_rule_are_admitted_with_the_set(with_sets):
    rig = with_sets
    await edit_set(rig, "new", "a")
    await edit_set(rig, "old", "b", "c")
    assert [rig.named(name).state(REACHABLE) for name in "abc"] == [UP, OLD, OLD]
    await admit(rig, "b")
    await edit_set(rig, "old", "b", "c", "d")
    assert [rig.named(name).state(REACHABLE) for name in "bcd"] == [UP] * 3


@pytest.mark.contract("F3")
@pytest.mark.parametrize("how", ["adopted", "labelled"])
async def test_a_spec_that_such_a_set_writes_has_no_access_whatever_the_object_had(with_sets, how):
    rig = with_sets
    rig.named("plain").create()
    rig.named("plain").annotate({names.ANNOTATION_ADMITTED: await admit(rig, "web")})
    if how == "labelled":
        label = merge_patch({"metadata": {"labels": {names.LABEL_SET: "old"}}})
        await rig.client.patch(SCHEDULED_MACHINES, Key("default", "plain"), label)
    await edit_set(rig, "old", "plain")
    assert rig.named("plain").state(REACHABLE) == OLD

    await edit_set(rig, "old", whenRemoved="Keep")
    assert rig.named("plain").state(REACHABLE) == OLD
    await admit(rig, "plain")
    assert rig.named("plain").state(REACHABLE) == UP


@pytest.mark.contract("F3")
async def test_an_admitted_object_keeps_its_access_in_a_new_set(with_sets):
    await admit(with_sets, "web")
    await edit_set(with_sets, "new", "web")
    assert with_sets.state(REACHABLE) == UP


@pytest.mark.contract("F3.1")
@pytest.mark.parametrize("restart", [False, True])
async def test_access_that_outlasts_its_fields_keeps_the_kubeconfig_that_was_judged(rig, restart):
    put_secret(rig, "team", kubeconfig("team"), "config")
    rig.create(kubeconfigSecretRef={"name": "team", "key": "config"}, nodeTaints=[TAINT])
    async with rig.manager():
        await asyncio.sleep(60)
        if not restart:
            rig.edit(kubeconfigSecretRef=None, nodeTaints=None)
            await asyncio.sleep(1)
    rig.edit(kubeconfigSecretRef=None, nodeTaints=None)
    async with rig.manager():
        await asyncio.sleep(60)
        assert (set(rig.probe.connected), rig.node()["spec"].get("taints", [])) == ({"team"}, [])
        rig.active(False)
        await asyncio.sleep(400)
        assert "kubeconfig" not in rig.status


@pytest.mark.contract("F3")
async def test_an_object_that_never_had_access_gets_none_by_losing_its_fields(with_sets):
    rig = with_sets
    await asyncio.sleep(60)
    rule = re.search(r"=(\S+)$", rig.condition(REACHABLE)["message"])[1]
    rig.edit(nodeTaints=None)
    rig.annotate({names.ANNOTATION_ADMITTED: rule})
    await asyncio.sleep(10)
    assert (rig.state(REACHABLE), rig.probe.connected) == (None, [])


@pytest.mark.long
@pytest.mark.contract("F3")
@pytest.mark.parametrize("order", [1, -1], ids=["set first", "member first"])
async def test_the_members_of_a_restored_set_follow_it_and_keep_their_edits(with_sets, order):
    rig = with_sets
    await edit_set(rig, "old", "a")
    saved = [(SETS, rig.of(SETS, "old").find()), (SCHEDULED_MACHINES, rig.named("a").find())]
    saved[1][1]["spec"]["priority"] = 3
    for resource, body in saved:
        key = Key("default", body["metadata"]["name"])
        await rig.client.patch(resource, key, merge_patch({"metadata": {"finalizers": None}}))
        await remove(rig, resource, key)
        await asyncio.sleep(600)
    for resource, body in saved[::order]:
        metadata = {field: body["metadata"].get(field) for field in ("name", "namespace", "labels", "annotations")}
        await rig.client.create(resource, {"metadata": metadata, "spec": body["spec"]})
    await asyncio.sleep(60)
    assert rig.named("a").state(REACHABLE) == UP
    assert rig.named("a").find()["spec"]["priority"] == 3


@pytest.mark.contract("F1")
async def test_turning_access_off_removes_its_conditions_and_names_the_setting(rig):
    rig.create(killIfCommands=["trader"], nodeTaints=[TAINT])
    async with rig.manager():
        await asyncio.sleep(60)
        assert rig.state("UnsupportedFields") is None
    async with rig.manager(namespaces=()):
        await asyncio.sleep(5)
        assert (rig.state(REACHABLE), rig.state("NodeTainted")) == (None, None)
        assert "default to --workload-namespaces" in rig.condition("UnsupportedFields")["message"]


async def test_why_and_doctor_say_what_is_wrong(rig):
    async def ask():
        await asyncio.sleep(60)
        session = Session(rig.cluster.connect())
        checks = await run_checks(session, ["machines", "takeover"], None, timedelta(minutes=30), lambda _: None)
        said = await why(rig)
        codes = [each.code for check in checks for each in check.findings if each.code != "NotChecked"]
        return [(each.type, each.reason) for each in said.also], codes

    rig.create(killIfCommands=["trader"], kubeconfigSecretRef={"name": "own"})
    async with rig.manager():
        assert await ask() == ([(REACHABLE, "SecretNotFound"), ("ReclaimArmed", "NoAccess")], ["WorkloadAccessFailed"])
        put_secret(rig, "own", kubeconfig())
        assert await ask() == ([], [])


async def test_a_manager_without_its_role_says_so_and_stays_ready(rig):
    rig.cluster.faults.add(Rule(Fail(403), resource="secrets", namespace="default", verb="watch"))
    rig.cluster.faults.add(Rule(Fail(403), resource="secrets", namespace="default", verb="list"))
    rig.create(nodeTaints=[TAINT])
    async with rig.manager() as running:
        await asyncio.sleep(60)
        assert rig.state(REACHABLE) == ("False", "SecretUnreadable")
        assert running.manager.health.ready().ok


@pytest.mark.contract("F4")
async def test_a_rotated_kubeconfig_is_followed_and_a_deleted_one_ends_the_access(rig):
    old, new = rig.probe.requests("prod"), rig.probe.requests("next")
    for name in ("web", "other"):
        rig.named(name).create(nodeTaints=[TAINT])
    async with rig.manager():
        await asyncio.sleep(60)
        put_secret(rig, "prod-kubeconfig", "unrelated", "note")
        put_secret(rig, "prod-kubeconfig", kubeconfig("next"))
        await asyncio.sleep(1)
        old.sent.clear()
        rig.edit(nodeTaints=[])
        await asyncio.sleep(1000)
        assert (rig.probe.connected, old.sent) == (["prod", "next"], [])
        assert [request.method for request in new.sent].count("PATCH") == 1

        await remove(rig, SECRETS, Key("default", "prod-kubeconfig"))
        await asyncio.sleep(1)
        new.sent.clear()
        await asyncio.sleep(1000)
        assert (rig.named("other").state(REACHABLE), new.sent) == (("False", "SecretNotFound"), [])


@pytest.mark.contract("F5")
@pytest.mark.parametrize(
    ("fault", "reason"),
    [(Refuse(), "Unreachable"), (Fail(401), "Unauthorized"), (Fail(403), "Forbidden"), (Fail(500), "Unreachable")],
)
async def test_a_cluster_that_cannot_be_read_is_reported_until_it_is_back(rig, fault, reason):
    requests = rig.probe.requests(fault=fault)
    rig.create(nodeTaints=[TAINT])
    async with rig.manager() as running:
        await asyncio.sleep(60)
        assert rig.state(REACHABLE) == ("False", reason)
        assert rig.status["ready"]
        health = running.manager.health.ready()
        assert health.ok
        assert "default/prod" in health.notes["clusters"]

        requests.fault = None
        await asyncio.sleep(60)
        assert (rig.state(REACHABLE), rig.state("NodeTainted")) == (UP, ("True", "Applied"))


@pytest.mark.long
@pytest.mark.contract("F5")
async def test_clusters_that_refuse_or_never_answer_delay_no_other(rig):
    for number in range(10):
        name = f"away-{number}"
        rig.probe.requests(name, Latency(1e6) if number % 2 else Refuse())
        put_secret(rig, name, kubeconfig(name))
        rig.named(name).create(kubeconfigSecretRef={"name": name}, nodeTaints=[TAINT])
    rig.create(nodeTaints=[TAINT])
    async with rig.manager():
        await asyncio.sleep(0.1)
        assert rig.state(REACHABLE) == UP
        await asyncio.sleep(20)
        rig.edit(nodeTaints=[{**TAINT, "value": "days"}])
        await asyncio.sleep(0.01)
        assert rig.node()["spec"]["taints"] == [{**TAINT, "value": "days"}]
        await asyncio.sleep(100)
        assert {rig.named(f"away-{number}").state(REACHABLE) for number in range(10)} == {("False", "Unreachable")}


@pytest.mark.long
@pytest.mark.contract("F5")
async def test_a_cluster_whose_writes_hang_takes_few_workers_and_catches_up(rig):
    slow = [f"slow-{number}" for number in range(10)]
    put_secret(rig, "slow", kubeconfig("slow"))
    for name in slow:
        rig.named(name).create(kubeconfigSecretRef={"name": "slow"})
    rig.create(kubeconfigSecretRef={"name": "prod-kubeconfig"})
    hanging = rig.probe.requests("slow", Latency(8.0), verb="patch")
    async with rig.manager():
        await asyncio.sleep(60)
        for name in (*slow, "web"):
            rig.named(name).edit(nodeTaints=[TAINT])
        await asyncio.sleep(0.5)
        assert rig.node()["spec"]["taints"] == [TAINT]
        assert len(hanging.sent) == 4
        await asyncio.sleep(25)
        assert [rig.named(name).node()["spec"]["taints"] for name in slow] == [[TAINT]] * 10


async def test_a_restart_and_a_steady_day_write_nothing(rig):
    rig.create(nodeTaints=[TAINT])
    async with rig.manager():
        await asyncio.sleep(60)
    before = rig.find(), rig.node()
    async with rig.manager():
        await asyncio.sleep(1500)
    assert (rig.find(), rig.node()) == before
