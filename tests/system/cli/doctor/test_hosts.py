"""``fivespot doctor`` on the hosts of k0smotron."""

import json
import shlex
from contextlib import contextmanager

import pytest

from fivespot.api import names
from fivespot.contract.guard import CLEAN_UP_COMMAND
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.lending.reset import SPARE_ETCD
from fivespot.runtime.resources import NAMESPACES, NODES
from fivespot.testing.clusterapi import SIMULATED_REMOTE
from fivespot.testing.clusterapi.core import CLUSTERS
from support.fleet import SWITCHES

RESET = "kubeadm reset --force --skip-phases=remove-etcd-member --cri-socket unix:///run/containerd/containerd.sock"
IF_LENT = {"cleanUpCommands": [f"sh -c 'test ! -e /var/lib/kubelet/fivespot-lending || {RESET}'"]}
GUARD = {"deadline": "0s", "enforceOnHost": True}


@pytest.fixture(autouse=True)
def _closed(rig):
    rig.of(SWITCHES, "closed").add({"enabled": False})


def lend(rig, name, remote, bootstrap="K0sWorkerConfig", joining=None, **spec):
    rig.named(name).create(
        "closed",
        bootstrapSpec={"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta2", "kind": bootstrap, "spec": joining or {}},
        infrastructureSpec={
            "apiVersion": "infrastructure.cluster.x-k8s.io/v1beta2",
            "kind": "RemoteMachine",
            "spec": remote,
        },
        **spec,
    )


def check(rig):
    [result] = rig.json(f"doctor -n {rig.namespace} --check hosts")["checks"]
    return [(each["severity"], each["code"]) for each in (*result["findings"], *result.get("notes", ()))]


@pytest.mark.parametrize(
    ("bootstrap", "remote", "spec", "severity"),
    [
        ("K0sWorkerConfig", {}, {}, None),
        ("KubeadmConfig", {"cleanUpCommands": [RESET]}, {}, None),
        ("KubeadmConfig", {"cleanUpCommands": []}, {}, None),
        ("KubeadmConfig", {}, {}, None),
        ("KubeadmConfig", {}, {"handback": GUARD}, None),
        ("KubeadmConfig", IF_LENT, {"handback": GUARD}, None),
        ("K0sWorkerConfig", IF_LENT, {"handback": GUARD}, "warning"),
        ("FixedConfig", IF_LENT, {}, "error"),
        ("FixedConfig", {"cleanUpCommands": []}, {}, None),
    ],
)
def test_a_host_that_nothing_would_reset_is_reported(rig, bootstrap, remote, spec, severity):
    lend(rig, "desk", {"address": "192.0.2.7", **remote}, bootstrap, **spec)
    assert check(rig) == ([(severity, "NoCleanUp")] if severity else [])


@pytest.mark.parametrize(
    ("command", "erases"),
    [
        ("kubeadm reset --force", True),
        ("sh -c 'test ! -e /var/lib/kubelet/fivespot-lending || { /usr/bin/kubeadm  reset -f; ip link; }'", True),
        ("kubeadm reset -f --skip-phases preflight,remove-etcd-member", False),
        ("kubeadm reset phase cleanup-node", False),
    ],
)
def test_a_list_that_erases_the_owners_etcd_is_reported(rig, command, erases):
    lend(rig, "desk", {"address": "192.0.2.7", "cleanUpCommands": [command]}, "KubeadmConfig")
    assert check(rig) == ([("warning", "ResetErasesEtcd")] if erases else [])


def apply_patch(objects, finding):
    objects.edit(**json.loads(shlex.split(finding["command"])[-1])["spec"])


def test_a_k0s_controller_gets_a_list_that_leaves_etcd(rig):
    lend(rig, "desk", {"address": "192.0.2.7"}, "K0sControllerConfig")
    assert check(rig) == [("error", "NoCleanUp")]
    apply_patch(rig.named("desk"), *findings(rig))
    assert rig.named("desk").get()["spec"]["infrastructureSpec"]["spec"]["cleanUpCommands"][0] == "k0s etcd leave"
    assert check(rig) == []


def test_the_list_for_k0s_goes_into_the_template_of_a_set_only_if_every_host_needs_it(lab):
    lab.lend({}, {}, enforceOnHost=False)
    lab.rig.do(lab.manager.kill())
    hosts, windows = lab.rig.of(SETS, "lab"), {"provisioner": {"platform": "windows"}}
    first, second = hosts.get()["spec"]["hosts"]
    hosts.edit(hosts=[first, second | {"bootstrap": windows}])
    lab.rig.wait(5)
    [finding] = findings(lab.rig)
    assert ("lab-2" in finding["problem"], finding["also"], "k0s reset" in finding["advice"]) == (True, [], True)
    assert finding["command"] == "kubectl -n default edit sms/lab"

    hosts.edit(template={"spec": {"bootstrapSpec": {"spec": windows}}})
    lab.rig.wait(5)
    [finding] = findings(lab.rig)
    assert finding["also"] == ["default/lab-2"]
    apply_patch(hosts, finding)
    lab.rig.wait(5)
    assert findings(lab.rig) == []


def test_the_commands_of_a_pooled_host_are_those_of_the_pool(rig):
    rig.do(rig.cluster.install(*SIMULATED_REMOTE.definitions()))
    machine = {"address": "192.0.2.7", "sshKeyRef": {"name": "key"}}
    rig.of(SIMULATED_REMOTE.pooled, "entry").add({"pool": "desks", "machine": machine})
    lend(rig, "desk", {"pool": "desks", "cleanUpCommands": ["kubeadm reset --force"]}, "KubeadmConfig")
    assert check(rig) == [("error", "NoCleanUp")]
    [finding] = rig.json(f"doctor -n {rig.namespace} --check hosts")["checks"][0]["findings"]
    [[command]] = json.loads(shlex.split(finding["command"])[-1])["spec"]["machine"].values()
    assert RESET in command

    rig.of(SIMULATED_REMOTE.pooled, "entry").edit(machine={"customCleanUpCommands": []})
    assert check(rig) == []

    # Only the guard brings the script to a host of a pool.
    entry = rig.of(SIMULATED_REMOTE.pooled, "entry")
    entry.edit(machine={"customCleanUpCommands": None})
    rig.of(SCHEDULED_MACHINES, "desk").edit(handback=GUARD)
    [finding] = rig.json(f"doctor -n {rig.namespace} --check hosts")["checks"][0]["findings"]
    suggested = json.loads(shlex.split(finding["command"])[-1])["spec"]["machine"]
    assert "fivespot-host clean-up" in str(suggested)
    assert "kubeadm" not in str(suggested)
    entry.edit(machine=suggested)
    assert check(rig) == []

    rig.of(SCHEDULED_MACHINES, "desk").edit(handback={"enforceOnHost": False})
    assert check(rig) == [("error", "NoCleanUp")]


def test_a_host_with_the_address_or_the_name_of_a_permanent_node_is_an_error(rig):
    status = {"addresses": [{"type": "InternalIP", "address": "192.0.2.99"}]}
    rig.do(
        rig.client.create(
            NODES,
            {
                "metadata": {"name": "worker-9", "annotations": {"cluster.x-k8s.io/machine": "of-a-deployment"}},
                "status": status,
            },
        )
    )
    lend(rig, "forwarded", {"address": "192.0.2.99", "port": 2222})
    lend(rig, "worker-9", {"address": "192.0.2.8"})
    assert check(rig) == []
    this_cluster = rig.api.get("v1", NAMESPACES.kind, "kube-system")["metadata"]["uid"]
    rig.of(CLUSTERS, "prod").annotate({names.ANNOTATION_CONNECT: this_cluster})
    lend(rig, "desk", {"address": "192.0.2.99"})
    assert check(rig) == [("error", "AlreadyANode")] * 2


@contextmanager
def registered(rig, joined_as="desk-3", ready="True", **spec):
    """Have the Node ``ws-3`` at 192.0.2.53, as a kubelet registers it."""
    metadata = {"name": "ws-3", "labels": {"k0smotron.io/machine-name": joined_as}}
    addresses = [{"type": "InternalIP", "address": "192.0.2.53"}]
    status = {"addresses": addresses, "conditions": [{"type": "Ready", "status": ready}]}
    rig.do(rig.client.create(NODES, {"metadata": metadata, "spec": spec, "status": status}))
    try:
        yield
    finally:
        rig.of(NODES, "ws-3", "").delete()


def findings(rig):
    return rig.json(f"doctor -n {rig.namespace} --check hosts")["checks"][0]["findings"]


@pytest.mark.parametrize(
    ("joined_as", "spec", "ready", "severity", "left_over"),
    [
        ("desk-3", {}, "Unknown", "warning", True),
        ("desk-3", {}, "False", "warning", True),
        ("desk-3", {}, "True", "error", True),
        ("desk-3", {"providerID": "remote-machine://192.0.2.53:22"}, "Unknown", "error", False),
        ("worker", {}, "Unknown", "error", False),
    ],
)
def test_only_the_node_that_a_lending_has_left_is_to_be_deleted(rig, joined_as, spec, ready, severity, left_over):
    with registered(rig, joined_as, ready, **spec):
        lend(rig, "desk-3", {"address": "192.0.2.53"})
        assert check(rig) == [(severity, "AlreadyANode")]
        [finding] = findings(rig)
        assert (finding["command"] == "kubectl delete node ws-3") == left_over
        assert (CLEAN_UP_COMMAND in str(finding), "off the list" in str(finding)) == (left_over, not left_over)


@pytest.mark.parametrize(("bootstrap", "reset"), [("K0sWorkerConfig", "k0s reset"), ("KubeadmConfig", SPARE_ETCD)])
def test_a_returned_node_is_found_by_its_label_alone_with_the_reset_for_an_earlier_release(rig, bootstrap, reset):
    this_cluster = rig.api.get("v1", NAMESPACES.kind, "kube-system")["metadata"]["uid"]
    rig.of(CLUSTERS, "prod").annotate({names.ANNOTATION_CONNECT: this_cluster})
    with registered(rig):
        lend(rig, "desk-3", {"address": "desk.example.com"}, bootstrap)
        lend(rig, "weekends", {"address": "192.0.2.53"}, bootstrap)
        [finding] = findings(rig)
        assert ("desk-3" in finding["problem"], reset in str(finding)) == (True, True)


@pytest.mark.parametrize(
    ("node", "mixed_up"),
    [
        ("lab-1", True),
        ("lab-1.example.com", True),
        ("ws-c", True),
        ("lab-2", False),
        ("former-name", False),
        ("not-listed", False),
        ("192.0.2.2", False),
    ],
)
def test_a_host_whose_node_has_the_name_of_another_server_is_an_error(rig, node, mixed_up):
    lend(rig, "lab-1", {"address": "192.0.2.1"})
    lend(rig, "lab-2", {"address": "192.0.2.2"})
    lend(rig, "former-name", {"address": "192.0.2.2"})
    lend(rig, "lab-3", {"address": "WS-C.example.com"})
    rig.api.patch_status(names.API_VERSION, names.KIND, "lab-2", rig.namespace, {"nodeRef": {"name": node}})
    assert check(rig) == ([("error", "WrongServer")] if mixed_up else [])
    assert ("hostID" in str(findings(rig))) == mixed_up


@pytest.mark.parametrize(
    ("hosts", "handback", "noted"),
    [(20, {}, False), (21, {}, True), (21, {"reserve": "3m"}, False), (21, GUARD, False)],
)
def test_more_unguarded_hosts_than_the_reserve_allows_get_a_note(rig, hosts, handback, noted):
    for number in range(hosts):
        lend(rig, f"desk-{number}", {"address": f"198.51.100.{number}"}, handback={"deadline": "0s", **handback})
    assert check(rig) == ([("note", "ReserveTooShort")] if noted else [])
