"""What runs on a lent test host: a Pod that will not go, containers of the owner, and how ``ps`` tells them apart."""

from __future__ import annotations

import re
from typing import Any

from .cluster import NAMESPACE
from .host import Distribution, Host
from .programs import IMAGE

JOB = "sleep 7000001"
"""The command line of the stubborn Pod's process."""

_SANDBOX = "sleep 2147483647"
_OWNERS_JOB = "sleep 7000002"
_SOCKETS = {Distribution.KUBEADM: "/run/containerd/containerd.sock", Distribution.K0S: "/run/k0s/containerd.sock"}
_OF_THE_CLUSTER = re.compile(
    rf"^\S*/kubelet --config|/k0s worker|^\S*containerd-shim\S* -namespace k8s.io -id (?!owner)|{JOB}|{_SANDBOX}"
)


def stubborn_pods() -> dict[str, Any]:
    """Return a DaemonSet, whose Pods no drain evicts. They ignore SIGTERM and tolerate every taint."""
    labels = {"app": "stubborn"}
    container = {"name": "job", "image": IMAGE, "command": ["sh", "-c", f"trap '' TERM; {JOB} & wait"]}
    pod = {"containers": [container], "tolerations": [{"operator": "Exists"}], "terminationGracePeriodSeconds": 3600}
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "stubborn", "namespace": NAMESPACE},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
    }


def start_owners_container(host: Host, name: str, *, beside_pods: bool = True) -> None:
    """Start a container of the owner's.

    :param beside_pods: on the cluster's containerd, in a namespace of its own. Otherwise it is on the system's
        containerd in the namespace of Pods, as if the owner of a host with k0s had a Kubernetes of their own.
    """
    place = f"--address={_SOCKETS[host.distribution]} --namespace=owner" if beside_pods else "--namespace=k8s.io"
    without_cgroups = "--cgroup= --cpu-shares=0 --runc-binary=/opt/host/runc-without-cgroups"
    host.run(
        f"ctr {place} images import --snapshotter=native /opt/programs/image.tar\n"
        f"ctr {place} run --detach --null-io --snapshotter=native {without_cgroups} {IMAGE} owner-{name} {_OWNERS_JOB}"
    )


def cluster_processes(host: Host) -> list[str]:
    """Return the command lines of the kubelet, k0s, the stubborn Pod, and the shims and sandboxes of all Pods."""
    return [line for line in host.run("ps -e -ww -o args=").splitlines() if _OF_THE_CLUSTER.search(line)]


def owners_processes(host: Host) -> set[str]:
    """Return the process ids of the owner's containers."""
    return {line.split()[0] for line in host.run("ps -e -o pid= -o args=").splitlines() if line.endswith(_OWNERS_JOB)}
