"""ScheduledCapacities and kinds for them to scale."""

from __future__ import annotations

from typing import Any

from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.runtime import Resource

Json = dict[str, Any]

CAPACITY = (SCHEDULED_CAPACITIES.api_version, SCHEDULED_CAPACITIES.kind)
POOLS = Resource("cluster.x-k8s.io", "v1beta2", "machinepools", "MachinePool")
VM_POOLS = Resource("banlieue.io", "v1alpha1", "virtualmachinepools", "VirtualMachinePool")
MIN_SIZE = "cluster.x-k8s.io/cluster-api-autoscaler-node-group-min-size"
MAX_SIZE = "cluster.x-k8s.io/cluster-api-autoscaler-node-group-max-size"
TIDE = {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "Tide", "name": "tide"}
RANGES = {"activeRange": {"min": 2, "max": 10}, "inactiveRange": {"min": 0, "max": 1}}


def pool_crd(resource: Resource, *, scale: bool = True) -> Json:
    """A definition that takes any spec and status."""
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    paths = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
    version = {
        "name": resource.version,
        "served": True,
        "storage": True,
        "subresources": {"status": {}, **({"scale": paths} if scale else {})},
        "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": anything, "status": anything}}},
    }
    names = {"kind": resource.kind, "plural": resource.plural}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": resource.qualified},
        "spec": {"group": resource.group, "scope": "Namespaced", "names": names, "versions": [version]},
    }


def pool(
    name: str = "pool", namespace: str = "default", *, replicas: int = 0, of: Resource = POOLS, **metadata: Any
) -> Json:
    head = {
        "apiVersion": of.api_version,
        "kind": of.kind,
        "metadata": {"name": name, "namespace": namespace, **metadata},
    }
    return {**head, "spec": {"replicas": replicas}}


def scaling(
    name: str = "pool", namespace: str = "default", *, target: str = "", of: Resource = POOLS, **spec: Any
) -> Json:
    """A ScheduledCapacity for an existing object, by default the one of its name."""
    reference = {"apiVersion": of.api_version, "kind": of.kind, "name": target or name}
    return _capacity(name, namespace, {"scaleTargetRef": reference, "capacity": {"activeValue": 5}, **spec})


def owning(name: str = "pool", namespace: str = "default", *, of: Resource = VM_POOLS, **spec: Any) -> Json:
    """A ScheduledCapacity as 5-Spot has it."""
    target = {"apiVersion": of.api_version, "kind": of.kind}
    usual = {"template": {"image": "a", "size": {"max": 9}}, "capacity": {"field": "size.warm", "activeValue": 5}}
    return _capacity(name, namespace, {"target": target, **usual, **spec})


def _capacity(name: str, namespace: str, spec: Json) -> Json:
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": CAPACITY[0], "kind": CAPACITY[1], "metadata": metadata, "spec": {"schedule": TIDE, **spec}}
