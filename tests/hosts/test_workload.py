"""With access to its cluster, a test host has the Kata file before it joins, and its Node follows the taints."""

from functools import partial

import pytest

from controlplane import select
from harness import MANAGER_USER, SYSTEM_NAMESPACE
from harness.wait import eventually
from harness.workload import allow_access
from support.doc_pages import manifests_of
from support.machines import MACHINE
from support.rbac import grant
from support.rig import Rig
from support.transcript import DOCS
from testhosts import NAMESPACE, HostCluster

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

SWITCH = {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "ManualSchedule"}
NIGHTS = {"key": "example.com/lent", "value": "nights", "effect": "NoSchedule"}
GPU = {"key": "example.com/gpu", "effect": "PreferNoSchedule"}
FOREIGN = {"key": "example.com/repair", "effect": "NoSchedule"}
FILE = "/etc/containerd/conf.d/kata.toml"
KATA = '# größe {{ a }}\n[plugins.cri.containerd.runtimes.kata]\n\truntime_type = "io.containerd.kata.v2"\n'
AS_SAVED = "\ufeff\r\n  " + KATA.rstrip().replace("\n", "\r\n")

until = partial(eventually, timeout=60, poll=0.25)


@pytest.mark.contract("F6", "F7")
def test_the_kata_file_is_there_before_the_join_and_edits_of_taints_reach_the_node():
    with HostCluster(small_role=True) as cluster:
        api, [host] = cluster.plane.api, cluster.hosts
        allow_access(cluster.plane, NAMESPACE)
        role, binding = manifests_of(DOCS.parent / "manifests/users/read-kata.yaml")
        role["rules"][0] |= {"resources": ["secrets"], "resourceNames": ["kata"]}
        grant(api, [role, binding])
        source = {"name": "kata", "namespace": SYSTEM_NAMESPACE}
        api.create(
            {"apiVersion": "v1", "kind": "Secret", "metadata": source, "stringData": {"kata-containers.toml": AS_SAVED}}
        )
        api.create({**SWITCH, "metadata": {"name": "on", "namespace": NAMESPACE}, "spec": {"enabled": True}})
        body = cluster.scheduled_machine(
            host, {**SWITCH, "name": "on"}, nodeTaints=[NIGHTS], kata={"kind": "Secret", "name": "kata"}
        )
        body["spec"]["bootstrapSpec"]["spec"]["preKubeadmCommands"] = [f"cp {FILE} /run/before-the-join"]
        lent = Rig(api, NAMESPACE, host.name)

        def taints():
            found = api.get("v1", "Node", host.name)["spec"].get("taints", [])
            return [taint for taint in found if taint["key"].startswith("example.com/")]

        with cluster.manager(f"--workload-namespaces={NAMESPACE}") as manager:
            api.create(body)
            lent.wait_condition("MachineReady", "True", timeout=120)
            assert host.run("cat /run/before-the-join") == KATA
            assert lent.condition("UpToDate")["status"] == "True"

            api.patch("v1", "Secret", "kata", SYSTEM_NAMESPACE, {"stringData": {"kata-containers.toml": "# next"}})
            lent.wait_condition("UpToDate", "False", timeout=60)
            assert host.run(f"cat {FILE}") == KATA

            assert taints() == [NIGHTS]
            cluster.plane.kubectl("taint", "node", host.name, "example.com/repair:NoSchedule")
            api.patch(*MACHINE, host.name, NAMESPACE, {"spec": {"nodeTaints": [GPU]}})
            until(lambda: taints() == [FOREIGN, GPU], what="the taint that the Node registered with is replaced")
            lent.wait_condition("NodeTainted", "True", timeout=60)

            assert select(cluster.plane.audit(), user=MANAGER_USER, code=403) == []
            assert "io.containerd.kata" not in manager.log.read_text() + str(api.get(*MACHINE, host.name, NAMESPACE))
