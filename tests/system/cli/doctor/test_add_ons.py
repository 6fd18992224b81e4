"""``fivespot doctor`` on the add-ons of the cluster that the servers join."""

import json
import shlex

import pytest

from fivespot.api import names
from fivespot.testing.clusterapi.core import CLUSTERS
from harness.providers import provider_crd
from support.fleet import SWITCHES

TAINT = {"key": "example.com/lent", "effect": "NoSchedule"}
BY_NODE = {"IP": "autodetect", "IP_AUTODETECTION_METHOD": "kubernetes-internal-ip"}


@pytest.fixture(autouse=True)
def _one_host(rig):
    rig.of(SWITCHES, "closed").add({"enabled": False})
    remote = {"apiVersion": "infrastructure.cluster.x-k8s.io/v1beta2", "kind": "RemoteMachine", "spec": {}}
    rig.named("desk").create("closed", infrastructureSpec=remote, nodeTaints=[TAINT])
    this_cluster = rig.api.get("v1", "Namespace", "kube-system")["metadata"]["uid"]
    rig.of(CLUSTERS, "prod").annotate({names.ANNOTATION_CONNECT: this_cluster})


@pytest.fixture
def install(rig):
    """Create objects that all namespaces share, and remove them after the test."""
    made = []
    yield lambda *objects: made.extend(map(rig.api.create, objects))
    for each in reversed(made):
        rig.api.delete(each["apiVersion"], each["kind"], each["metadata"]["name"], each["metadata"].get("namespace"))
    rig.wait(1)


def daemon_set(container, variables=None, owners=(), **pod):
    env = [{"name": name, "value": value} for name, value in (variables or {}).items()]
    labels = {"app": "agent"}
    template = {
        "metadata": {"labels": labels},
        "spec": {"containers": [{"name": container, "image": "mirror.example.com/agent", "env": env}], **pod},
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "agent", "namespace": "kube-system", "ownerReferences": list(owners)},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    }


def config_map(name, file, text):
    metadata = {"name": name, "namespace": "kube-system"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {file: text}}


def flannel(backend):
    settings = json.dumps({"Network": "10.244.0.0/16", "Backend": {"Type": backend}}, indent=2)
    volumes = [{"name": "run", "hostPath": {"path": "/run"}}, {"name": "cfg", "configMap": {"name": "cfg"}}]
    return [daemon_set("kube-flannel", volumes=volumes), config_map("cfg", "net-conf.json", settings)]


def kube_proxy(mode):
    return [config_map("kube-proxy", "config.conf", f"ipvs:\n  strictARP: false\nmode: {mode}\n")]


def kubeadm(folder):
    return [config_map("kubeadm-config", "ClusterConfiguration", f"apiServer: {{}}\ncertificatesDir: {folder}\n")]


def definition(group, kind, plural):
    crd = provider_crd(kind, ["v1"])
    crd["metadata"] = {"name": f"{plural}.{group}"}
    crd["spec"] |= {"group": group, "scope": "Cluster", "names": {"kind": kind, "plural": plural}}
    return crd


def result_of(rig):
    [result] = rig.json(f"doctor -n {rig.namespace} --check add-ons")["checks"]
    return result


def found(rig):
    result = result_of(rig)
    return [f"{each['severity']} {each['code']}" for each in (*result["findings"], *result.get("notes", ()))]


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([*flannel("vxlan"), *kube_proxy('""'), *kubeadm("/etc/kubernetes/pki")], []),
        (kube_proxy("nftables"), []),
        (kube_proxy("ipvs"), ["warning NetworkRulesStay"]),
        (flannel("host-gw"), ["warning NetworkRulesStay"]),
        ([daemon_set("cilium-agent")], ["warning NetworkRulesStay"]),
        ([daemon_set("calico-node", {"IP": "autodetect"})], ["warning CalicoGuessesAddress", "note CalicoRulesStay"]),
        ([daemon_set("calico-node", BY_NODE)], ["note CalicoRulesStay"]),
        ([daemon_set("calico-node", {"IP": ""})], []),
        (kubeadm("/etc/kubernetes/ssl"), ["note Kubespray"]),
        ([definition("nvidia.com", "ClusterPolicy", "clusterpolicies")], ["note GpuOperator"]),
    ],
)
def test_an_add_on_that_needs_a_setting_is_named(rig, install, objects, expected):
    install(*objects)
    rig.wait(1)
    assert found(rig) == expected


def test_a_clean_up_of_the_administrators_own_ends_the_warning(rig, install):
    install(*kube_proxy("ipvs"))
    rig.named("desk").edit(infrastructureSpec={"spec": {"cleanUpCommands": ["ipvsadm --clear"]}})
    assert found(rig) == []


@pytest.mark.parametrize(("mode", "expected"), [("Never", []), ("CrossSubnet", ["note CalicoRulesStay"])])
def test_calicos_rules_stay_only_with_ipip(rig, install, mode, expected):
    install(daemon_set("calico-node", BY_NODE), definition("crd.projectcalico.org", "IPPool", "ippools"))
    rig.wait(1)
    pool = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "default"}}
    install(pool | {"spec": {"ipipMode": mode}})
    assert found(rig) == expected


def test_calicos_operator_gets_one_method_in_place_of_its_default(rig, install):
    install(definition("operator.tigera.io", "Installation", "installations"))
    rig.wait(1)
    kind = {"apiVersion": "operator.tigera.io/v1", "kind": "Installation"}
    spec = {"calicoNetwork": {"nodeAddressAutodetectionV4": {"firstFound": True}}}
    install(kind | {"metadata": {"name": "default"}, "spec": spec})
    owner = kind | {"name": "default", "uid": rig.api.get(*kind.values(), "default")["metadata"]["uid"]}
    install(daemon_set("calico-node", {"IP": "autodetect", "IP_AUTODETECTION_METHOD": "first-found"}, [owner]))
    [finding] = result_of(rig)["findings"]
    *command, patch = shlex.split(finding["command"])
    assert "installations.operator.tigera.io/default" in command
    network = rig.api.patch(*kind.values(), "default", None, json.loads(patch))["spec"]["calicoNetwork"]
    assert network == {"nodeAddressAutodetectionV4": {"kubernetes": "NodeInternalIP"}}


@pytest.mark.parametrize("container", ["longhorn-manager", "topolvm-node"])
@pytest.mark.parametrize(
    ("tolerations", "severity"),
    [
        ([], "note"),
        ([{"key": "other", "operator": "Exists"}], "note"),
        ([{"operator": "Exists", "effect": "NoExecute"}], "note"),
        ([{"key": TAINT["key"], "value": "other"}], "note"),
        ([{"operator": "Exists"}], "warning"),
        ([TAINT], "warning"),
    ],
)
def test_storage_that_would_run_on_a_lent_server_is_a_warning(rig, install, container, tolerations, severity):
    install(daemon_set(container, tolerations=tolerations))
    assert found(rig) == [f"{severity} StorageOnLentServers"]


def test_storage_runs_on_a_server_without_a_taint(rig, install):
    install(daemon_set("longhorn-manager"))
    rig.named("desk").edit(nodeTaints=None)
    assert found(rig) == ["warning StorageOnLentServers"]


def test_the_add_ons_of_a_separate_management_cluster_are_not_judged(rig, install):
    install(daemon_set("cilium-agent"))
    rig.of(CLUSTERS, "prod").annotate({names.ANNOTATION_CONNECT: "another cluster"})
    assert (found(rig), result_of(rig)["summary"].startswith("not checked")) == ([], True)
