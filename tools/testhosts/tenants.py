"""What runs on a lent test host: a Pod that will not go, containers of the owner, and how ``ps`` tells them apart."""

from __future__ import annotations

import re
import uuid
from typing import Any, NamedTuple

from .cluster import NAMESPACE
from .host import Host
from .programs import IMAGE

JOB = "sleep 7000001"
"""The command line of the stubborn Pod's process."""
SYSTEM_CONTAINERD = "/run/containerd/containerd.sock"
"""The socket that kubeadm's kubelet uses."""
K0S_CONTAINERD = "/run/k0s/containerd.sock"

_SANDBOX = "sleep 2147483647"
_OWNERS_JOB = "sleep 7000002"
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


def start_owners_container(host: Host, *, socket: str, namespace: str) -> None:
    """Start a container of the owner's in a namespace of a containerd."""
    name = f"owner-{uuid.uuid4()}"
    place = f"--address={socket} --namespace={namespace}"
    without_cgroups = "--cgroup= --cpu-shares=0 --runc-binary=/opt/host/runc-without-cgroups"
    host.run(
        f"ctr {place} images import --snapshotter=native /opt/programs/image.tar\n"
        f"ctr {place} run --detach --null-io --snapshotter=native {without_cgroups} {IMAGE} {name} {_OWNERS_JOB}"
    )


class Processes(NamedTuple):
    """What ``ps`` shows on a host."""

    of_cluster: list[str]
    """The command lines of the kubelet, k0s, the stubborn Pods, and the shims and sandboxes of all Pods."""
    of_owner: set[str]
    """The process ids of the owner's containers."""


def list_processes(host: Host) -> Processes:
    """Run ``ps`` on a host."""
    commands = dict(line.split(maxsplit=1) for line in host.run("exec ps -e -ww -o pid= -o args=").splitlines())
    return Processes(
        of_cluster=[command for command in commands.values() if _OF_THE_CLUSTER.search(command)],
        of_owner={pid for pid, command in commands.items() if command == _OWNERS_JOB},
    )
