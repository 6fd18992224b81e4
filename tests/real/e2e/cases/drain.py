"""Drains: what holds under the real core of Cluster API and under the simulated one."""

from __future__ import annotations

from harness import MANAGER_USER
from support.drains import add_budget, add_pod, pod_phase, seconds_to_deprovision
from support.environment import Environment
from support.rig import Rig

TICKS = 75.0
"""Seconds for three drain retries, plus a margin."""
AT_ONCE = 15.0
"""A duration in the audit log that proves there was no wait: less than Cluster API's retry interval."""
VOLUME = "kubernetes.io/csi/example.com^data"


def attach_volume(rig: Rig) -> None:
    """Report an attached volume as kubelet and the attach/detach controller do."""
    attached = {"volumesAttached": [{"name": VOLUME, "devicePath": ""}], "volumesInUse": [VOLUME]}
    rig.api.patch_status("v1", "Node", rig.node_name, None, attached)


def a_drain_continues_once_the_budget_allows_it(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("allowed"))
    rig.bring_up(nodeDrainTimeout="10m")
    add_pod(rig)
    add_budget(rig)
    rig.active(False)
    rig.wait_deleting("DrainingNode")
    assert pod_phase(rig) == "Running"
    rig.api.delete("policy/v1", "PodDisruptionBudget", "work", rig.namespace)
    rig.until(lambda: pod_phase(rig) == "gone", TICKS, what="the Pod is evicted at the next look")


def pods_without_a_budget_are_evicted(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("evicted"))
    rig.bring_up(nodeDrainTimeout="10m")
    add_pod(rig)
    rig.active(False)
    rig.until(lambda: pod_phase(rig) == "gone", TICKS, what="the Pod is evicted")
    rig.wait_phase("Inactive", timeout=TICKS)
    rig.wait_gone()


def a_drain_timeout_of_zero_skips_the_drain_and_the_wait_for_volumes(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("undrained"))
    rig.bring_up(nodeDrainTimeout="0s")
    add_pod(rig)
    add_budget(rig)
    attach_volume(rig)
    node = rig.node_name
    mark = environment.plane.audit_log.mark()
    rig.active(False)
    rig.wait_phase("Inactive", timeout=TICKS)
    assert seconds_to_deprovision(environment, rig, mark, user=MANAGER_USER, verb="delete") < AT_ONCE
    rig.wait_gone()
    assert rig.node(node) is None
    assert pod_phase(rig) in {"Running", "gone"}, "it was not asked to go"
