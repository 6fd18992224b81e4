"""B2.5: Cluster API drains the node, for as long as the ScheduledMachine says, and not at all when it says so.

Cluster API looks at a drain again every 20 seconds, which is why all of these run at once.
"""

from __future__ import annotations

import pytest

from harness import MANAGER_USER
from support.drains import add_budget, add_pod, pod_phase, seconds_to_deprovision
from support.environment import Environment
from support.rig import Rig

pytestmark = pytest.mark.together

TICKS = 75.0
"""Seconds for three drain retries, plus a margin."""
AT_ONCE = 15.0
"""A duration in the audit log that proves there was no wait: less than Cluster API's retry interval."""
POD = "work"
"""The name of the Pod and of its budget."""
VOLUME = "kubernetes.io/csi/example.com^data"


def attach_volume(rig: Rig) -> None:
    """Report an attached volume as kubelet and the attach/detach controller do."""
    attached = {"volumesAttached": [{"name": VOLUME, "devicePath": ""}], "volumesInUse": [VOLUME]}
    rig.api.patch_status("v1", "Node", rig.node_name, None, attached)


def cordoned(rig: Rig, node: str) -> bool:
    found = rig.node(node)
    return found is not None and found["spec"].get("unschedulable") is True


@pytest.mark.contract("B2.5")
def test_a_disruption_budget_holds_the_drain_until_the_timeout(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("budget"))
    rig.bring_up(nodeDrainTimeout="15s")
    add_pod(rig)
    add_budget(rig)
    node = rig.node_name
    rig.active(False)
    rig.wait_deleting("DrainingNode")
    # The message names the Pod and the budget.
    rig.wait_message(f"Pod {rig.namespace}/{POD}.*disruption budget {POD}")
    assert rig.status["phase"] == "ShuttingDown"
    assert cordoned(rig, node)
    infrastructure = rig.child(rig.infrastructure)
    assert infrastructure is not None
    assert "deletionTimestamp" not in infrastructure["metadata"], "still needed by what runs on it"
    rig.wait_phase("Inactive", timeout=TICKS)
    rig.wait_gone()
    assert pod_phase(rig) in {"Running", "gone"}, "never evicted: it went down with its node"


@pytest.mark.contract("B2.5")
def test_a_drain_continues_once_the_budget_allows_it(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("allowed"))
    rig.bring_up(nodeDrainTimeout="10m")
    add_pod(rig)
    add_budget(rig)
    rig.active(False)
    rig.wait_deleting("DrainingNode")
    assert pod_phase(rig) == "Running"
    rig.api.delete("policy/v1", "PodDisruptionBudget", "work", rig.namespace)
    rig.until(lambda: pod_phase(rig) == "gone", TICKS, what="the Pod is evicted at the next look")


@pytest.mark.contract("B2.5")
def test_pods_without_a_budget_are_evicted(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("evicted"))
    rig.bring_up(nodeDrainTimeout="10m")
    add_pod(rig)
    rig.active(False)
    rig.until(lambda: pod_phase(rig) == "gone", TICKS, what="the Pod is evicted")
    rig.wait_phase("Inactive", timeout=TICKS)
    rig.wait_gone()


@pytest.mark.contract("B2.5")
def test_a_pod_that_does_not_end_is_named(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("endless"))
    rig.bring_up(nodeDrainTimeout="15s")
    add_pod(rig, ends="never")
    rig.active(False)
    rig.wait_message(f"Pod {rig.namespace}/{POD}.*deletionTimestamp", TICKS)
    rig.wait_phase("Inactive", timeout=TICKS)
    rig.wait_gone()


@pytest.mark.contract("B2.5")
def test_a_drain_timeout_of_zero_skips_the_drain_and_the_wait_for_volumes(environment: Environment) -> None:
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


@pytest.mark.contract("B2.5")
def test_an_attached_volume_is_waited_for_until_the_timeout(environment: Environment) -> None:
    """The counterpart of the test of `0s`, which would otherwise pass without any wait for volumes."""
    rig = Rig.on(environment, environment.namespace("volume"))
    rig.bring_up(nodeDrainTimeout="15s")
    attach_volume(rig)
    rig.active(False)
    rig.wait_deleting("WaitingForVolumeDetach")
    rig.wait_message("[Vv]olume")
    rig.wait_phase("Inactive", timeout=TICKS)
    rig.wait_gone()
