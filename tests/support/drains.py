"""Pods and budgets on a rig's Node, and how long Cluster API takes to drain it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from controlplane import select
from fivespot.testing.clusterapi import TERMINATE_AFTER

from .environment import Environment
from .rig import Rig, seconds_between

Json = dict[str, Any]


def add_pod(rig: Rig, name: str = "work", *, ends: str = "0", labels: Json | None = None, **spec: Any) -> None:
    """A Pod on the machine's Node; returns when the simulated kubelet has it running.

    :param ends: the seconds that it takes to terminate, or ``never``.
    """
    body = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": rig.namespace,
            "labels": labels or {"app": name},
            "annotations": {TERMINATE_AFTER: ends},
        },
        "spec": {"nodeName": rig.node_name, "containers": [{"name": "main", "image": "none"}], **spec},
    }
    rig.api.create(body)
    rig.until(lambda: pod_phase(rig, name) == "Running", what=f"Pod {name} runs")


def add_budget(rig: Rig, name: str = "work", *, labels: Json | None = None, **spec: Any) -> None:
    """A PodDisruptionBudget that lets none of the matching Pods go; returns when it is in force."""
    wanted = {"minAvailable": 1, "selector": {"matchLabels": labels or {"app": name}}, **spec}
    body = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": name, "namespace": rig.namespace},
        "spec": wanted,
    }
    rig.api.create(body)
    rig.until(_in_force(rig, name), what=f"budget {name} is in force")


def pod_phase(rig: Rig, name: str = "work") -> str:
    """``gone``, or ``Running`` and the like; ``ending`` once it has a deletionTimestamp."""
    found = rig.api.find("v1", "Pod", name, rig.namespace)
    if found is None:
        return "gone"
    if "deletionTimestamp" in found["metadata"]:
        return "ending"
    phase: str = found.get("status", {}).get("phase", "Pending")
    return phase


def seconds_to_deprovision(environment: Environment, rig: Rig, mark: int, *, user: str, verb: str) -> float:
    """Return the seconds from a request on the Machine to the deletion of its infrastructure, by the audit log.

    This interval includes Cluster API's waits and little of the host's load.
    """
    events = select(environment.plane.audit(since=mark), namespace=rig.namespace)
    asked = select(events, user=user, verbs=verb, resource="machines")
    done = select(events, verbs="delete", resource=rig.family.machine.plural)
    return seconds_between(asked[0]["requestReceivedTimestamp"], done[0]["requestReceivedTimestamp"])


def _in_force(rig: Rig, name: str) -> Callable[[], bool]:
    def check() -> bool:
        status = rig.api.get("policy/v1", "PodDisruptionBudget", name, rig.namespace).get("status", {})
        return bool(status.get("observedGeneration")) and status.get("expectedPods", 0) > 0

    return check
