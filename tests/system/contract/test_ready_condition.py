"""B4.1 and B4.2: what the conditions that people and tools wait for say."""

from __future__ import annotations

import pytest

from support import eventually
from support.machines import infrastructure
from support.refusals import machine_quota
from support.rig import MACHINES, Rig


def way(rig: Rig) -> tuple[str, str]:
    """Return the status of Ready, and the type and reason of Reconciling or Stalled if present."""
    conditions = {c["type"]: c for c in rig.status["conditions"]}
    there = [type_ for type_ in ("Reconciling", "Stalled") if type_ in conditions]
    for type_ in there:
        assert conditions[type_]["status"] == "True"
        assert conditions[type_]["reason"] == conditions["Ready"]["reason"]
        assert conditions[type_]["message"] == conditions["Ready"]["message"] == rig.status["message"]
    return conditions["Ready"]["status"], " ".join(there)


@pytest.mark.contract("B4.1")
def test_ready_means_settled_as_wanted_and_reconciling_that_it_is_on_the_way(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert way(rig) == ("True", ""), "down on purpose is as wanted"
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    assert way(rig) == ("False", "Reconciling")
    rig.node_ready()
    rig.wait_phase("Active", "MachineReady")
    assert way(rig) == ("True", "")
    rig.hold_machine()
    generation = rig.edit(gracefulShutdownTimeout="1h")["metadata"]["generation"]
    # Should the manager hear of the schedule first, there would be no grace.
    eventually(lambda: rig.status["observedGeneration"] == generation, what="the edit is seen")
    rig.active(False)
    rig.wait_phase("ShuttingDown", "GracePeriodActive")
    assert way(rig) == ("False", "Reconciling")
    assert rig.condition("MachineReady")["status"] == "True", "nothing was touched yet"
    rig.edit(gracefulShutdownTimeout="0s")
    rig.wait_phase("ShuttingDown", "NodeDraining")
    assert way(rig) == ("False", "Reconciling")
    rig.active(True)
    rig.wait_phase("ShuttingDown", "MachineDeleting")
    assert way(rig) == ("False", "Reconciling")
    rig.active(False)
    rig.let_machine_go()
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert way(rig) == ("True", "")
    rig.edit(enabled=False)
    rig.wait_phase("Disabled", "ScheduleDisabled")
    assert way(rig) == ("True", "")
    rig.edit(killSwitch=True)
    rig.wait_phase("Terminated", "KillSwitchActivated")
    assert way(rig) == ("True", "")


@pytest.mark.contract("B4.1")
def test_an_unresolved_schedule_is_loud_though_the_machine_is_held(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.node_ready()
    rig.wait_condition("Ready", "True", "MachineReady")
    rig.provider.ready(rig.namespace, ready="False", reason="Broken", message="no calendar")
    condition = rig.wait_condition("Ready", "False", "ProviderNotReady")
    assert "no calendar" in condition["message"]
    assert rig.status["phase"] == "Active"
    assert rig.condition("MachineReady")["status"] == "True"
    assert rig.condition("Stalled") == {}
    rig.provider.ready(rig.namespace, ready="True")
    rig.wait_condition("Ready", "True", "MachineReady")


@pytest.mark.contract("B4.1")
def test_an_unknown_kind_is_stalled_until_it_is_corrected(rig: Rig) -> None:
    rig.active(True)
    rig.create(infrastructureSpec=infrastructure(kind="NeverInstalled"))
    status = rig.wait_phase("Error", "MachineCreationFailed")
    assert way(rig) == ("False", "Stalled")
    assert "kind NeverInstalled of group infrastructure.cluster.x-k8s.io is not installed" in status["message"]
    rig.edit(infrastructureSpec=infrastructure())
    rig.wait_phase("Active", "MachineCreated")
    assert way(rig) == ("False", "Reconciling")


@pytest.mark.contract("B4.1")
def test_a_quota_and_a_missing_cluster_may_pass_and_are_reconciling(rig: Rig) -> None:
    rig.active(True)
    machine_quota(rig.api, rig.namespace, 0)
    rig.create()
    status = rig.wait_phase("Error", "MachineCreationFailed")
    assert way(rig) == ("False", "Reconciling")
    assert "exceeded quota" in status["message"]
    lonely = rig.named("lonely")
    lonely.create(clusterName="not-there")
    lonely.wait_phase("Pending", "ClusterNotFound")
    assert way(lonely) == ("False", "Reconciling")


@pytest.mark.contract("B4.2")
def test_machine_ready_follows_the_machines_own_ready_condition(rig: Rig) -> None:
    rig.create()
    rig.wait_condition("MachineReady", "False", "NoMachine")
    rig.active(True)
    rig.wait_made()
    assert rig.wait_condition("MachineReady", "False", "MachineNotReady")["message"]
    rig.node_ready(ready=False)
    condition = rig.wait_condition("MachineReady", "False", "NodeNotReady")
    assert rig.machine()["status"]["phase"] == "Running", "which only means that a node registered"
    assert not mirrored(rig)
    rig.node_ready(ready=True)
    ready = rig.wait_condition("MachineReady", "True", "MachineReady")
    assert mirrored(rig)
    assert ready["lastTransitionTime"] >= condition["lastTransitionTime"]
    for status in ("Unknown", "False"):
        lost = {"type": "Ready", "status": status, "reason": "ProbeFailed", "message": "no answer from the node"}
        lost["lastTransitionTime"] = "2026-11-01T00:00:00Z"
        rig.api.patch_status(*MACHINES, rig.name, rig.namespace, {"conditions": [lost]})
        found = rig.wait_condition("MachineReady", "False", "ProbeFailed")
        assert found["message"] == "no answer from the node"
        assert not mirrored(rig)
        rig.node_ready()
        rig.wait_condition("MachineReady", "True", "MachineReady")
    rig.api.patch_status(*MACHINES, rig.name, rig.namespace, {"conditions": None})
    rig.wait_condition("MachineReady", "False", "MachineNotReady")
    eventually(lambda: not mirrored(rig), what="the mirror follows")


def mirrored(rig: Rig) -> bool:
    ready = rig.status["ready"]
    assert isinstance(ready, bool)
    return ready
