"""scale-a-pool.md works as written, with the real Cluster API, also under a ClusterClass."""

import json
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
import yaml

from controlplane import FAST_GATES
from fivespot.runtime import Resource
from harness import FLEET_ACCOUNT, MANIFESTS, ManagerProcess
from support import eventually
from support.capacities import CAPACITY
from support.deployments import add_templates, machine_deployment, topology_cluster
from support.doc_pages import Walkthrough, read_page
from support.environment import POLL
from support.transcript import DOCS, shell, shell_environment

pytestmark = [pytest.mark.long, pytest.mark.contract("E1", "E10")]

PAGE = DOCS / "guides/scale-a-pool.md"
FLEET = ("--controllers=scheduledcapacity", "--require-admission-policy", "--enable-leader-election")


class Reader:
    """Follows the page in the middle of the working hours."""

    def __init__(self, environment, namespace, home):
        self.environment, self.api, self.namespace, self.home = environment, environment.api, namespace, home
        kubeconfig = environment.plane.kubeconfig(home / "kubeconfig", namespace=namespace)
        self.shell = shell_environment(home, environment.plane.binaries.kubectl, kubeconfig)

    def follow(self, section, steps=slice(None)):
        chosen = read_page(PAGE, section).steps[steps]
        assert chosen
        Walkthrough({}, chosen).run(self.home, self.shell, 180)

    def save_file(self, pool):
        text = read_page(PAGE).files["node-pool.yaml"]
        assert (MANIFESTS / "examples/node-pool.yaml").read_text().endswith(text)
        now = datetime.now(ZoneInfo("Europe/Berlin"))
        hours = f'start: "{now - timedelta(hours=4):%H:%M}", end: "{now + timedelta(hours=4):%H:%M}"'
        edits = {'start: "07:30", end: "19:00"': hours, "mon-fri": "mon-sun", "prod-workers": pool}
        for old, new in edits.items():
            text = text.replace(old, new)
        (self.home / "node-pool.yaml").write_text(text)

    def machines(self):
        return self.api.list(*self.environment.machines, self.namespace)

    def wait_for(self, machines, phase=None):
        def check():
            if phase is not None:
                assert self.api.get(*CAPACITY, "workers", self.namespace)["status"]["phase"] == phase
            found = self.machines()
            return len(found) == machines and all(each.get("status", {}).get("nodeRef") for each in found)

        eventually(check, 150, what=f"the pool has {machines} Machines", poll=POLL)
        return {each["metadata"]["uid"] for each in self.machines()}

    def run_pod_with_budget(self):
        metadata, labels = {"name": "shop", "namespace": self.namespace}, {"app": "shop"}
        node = self.machines()[0]["status"]["nodeRef"]["name"]
        pod = {"nodeName": node, "containers": [{"name": "main", "image": "none"}]}
        self.api.create({"apiVersion": "v1", "kind": "Pod", "metadata": {**metadata, "labels": labels}, "spec": pod})
        eventually(lambda: self.api.get("v1", "Pod", "shop", self.namespace)["status"]["phase"] == "Running")
        budget = {"minAvailable": 1, "selector": {"matchLabels": labels}}
        self.api.create(
            {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": budget}
        )

    def why(self):
        return json.loads(shell("fivespot why scap/workers -o json", self.shell).stdout)


def attach_volume(api, namespace, node):
    driver, storage = "csi.example.com", ("storage.k8s.io/v1", "VolumeAttachment")
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": namespace, "name": "shop"}
    volume = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "claimRef": claim}
    volume["csi"] = {"driver": driver, "volumeHandle": "shop"}
    api.create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "shop"}, "spec": volume})
    attachment = {"attacher": driver, "nodeName": node, "source": {"persistentVolumeName": "shop"}}
    api.create({"apiVersion": storage[0], "kind": storage[1], "metadata": {"name": "shop"}, "spec": attachment})
    api.patch(*storage, "shop", None, {"status": {"attached": True}}, subresource="status")


def drain_limit():
    """The page's lines, with a limit that a test can wait for."""
    lines = PAGE.read_text().partition("## Limit the drain")[2].split("```")[1].removeprefix("text")
    return yaml.safe_load(lines.replace("300", "1"))


@pytest.fixture
def management(own_environment):
    environment = own_environment(feature_gates={**FAST_GATES, "ClusterTopology": True})
    if environment.core_version != "v1beta2":
        pytest.skip("the page shows the fields of v1beta2")
    with ManagerProcess(environment.plane, *FLEET, "--lease-name=5spot-fleet-leader", account=FLEET_ACCOUNT):
        yield environment


def test_a_pool_goes_to_zero_and_comes_back_and_why_names_the_budget_in_between(management, tmp_path):
    namespace = management.namespace("pool")
    pools = Resource("cluster.x-k8s.io", "v1beta2", "machinedeployments", "MachineDeployment")
    body = machine_deployment(management, "prod-workers", namespace, add_templates(management, namespace), replicas=3)
    management.plane.kubectl("apply", "-f-", stdin=json.dumps(body))
    reader = Reader(management, namespace, tmp_path)
    before = reader.wait_for(3)
    reader.run_pod_with_budget()
    assert sum(len(read_page(PAGE, f"{number}. ").steps) for number in range(1, 5)) <= 5

    reader.follow("1. ")
    reader.save_file("prod-workers")
    reader.follow("2. ")
    assert reader.wait_for(3, "Active") == before

    reader.follow("3. ", slice(1))
    reader.wait_for(1, "HandingBack")
    eventually(lambda: "budget shop needs" in str(reader.why()["removals"]), 90, what="why names the budget", poll=2)
    eventually(lambda: "has 1 in use" in reader.why()["headline"], 90, what="the capacity reports one Machine", poll=2)
    reader.follow("3. ", slice(1, None))
    assert shell(reader.why()["remedies"][0]["command"], reader.shell).returncode == 0
    management.api.patch(pools.api_version, pools.kind, "prod-workers", namespace, drain_limit())
    reader.wait_for(0, "Inactive")

    reader.follow("4. ")
    by_day = reader.wait_for(3, "Active")
    reader.follow("Stop scaling")
    assert reader.wait_for(3) == by_day


def test_a_pool_of_a_cluster_class_is_handed_over_with_its_machines(management, tmp_path):
    namespace = management.namespace("class", cluster=None)
    topology_cluster(management, namespace, pool="workers", replicas=3)
    reader = Reader(management, namespace, tmp_path)
    before = reader.wait_for(3)
    [pool] = management.api.list("cluster.x-k8s.io/v1beta2", "MachineDeployment", namespace)
    assert pool["metadata"]["name"] != "prod-workers"

    reader.follow("1. ")
    reader.save_file(pool["metadata"]["name"])
    reader.follow("2. ")
    reader.follow("Under a ClusterClass")
    assert reader.wait_for(3, "Active") == before

    reader.run_pod_with_budget()
    entry = {"class": "workers", "name": "workers", **drain_limit()["spec"]["template"]["spec"]}
    topology = {"spec": {"topology": {"workers": {"machineDeployments": [entry]}}}}
    management.api.patch(*management.clusters, "prod", namespace, topology)
    reader.follow("3. ", slice(1))
    reader.wait_for(0, "Inactive")
    reader.follow("4. ")
    reader.wait_for(3, "Active")


@pytest.mark.contract("E14", "E15")
def test_a_pool_of_a_cluster_class_has_three_sizes_and_an_override_and_why_names_what_blocks_it(management, tmp_path):
    api, namespace = management.api, management.namespace("peaks", cluster=None)
    topology_cluster(management, namespace, pool="workers", replicas=3)
    reader = Reader(management, namespace, tmp_path)
    by_day = reader.wait_for(3)
    [pool] = api.list("cluster.x-k8s.io/v1beta2", "MachineDeployment", namespace)
    reader.save_file(pool["metadata"]["name"])
    reader.follow("2. ")
    reader.follow("Under a ClusterClass")
    reader.wait_for(3, "Active")

    def run(line):
        assert shell(f"fivespot {line}", reader.shell).returncode == 0

    peak = yaml.safe_load(PAGE.read_text().partition("## Add a peak")[2].split("```")[1].removeprefix("text"))
    hours = (peak["capacity"]["peaks"][0]["schedule"]["apiVersion"], "TimeBasedSpotSchedule")
    month_end = {"metadata": {"name": "month-end", "namespace": namespace}}
    api.create(
        {
            "apiVersion": hours[0],
            "kind": hours[1],
            **month_end,
            "spec": api.get(*hours, "working-hours", namespace)["spec"],
        }
    )
    api.patch(*CAPACITY, "workers", namespace, {"spec": peak})
    at_peak = reader.wait_for(5, "Active")
    assert by_day < at_peak

    reader.follow("Keep one pool up tonight")
    reader.follow("3. ", slice(1))
    eventually(lambda: not api.get(*CAPACITY, "workers", namespace)["status"]["spotSchedule"]["active"], 60)
    assert reader.wait_for(5, "Active") == at_peak
    run("override set tbss/month-end --off --for 1h")
    assert reader.wait_for(3, "Active") < at_peak

    # A Pod with a budget and a volume keeps its Machine until the pool has both limits.
    reader.run_pod_with_budget()
    attach_volume(api, namespace, api.get("v1", "Pod", "shop", namespace)["spec"]["nodeName"])

    def limit(deletion):
        entry = {"class": "workers", "name": "workers", "deletion": deletion}
        api.patch(
            *management.clusters,
            "prod",
            namespace,
            {"spec": {"topology": {"workers": {"machineDeployments": [entry]}}}},
        )

    limit({"nodeDrainTimeoutSeconds": 1})
    run("override clear scap/workers")
    eventually(lambda: "volumes" in str(reader.why()["removals"]), 150, what="why names the volume", poll=2)
    assert "nodeVolumeDetachTimeoutSeconds" in str(reader.why()["remedies"])
    limit(drain_limit()["spec"]["template"]["spec"]["deletion"])
    reader.wait_for(0, "Inactive")
    reader.follow("See what it saved")

    # A control plane that reports an older version than it should have is upgrading, which blocks the MachineSet.
    kind = management.family.control_plane
    [control_plane] = api.list(kind.api_version, kind.kind, namespace)
    upgrading = {"status": {"version": "v1.34.2"}}
    api.patch(
        kind.api_version, kind.kind, control_plane["metadata"]["name"], namespace, upgrading, subresource="status"
    )
    reader.follow("4. ")
    eventually(
        lambda: "preflight check failed" in str(reader.why()["scaleUps"]), 90, what="why names the check", poll=2
    )
    assert reader.machines() == []
