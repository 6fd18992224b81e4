"""fivespot's Helm releases in a cluster of test hosts, which run its images."""

from __future__ import annotations

import json
from pathlib import Path

from harness import SYSTEM_NAMESPACE
from harness.agent import AGENT_NAMESPACE
from release.chart import CHART
from release.programs import HELM, run
from testhosts import HostCluster
from testhosts.host import Host

from .cluster import Json
from .lent_host import until

REPOSITORY = "localhost/fivespot"


def import_image(cluster: HostCluster, host: Host, images: Path, version: str) -> None:
    """Give a host the image of a version, from a folder that the cluster shares."""
    archive = f"tar -c -C {cluster.on_host(images)}/{version}/oci ."
    host.run(f"{archive} | ctr -n k8s.io images import --snapshotter native --base-name {REPOSITORY} -")


def helm_upgrade(cluster: HostCluster, namespace: str, changed_values: Json, chart: Path = CHART) -> None:
    """Install or upgrade the release of a namespace, and wait for its Pods."""
    env = {"KUBECONFIG": str(cluster.plane.admin_kubeconfig), "KUBECACHEDIR": str(cluster.plane.folder / "helm")}
    options = ("--install", "--reuse-values", "--values=-", "--wait", "--timeout=5m", f"--namespace={namespace}")
    run(HELM.find(), "upgrade", *options, "fivespot", chart, env=env, stdin=json.dumps(changed_values))


def ready_pods(cluster: HostCluster, version: str, *, agents: int = 1) -> str:
    """Wait until all of fivespot's Pods run a version and pass their probes. None may have been restarted."""
    api = cluster.plane.api

    def containers() -> list[Json] | None:
        manager_pods, agent_pods = (api.list("v1", "Pod", each) for each in (SYSTEM_NAMESPACE, AGENT_NAMESPACE))
        states = [pod["status"].get("containerStatuses", [{}])[0] for pod in (*manager_pods, *agent_pods)]
        ready = all(state.get("ready") and state["image"] == f"{REPOSITORY}:{version}" for state in states)
        return states if ready and len(agent_pods) == agents else None

    states = until(containers, what=f"all Pods run {version} and are ready")
    assert not any(state["restartCount"] for state in states), states
    return f"{len(states)} Pods pass their probes without a restart"
