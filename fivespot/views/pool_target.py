"""Reads the target of a ScheduledCapacity from Cluster API, for what its controller does not look at."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Final

from fivespot.api import names
from fivespot.lending.status import mapping_at, text_at, value_at
from fivespot.runtime import ApiError, GroupKind, Key, Object
from fivespot.runtime.objects import group_of
from fivespot.views.reader import ClusterReader
from fivespot.views.summaries import LendingSummary

_CLUSTER: Final = GroupKind(names.CLUSTER_API_GROUP, "Cluster")
_SKIPPED: Final = "machineset.cluster.x-k8s.io/skip-preflight-checks"
_NODE_SIZE: Final = (
    "capacity.cluster-autoscaler.kubernetes.io/cpu",
    "capacity.cluster-autoscaler.kubernetes.io/memory",
)
_MINOR: Final = re.compile(r"v?1\.(\d{1,4})(?:\D|$)")
_KUBELET_SKEW: Final = 3


async def read_pool_target(reader: ClusterReader, capacity: LendingSummary) -> Object | None:
    """Return the target if it is a pool of Cluster API that the user may read."""
    target, kind = capacity.status.of_capacity.target, capacity.status.of_capacity.target_kind
    if target is not None and kind.group == names.CLUSTER_API_GROUP:
        with suppress(ApiError):
            return await reader.find(kind, Key(capacity.key.namespace, target.name))
    return None


async def version_skew(reader: ClusterReader, pool: Object) -> str:
    """Say how the version of a MachineDeployment fails a preflight check of its MachineSets; "" if it does not.

    Such a pool keeps the Machines that it has, and gets no new ones.
    """
    body, namespace = pool.decode(truncate=True), pool.key.namespace
    if body.get("kind") != "MachineDeployment":
        return ""
    cluster = await _referred(
        reader,
        namespace,
        {"apiGroup": _CLUSTER.group, "kind": _CLUSTER.kind, "name": text_at(body, "spec", "clusterName")},
    )
    control_plane = await _referred(reader, namespace, value_at(cluster, "spec", "controlPlaneRef"))
    template = mapping_at(body, "spec", "template", "spec")
    own, theirs = text_at(template, "version"), text_at(control_plane, "spec", "version")
    if not (own_minor := _MINOR.match(own)) or not (their_minor := _MINOR.match(theirs)):
        return ""
    behind = int(their_minor[1]) - int(own_minor[1])
    uses_kubeadm = text_at(template, "bootstrap", "configRef", "kind") == "KubeadmConfigTemplate"
    fails = {"KubernetesVersionSkew": not 0 <= behind <= _KUBELET_SKEW, "KubeadmVersionSkew": uses_kubeadm and behind}
    skipped = {each.strip() for each in pool.head.annotations.get(_SKIPPED, "").split(",")}
    failed = next((check for check, failing in fails.items() if failing and not skipped & {check, "All"}), None)
    return f"has version {own} and its control plane {theirs}, which fails the check {failed}" if failed else ""


async def lacks_node_size(reader: ClusterReader, pool: Object) -> bool:
    """Whether cluster-autoscaler has no way to know the size of a pool's nodes while it has none."""
    if all(key in pool.head.annotations for key in _NODE_SIZE):
        return False
    reference = value_at(pool.decode(truncate=True), "spec", "template", "spec", "infrastructureRef")
    template = await _referred(reader, pool.key.namespace, reference)
    return template is not None and not value_at(template, "status", "capacity")


async def _referred(reader: ClusterReader, namespace: str, reference: object) -> object:
    """Return the object of a reference at v1beta1 or v1beta2; None if it cannot be read."""
    group = text_at(reference, "apiGroup") or group_of(text_at(reference, "apiVersion"))
    kind, name = text_at(reference, "kind"), text_at(reference, "name")
    with suppress(ApiError):
        if kind and name and (found := await reader.find(GroupKind(group, kind), Key(namespace, name))) is not None:
            return found.decode(truncate=True)
    return None
