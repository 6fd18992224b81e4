"""A test host joins with a real kubeadm and kubelet, runs a Pod, is handed back and joins again."""

import re
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from controlplane import select
from harness import MANAGER_USER
from harness.manager import REPOSITORY
from hosts.real_hosts import SWITCH, TAINT, history, logs_kept, processes, until
from support.rig import Rig
from testhosts import KUBELET, NAMESPACE, HostCluster

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

BUDGET = {
    "apiVersion": "policy/v1",
    "kind": "PodDisruptionBudget",
    "metadata": {"name": "keep-one", "namespace": NAMESPACE},
    "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "batch"}}},
}
SELF_CHANGING = {"ns_last_pid", "perf_event_max_sample_rate", "tainted"}
"""Writable settings that the kernel changes on its own."""


def test_a_host_joins_works_is_handed_back_and_joins_again():
    before = machine_state()
    with HostCluster() as cluster, cluster.manager() as manager, logs_kept(cluster, manager):
        api, kubectl, [host] = cluster.plane.api, cluster.plane.kubectl, cluster.hosts
        lent = Rig(api, NAMESPACE, host.name)
        start = api.request("GET", "/api/v1/nodes")["metadata"]["resourceVersion"]

        def switch(enabled):
            api.patch(*SWITCH.values(), "switch", NAMESPACE, {"spec": {"enabled": enabled}})

        # Closed: nothing exists, and the next opening would work.
        api.create({**SWITCH, "metadata": {"name": "switch", "namespace": NAMESPACE}, "spec": {"enabled": False}})
        api.create(cluster.scheduled_machine(host, {**SWITCH, "name": "switch"}, nodeTaints=[TAINT]))
        kubectl("apply", "-f", str(REPOSITORY / "examples" / "sandbox-workload.yaml"))
        lent.wait_phase("Inactive", timeout=60)
        lent.wait_condition("Launchable", "True", timeout=60)
        assert api.list("v1", "Node") == []

        # Open: the host joins, and the scheduler gives it the Pod.
        switch(True)
        lent.wait_condition("MachineReady", "True", timeout=120)
        node = api.get("v1", "Node", host.name)
        assert node["status"]["nodeInfo"]["kubeletVersion"] == f"v{KUBELET}"
        pod = until(lambda: running_pod(api), what="the Pod runs")["metadata"]["name"]
        until(lambda: kubectl("logs", pod) == f"working on {host.name}\n", what="the Pod writes to its log")

        # Closed: the budget holds the drain.
        api.create(BUDGET)
        until(lambda: api.list("policy/v1", BUDGET["kind"], NAMESPACE)[0]["status"]["currentHealthy"], what="it counts")
        switch(False)
        held = f"Pod {NAMESPACE}/{pod}.*disruption budget keep-one"
        until(lambda: re.search(held, lent.status["message"]), what="status names the Pod and the budget")
        assert lent.status["phase"] == "ShuttingDown"
        assert api.get("v1", "Node", host.name)["spec"]["unschedulable"]
        assert running_pod(api)["metadata"]["name"] == pod
        assert {"kubelet", "sleep"} <= processes(host)

        # Without the budget the Pod is asked to stop, and the host is handed back.
        api.delete("policy/v1", BUDGET["kind"], "keep-one", NAMESPACE)
        lent.wait_phase("Inactive", timeout=120)
        last = [state for state in history(api, "pods", start) if state["metadata"]["name"] == pod][-1]
        ended = last["status"]["containerStatuses"][0]["state"]["terminated"]
        assert (ended["exitCode"], ended["message"]) == (0, "SIGTERM\n")
        assert api.list("v1", "Node") == []
        assert not {"kubelet", "sleep"} & processes(host)

        # Open: the same host is a new Node, and runs the Deployment's next Pod.
        switch(True)
        lent.wait_condition("MachineReady", "True", timeout=120)
        assert until(lambda: running_pod(api), what="the next Pod runs")["metadata"]["name"] != pod
        nodes = history(api, "nodes", start)
        assert len({state["metadata"]["uid"] for state in nodes}) == 2
        assert [state for state in nodes if TAINT not in state["spec"].get("taints", ())] == []

        assert select(cluster.plane.audit(), user=MANAGER_USER, code=403) == []
        assert "PullImage" not in host.child.log.read_text(errors="replace")
        assert writable_file_systems(host) <= {"tmpfs", "proc", "nsfs"}
        assert host.run("cat /proc/[0-9]*/cgroup 2>/dev/null | sort -u").split() == sorted(own("cgroup").split())
        assert machine_state() == before
        namespace = host.run("readlink /proc/1/ns/pid").strip()
        assert namespace in pid_namespaces()
    until(lambda: namespace not in pid_namespaces(), what="no process of the host is left")
    assert machine_state() == before


def running_pod(api):
    """The Pod that is ready and not being deleted, if any."""
    for pod in api.list("v1", "Pod", NAMESPACE):
        conditions = {c["type"]: c["status"] for c in pod["status"].get("conditions", ())}
        if conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]:
            return pod
    return None


def writable_file_systems(host):
    mounts = [line.split() for line in host.run("cat /proc/mounts").splitlines()]
    assert ["/proc/sys", "ro"] in [[path, options[:2]] for _, path, _, options, *_ in mounts]
    return {kind for _, _, kind, options, *_ in mounts if options.startswith("rw")}


def own(name):
    return Path("/proc/self", name).read_text()


def pid_namespaces():
    found = set()
    for link in Path("/proc").glob("[0-9]*/ns/pid"):
        with suppress(OSError):
            found.add(str(link.readlink()))
    return found


def machine_state():
    """All that a kubelet, containerd or kubeadm would change on a machine of their own."""
    state = {"mounts": own("mountinfo")}
    for path in Path("/proc/sys").rglob("*"):
        with suppress(OSError):
            if path.is_file() and path.stat().st_mode & 0o200 and path.name not in SELF_CHANGING:
                state[str(path)] = path.read_text()
    for table in ("link", "address", "route"):
        state[table] = subprocess.check_output(["ip", "-brief", table], text=True)
    folders = ("etc/kubernetes", "etc/cni", "var/lib/kubelet", "var/lib/containerd", "var/lib/cni", "var/log/pods")
    folders += ("run/containerd", "run/kubeadm", "run/sshd", "opt/containerd", "usr/libexec/kubernetes")
    state["folders"] = [folder for folder in folders if Path("/", folder).exists()]
    state["cgroups"] = [path for name in ("kube*", "k8s.io") for path in Path("/sys/fs/cgroup").glob(f"*/{name}")]
    return state
