"""B1.6, B1.8: Machines that vanish or are found unhealthy, under the waiting times as shipped."""

from __future__ import annotations

import pytest

from controlplane import ControlPlane
from controlplane.audit import select
from harness import MANAGER_USER, ManagerProcess
from support import eventually
from support.measurements import total
from support.rig import MACHINES, Rig

REPLACEMENTS = "fivespot_machine_replacements_total"
SKIP = "cluster.x-k8s.io/skip-remediation"


@pytest.mark.contract("B1.6", "B7.1")
def test_a_machine_that_is_gone_is_reported_once_and_replaced_after_a_wait(
    rig: Rig, manager: ManagerProcess, control_plane: ControlPlane
) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    mark = control_plane.audit_log.mark()
    lost = rig.wait_phase("Active")["machineRef"]["uid"]
    rig.api.delete(*MACHINES, rig.name, rig.namespace)
    status = rig.wait_phase("Pending", "ReplacementDelayed")
    assert (status["replacements"]["count"], status["replacements"]["uid"]) == (1, lost)
    assert (status["inSchedule"], status["ready"]) == (True, False)
    assert "machineRef" not in status
    asked = select(control_plane.audit(since=mark), user=MANAGER_USER, verbs="get", namespace=rig.namespace)
    assert [event["responseStatus"]["code"] for event in select(asked, resource="machines")] == [404], "a live GET"
    event = eventually(lambda: rig.events("MachineLost"), what="a Warning")[0]
    assert event["type"] == "Warning"
    assert lost in event["note"]
    labels = {"namespace": rig.namespace, "reason": "Lost"}
    # The metric is updated on the write's response, which may come after the status is visible.
    eventually(lambda: total(manager.metrics(), REPLACEMENTS, **labels) == 1, what="the loss is counted")
    # Runs in between neither shorten the wait nor count again.
    generation = rig.edit(priority=51)["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="a run in between")
    assert rig.status["replacements"] == status["replacements"]
    rig.wait_made(40)
    after = rig.wait_phase("Active", "MachineCreated")
    assert after["machineRef"]["uid"] != lost
    assert after["replacements"] == status["replacements"]
    assert len(rig.events("MachineLost")) == 1
    assert total(manager.metrics(), REPLACEMENTS, namespace=rig.namespace) == 1


@pytest.mark.contract("B1.6")
def test_a_machine_that_is_gone_during_our_own_shutdown_is_not_lost(rig: Rig, manager: ManagerProcess) -> None:
    rig.create(gracefulShutdownTimeout="1h")
    rig.active(True)
    rig.wait_made()
    rig.active(False)
    rig.wait_phase("ShuttingDown", "GracePeriodActive")
    rig.api.delete(*MACHINES, rig.name, rig.namespace)
    rig.wait_gone()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.active(True)
    rig.wait_made()
    status = rig.wait_phase("Active", "MachineCreated")
    rig.assert_never_delayed()
    assert "replacements" not in status
    assert rig.events("MachineLost") == []
    assert total(manager.metrics(), REPLACEMENTS, namespace=rig.namespace) == 0


@pytest.mark.contract("B1.8", "B7.1")
def test_a_machine_that_a_health_check_marked_is_deleted_and_replaced_after_a_wait(
    rig: Rig, manager: ManagerProcess
) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    first = rig.wait_phase("Active")["machineRef"]["uid"]
    rig.hold_machine()
    # Neither half of the mark is enough, nor both on a Machine that may not be remediated.
    mark(rig, HealthCheckSucceeded="False")
    assert_untouched(rig, first, "node-1")
    mark(rig, OwnerRemediated="False", HealthCheckSucceeded="True")
    assert_untouched(rig, first, "node-2")
    rig.api.patch(*MACHINES, rig.name, rig.namespace, {"metadata": {"annotations": {SKIP: ""}}})
    mark(rig, OwnerRemediated="False", HealthCheckSucceeded="False")
    assert_untouched(rig, first, "node-3")
    rig.api.patch(*MACHINES, rig.name, rig.namespace, {"metadata": {"annotations": {SKIP: None}}})
    eventually(lambda: "deletionTimestamp" in rig.machine()["metadata"], what="the DELETE")
    status = rig.wait_phase("ShuttingDown")
    assert (status["replacements"]["count"], status["replacements"]["uid"]) == (1, first)
    assert "shutdownRequestedTime" not in status
    assert eventually(lambda: rig.events("Remediating"), what="an event")[0]["regarding"]["name"] == rig.name
    rig.let_machine_go()
    rig.wait_phase("Pending", "ReplacementDelayed")
    rig.wait_made(40)
    status = rig.wait_phase("Active", "MachineCreated")
    assert status["machineRef"]["uid"] != first
    assert status["replacements"]["count"] == 1, "counted once, although it was marked, deleting and gone"
    assert rig.events("MachineLost") == []
    assert total(manager.metrics(), REPLACEMENTS, namespace=rig.namespace, reason="Remediated") == 1
    assert total(manager.metrics(), REPLACEMENTS, namespace=rig.namespace) == 1


def mark(rig: Rig, **conditions: str) -> None:
    """Mark the Machine as a MachineHealthCheck does."""
    written = [
        {
            "type": type_,
            "status": status,
            "reason": "Checked",
            "message": "",
            "lastTransitionTime": "2026-11-01T00:00:00Z",
        }
        for type_, status in conditions.items()
    ]
    rig.api.patch_status(*MACHINES, rig.name, rig.namespace, {"conditions": written})


def assert_untouched(rig: Rig, uid: str, node: str) -> None:
    """The Machine as it stands has been looked at, and left alone."""
    rig.api.patch_status(*MACHINES, rig.name, rig.namespace, {"nodeRef": {"name": node}})
    eventually(lambda: rig.status["nodeRef"]["name"] == node, what="a later change is mirrored")
    found = rig.machine()["metadata"]
    assert found["uid"] == uid
    assert "deletionTimestamp" not in found
    assert rig.status["phase"] == "Active"
