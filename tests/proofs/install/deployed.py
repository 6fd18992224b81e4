"""The chart and the image on a real kubelet: release 0.3.0 lends a second host, and is upgraded meanwhile."""

from __future__ import annotations

import base64
import json
import sys
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

from controlplane import select
from controlplane.credentials import SERVICE_ADDRESS
from fivespot import __version__
from fivespot.api import names
from fivespot.controllers.workload.admission import TAKES_EFFECT
from harness import MANIFESTS, SYSTEM_NAMESPACE
from harness.agent import AGENT_NAMESPACE
from harness.wait import eventually
from proofs.proof import Proof
from release.chart import CHART
from release.image import build, native_architecture
from release.programs import HELM, ReleaseError, run
from testhosts import KUBELET, NAMESPACE, HostCluster
from testhosts.cluster import CLUSTER
from testhosts.owner import PROGRAM, Owner
from testhosts.programs import unavailable

from .cluster import SCHEDULES, Facts, forbidden, source_of, steps

Json = dict[str, Any]

_RELEASE, _COMMIT = "0.3.0", "0df444e"
_OLD_TAG = "0.2.0"
"""The version that the package and the chart of that commit carry."""
_REPOSITORY = "localhost/fivespot"
_SERVER = f"https://{SERVICE_ADDRESS}:443"
_ACCESS = "lending"
"""The name of the account with which the manager reaches the workload cluster, and of its kubeconfig's Secret."""
_SWITCH = {"apiVersion": SCHEDULES, "kind": "ManualSchedule"}
_MACHINE = ("cluster.x-k8s.io/v1beta2", "Machine")

until = partial(eventually, timeout=300, poll=0.5)


def _prove(scratch: Path) -> Facts:
    if why := unavailable():
        raise ReleaseError(why)
    source, images = source_of(_COMMIT, scratch), scratch / "images"
    build(images / _RELEASE, architecture=native_architecture(), context=source, revision=_COMMIT)
    build(images / __version__, architecture=native_architecture())
    with HostCluster(2, installed=False, shared=[images]) as cluster:
        for host in cluster.hosts:
            for version in (_RELEASE, __version__):
                archive = f"tar -c -C {cluster.on_host(images)}/{version}/oci ."
                host.run(f"{archive} | ctr -n k8s.io images import --snapshotter native --base-name {_REPOSITORY} -")
        try:
            yield from _lend_and_upgrade(cluster, source / "manifests" / "chart")
        except (AssertionError, RuntimeError) as error:
            error.add_note(cluster.plane.kubectl("get", "pods,nodes,machines,events", "--all-namespaces", "-o=wide"))
            raise


def _lend_and_upgrade(cluster: HostCluster, old_chart: Path) -> Facts:
    plane, api, lent = cluster.plane, cluster.plane.api, cluster.hosts[1]
    _join_first_host(cluster)
    plane.kubectl("apply", "-f", str(MANIFESTS / "manager" / "namespace.yaml"))
    plane.kubectl("apply", "-f", str(MANIFESTS / "agent" / "namespace.yaml"))
    _install(cluster, old_chart)
    yield f"`helm install` of {_RELEASE}", f"{_ready_pods(cluster, _OLD_TAG, agents=0)}, on kubelet {KUBELET}"

    _grant_access(cluster)
    admitted = datetime.now(UTC) + TAKES_EFFECT + timedelta(seconds=1)
    until(lambda: datetime.now(UTC) > admitted, what="the policy on access counts")
    api.create({**_SWITCH, "metadata": {"name": "switch", "namespace": NAMESPACE}, "spec": {"enabled": True}})
    fields = {"killIfCommands": [PROGRAM], "kubeconfigSecretRef": {"name": _ACCESS}}
    machine = cluster.scheduled_machine(lent, {**_SWITCH, "name": "switch"}, **fields)
    api.create(_set_of(machine))
    owner = Owner(cluster, 1)
    until(lambda: api.list(names.API_VERSION, names.KIND, NAMESPACE), what="the set makes its member")
    owner.await_agent()
    before = _identities(cluster)
    yield "A set lends the second host", f"its Node is Ready and armed; {_ready_pods(cluster, _OLD_TAG, agents=1)}"

    mark = plane.audit_log.mark()
    _install(cluster, CHART)
    pods = _ready_pods(cluster, __version__, agents=1)
    owner.await_agent()
    assert _identities(cluster) == before
    assert not select(plane.audit(since=mark), verbs=("create", "delete"), resource="machines")
    yield f"`helm upgrade` to {__version__}", f"{pods}; the same Machine and Node, and armed again"

    owner.sit_down(by_exec=False)
    owner.leave()
    assert api.find("v1", "Node", lent.name) is None
    yield "The owner starts a program", "the agent reports it, and the host leaves the cluster"

    run(sys.executable, "-m", "fivespot.cli", "reclaim", lent.name, "--end", f"--kubeconfig={plane.admin_kubeconfig}")
    owner.await_agent()
    api.patch(*_SWITCH.values(), "switch", NAMESPACE, {"spec": {"enabled": False}})
    until(lambda: owner.status["phase"] == "Inactive", what="the host is back")
    assert api.find("v1", "Node", lent.name) is None
    yield "The reclaim ends, then the schedule closes", "the host joins again, and is drained and given back"

    refused = [request for request in forbidden(plane) if ":5spot-" in request or f":{_ACCESS}:" in request]
    assert not refused, refused
    yield "Rights", f"no request of fivespot's accounts was forbidden; {_ready_pods(cluster, __version__, agents=0)}"


def _join_first_host(cluster: HostCluster) -> None:
    """Join the host that runs fivespot, through Cluster API alone."""
    api, host = cluster.plane.api, cluster.hosts[0]
    spec, metadata = cluster.scheduled_machine(host, {})["spec"], {"name": host.name, "namespace": NAMESPACE}
    children = [spec["bootstrapSpec"], spec["infrastructureSpec"]]
    api.create_many([{**child, "metadata": metadata} for child in children])
    bootstrap, infrastructure = (
        {"apiGroup": child["apiVersion"].partition("/")[0], "kind": child["kind"], "name": host.name}
        for child in children
    )
    machine = {"clusterName": CLUSTER, "version": f"v{KUBELET}", "infrastructureRef": infrastructure}
    machine["bootstrap"] = {"configRef": bootstrap}
    api.create({"apiVersion": _MACHINE[0], "kind": _MACHINE[1], "metadata": metadata, "spec": machine})
    until(lambda: api.find("v1", "Node", host.name), what="the first host joins")


def _install(cluster: HostCluster, chart: Path) -> None:
    """Install or upgrade the manager and the agent, and wait as ``helm --wait`` does."""
    image = {"image": {"repository": _REPOSITORY}}
    manager = {
        "nodeSelector": {"kubernetes.io/hostname": cluster.hosts[0].name},
        "workloadAccess": {"namespaces": [NAMESPACE], "servers": [_SERVER]},
    }
    env = {"KUBECONFIG": str(cluster.plane.admin_kubeconfig), "KUBECACHEDIR": str(cluster.plane.folder / "helm")}
    releases = (("fivespot", SYSTEM_NAMESPACE, manager), ("agent", AGENT_NAMESPACE, {"layout": "agent"}))
    for name, namespace, values in releases:
        command = ("upgrade", "--install", "--wait", "--timeout=5m", "--values=-", f"--namespace={namespace}")
        run(HELM.find(), *command, name, chart, env=env, stdin=json.dumps(image | values))


def _grant_access(cluster: HostCluster) -> None:
    """Store a kubeconfig with no more rights than the manual lists for an emergency reclaim."""
    plane, account = cluster.plane, f"--serviceaccount={NAMESPACE}:{_ACCESS}"
    create = partial(plane.kubectl, "create")
    create("serviceaccount", _ACCESS, "-n", NAMESPACE)
    create("clusterrole", _ACCESS, "--verb=list,watch,patch", "--resource=nodes")
    create("clusterrolebinding", _ACCESS, f"--clusterrole={_ACCESS}", account)
    create("role", _ACCESS, "-n", SYSTEM_NAMESPACE, "--verb=get,create,patch,delete", "--resource=configmaps")
    create("rolebinding", _ACCESS, "-n", SYSTEM_NAMESPACE, f"--role={_ACCESS}", account)
    server = {"server": _SERVER, "certificate-authority-data": base64.b64encode(plane.ca_file.read_bytes()).decode()}
    kubeconfig = {
        "clusters": [{"name": CLUSTER, "cluster": server}],
        "users": [{"name": _ACCESS, "user": {"token": plane.service_account_token(NAMESPACE, _ACCESS)}}],
        "contexts": [{"name": CLUSTER, "context": {"cluster": CLUSTER, "user": _ACCESS}}],
        "current-context": CLUSTER,
    }
    metadata = {"name": _ACCESS, "namespace": NAMESPACE}
    plane.api.create(
        {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"value": json.dumps(kubeconfig)}}
    )


def _set_of(machine: Json) -> Json:
    """Return a ScheduledMachineSet with the machine as its one host."""
    spec = {"template": {"spec": machine["spec"]}, "hosts": [{"name": machine["metadata"]["name"]}]}
    metadata = {"name": "lab", "namespace": NAMESPACE}
    return {"apiVersion": "5spot.finos.org/v1alpha1", "kind": "ScheduledMachineSet", "metadata": metadata, "spec": spec}


def _identities(cluster: HostCluster) -> set[str]:
    api = cluster.plane.api
    return {each["metadata"]["uid"] for each in (*api.list(*_MACHINE, NAMESPACE), *api.list("v1", "Node"))}


def _ready_pods(cluster: HostCluster, version: str, *, agents: int) -> str:
    """Wait until all of fivespot's Pods run a version and pass their probes. None may have been restarted."""
    api = cluster.plane.api

    def containers() -> list[Json] | None:
        managers, found = (api.list("v1", "Pod", namespace) for namespace in (SYSTEM_NAMESPACE, AGENT_NAMESPACE))
        states = [pod["status"].get("containerStatuses", [{}])[0] for pod in (*managers, *found)]
        ready = all(state.get("ready") and state["image"] == f"{_REPOSITORY}:{version}" for state in states)
        return states if ready and len(found) == agents else None

    states = until(containers, what=f"all Pods run {version} and are ready")
    assert not any(state["restartCount"] for state in states), states
    return f"{len(states)} Pods pass their probes without a restart"


DEPLOYED = Proof(
    "deployed",
    "Installed by the chart as Pods on a real kubelet, release 0.3.0 lends a second host with the agent. An upgrade "
    "leaves that host in the cluster, and the new release gives it back.",
    steps(_prove, ("buildah",)),
    900.0,
)
