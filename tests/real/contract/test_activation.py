"""B1.1-B1.5: activating a machine from scratch, from an existing Machine, and from leftovers."""

from __future__ import annotations

from typing import Any

import pytest

from controlplane import ControlPlane
from controlplane.audit import select
from harness import MANAGER_USER
from support import eventually
from support.machines import infrastructure
from support.measurements import writes
from support.refusals import webhook_down
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig

OTHER_INFRASTRUCTURE = ("infrastructure.cluster.x-k8s.io/v1beta1", "OtherMachine")


def uids(rig: Rig) -> dict[str, str | None]:
    found = {kind[1]: rig.child(kind) for kind in CHILDREN}
    return {kind: child["metadata"]["uid"] if child else None for kind, child in found.items()}


@pytest.mark.contract("B1.1")
def test_a_wanted_machine_is_created_and_reported_active(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.active(True)
    rig.wait_made()
    status = rig.wait_phase("Active", "MachineCreated")
    made = {kind[1]: rig.child(kind) for kind in CHILDREN}
    machine = made[MACHINES[1]]
    assert machine is not None
    owner = machine["metadata"]["ownerReferences"]
    assert [(o["kind"], o["uid"], o["controller"], o["blockOwnerDeletion"]) for o in owner] == [
        ("ScheduledMachine", rig.get()["metadata"]["uid"], True, True)
    ]
    assert machine["spec"]["bootstrap"]["configRef"] == {
        "apiGroup": "bootstrap.cluster.x-k8s.io",
        "kind": "StandInBootstrap",
        "name": "web",
    }
    for kind, field in ((BOOTSTRAP, "bootstrapRef"), (INFRASTRUCTURE, "infrastructureRef"), (MACHINES, "machineRef")):
        child = made[kind[1]]
        assert child is not None
        assert status[field]["uid"] == child["metadata"]["uid"]


@pytest.mark.contract("B1.1")
def test_the_infrastructure_comes_last_and_pending_is_never_written(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    mark = control_plane.audit_log.mark()
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")

    def made() -> list[str]:
        sent = select(writes(control_plane, mark, rig.namespace), user=MANAGER_USER, verbs="create")
        return [e["objectRef"]["resource"] for e in sorted(sent, key=lambda e: e["requestReceivedTimestamp"])]

    eventually(lambda: len(made()) == 3, what="the creations in the log")
    assert made() == ["standinbootstraps", "machines", "standinmachines"], "its provider releases only what is owned"

    def reports() -> list[dict[str, Any]]:
        return [e for e in writes(control_plane, mark, rig.namespace) if e["verb"] == "patch"]

    # A write is visible slightly before it is in the audit log.
    assert len(eventually(reports, what="the report in the log")) == 1, "one report, of Active"


@pytest.mark.contract("B1.1")
def test_a_run_that_cannot_finish_says_pending_and_why(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    with webhook_down(rig.api, rig.namespace):
        rig.active(True)
        status = rig.wait_phase("Pending", "MachineCreationFailed")
        assert "failed calling webhook" in status["message"]
        assert rig.condition("Reconciling")["status"] == "True"
        assert rig.condition("Stalled") == {}, "it may pass by itself"
        reused = uids(rig)
        assert (reused["StandInBootstrap"] is not None, reused["Machine"], reused["StandInMachine"]) == (
            True,
            None,
            None,
        )
        assert status["bootstrapRef"]["uid"] == reused["StandInBootstrap"]
    rig.wait_made(30)
    rig.wait_phase("Active", "MachineCreated")
    assert rig.condition("Reconciling")["reason"] == "MachineCreated"
    assert uids(rig)["StandInBootstrap"] == reused["StandInBootstrap"], "the next run takes up where this one stopped"


@pytest.mark.contract("B1.2")
def test_the_state_of_the_machine_is_mirrored(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")
    rig.api.patch(*MACHINES, rig.name, rig.namespace, {"spec": {"providerID": "standin://1"}})
    rig.node_ready(node="node-7")
    rig.wait_condition("MachineReady", "True", "MachineReady")
    status = rig.wait_phase("Active", "MachineReady")
    assert (status["ready"], status["providerID"]) == (True, "standin://1")
    assert (status["nodeRef"]["kind"], status["nodeRef"]["name"]) == ("Node", "node-7")
    rig.node_ready(ready=False)
    rig.wait_condition("MachineReady", "False", "NodeNotReady")
    assert rig.wait_phase("Active", "MachineCreated")["ready"] is False
    # Foreign annotations are ignored; the next change proves that this one was processed.
    mark = control_plane.audit_log.mark()
    rig.api.patch(*MACHINES, rig.name, rig.namespace, {"metadata": {"labels": {"team": "blue"}}})
    rig.node_ready()
    rig.wait_condition("MachineReady", "True")
    # A write is visible slightly before it is in the audit log.
    written = eventually(lambda: writes(control_plane, mark, rig.namespace), what="the report in the log")
    assert len(written) == 1


@pytest.mark.long
@pytest.mark.contract("B1.3", "B1.4", "B7.1")
def test_a_machine_deleted_by_other_hands_is_replaced_after_a_wait(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    before = uids(rig)
    rig.hold_machine()
    mark = control_plane.audit_log.mark()
    rig.api.delete(*MACHINES, rig.name, rig.namespace)
    status = rig.wait_phase("ShuttingDown", "MachineDeleting")
    assert "shutdownRequestedTime" not in status, "nobody wanted it down"
    assert rig.status["replacements"]["uid"] == before["Machine"]
    rig.let_machine_go()
    status = rig.wait_phase("Pending", "ReplacementDelayed")
    assert status["replacements"]["count"] == 1
    assert "machineRef" not in status
    rig.wait_made(40)
    status = rig.wait_phase("Active", "MachineCreated")
    after = uids(rig)
    assert after.pop("Machine") != before.pop("Machine")
    assert after == before, "what was left, unowned and up to date, is used again"
    assert status["replacements"]["count"] == 1
    written = writes(control_plane, mark, rig.namespace)
    assert [e for e in written if e["verb"] == "delete"] == []
    assert len([e for e in written if e["verb"] == "create"]) == 1


@pytest.mark.contract("B1.3", "B1.4", "B1.21")
def test_wanted_again_while_our_own_shutdown_continues_it_comes_back_without_a_wait(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    before = uids(rig)
    rig.hold_machine()
    rig.active(False)
    begun = rig.wait_phase("ShuttingDown", "NodeDraining")["shutdownRequestedTime"]
    rig.active(True)
    status = rig.wait_phase("ShuttingDown", "MachineDeleting")
    assert status["shutdownRequestedTime"] == begun, "the DELETE cannot be taken back"
    rig.let_machine_go()
    rig.wait_made()
    status = rig.wait_phase("Active", "MachineCreated")
    rig.assert_never_delayed()
    assert "shutdownRequestedTime" not in status
    assert "replacements" not in status
    assert rig.events("MachineLost") == []
    after = uids(rig)
    assert after["Machine"] != before["Machine"]
    assert {**after, "Machine": None} == {**before, "Machine": None}


@pytest.mark.contract("B1.5", "B1.21")
def test_leftovers_of_an_older_template_go_before_a_machine_is_made_from_the_new_one(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    hold(rig, INFRASTRUCTURE)
    rig.active(False)
    begun = rig.wait_phase("ShuttingDown", "NodeDraining")["shutdownRequestedTime"]
    rig.edit(infrastructureSpec=infrastructure(kind="OtherMachine"))
    rig.active(True)
    rig.wait_phase("ShuttingDown", "MachineDeleting")
    rig.let_machine_go()
    status = rig.wait_phase("Pending", "WaitingForDeletion")
    assert "StandInMachine" in status["message"]
    assert status["shutdownRequestedTime"] == begun, "kept until the leftovers are gone too"
    eventually(lambda: rig.child(BOOTSTRAP) is None, what="what was made from the old template is deleted")
    assert rig.child(MACHINES) is None
    assert rig.child(OTHER_INFRASTRUCTURE) is None
    release(rig, INFRASTRUCTURE)
    eventually(lambda: rig.child(MACHINES), what="a new Machine")
    status = rig.wait_phase("Active", "MachineCreated")
    assert "shutdownRequestedTime" not in status
    assert rig.child(INFRASTRUCTURE) is None
    new = rig.child(OTHER_INFRASTRUCTURE)
    assert new is not None
    assert status["infrastructureRef"]["uid"] == new["metadata"]["uid"]


@pytest.mark.contract("B1.5")
def test_a_leftover_that_a_gone_machine_owned_is_not_used_again(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    machine, old = rig.machine(), uids(rig)
    owner = {
        "apiVersion": MACHINES[0],
        "kind": MACHINES[1],
        "name": rig.name,
        "uid": machine["metadata"]["uid"],
        "controller": True,
    }
    # What Cluster API does to a bootstrap object: it adopts it, and cleans up after itself.
    adopted = {"metadata": {"ownerReferences": [owner], "finalizers": ["bootstrap.example.com/held"]}}
    rig.api.patch(*BOOTSTRAP, rig.name, rig.namespace, adopted)
    rig.active(False)
    rig.wait_phase("ShuttingDown", "NodeDraining")
    rig.active(True)
    rig.wait_phase("ShuttingDown", "MachineDeleting")
    rig.let_machine_go()
    status = rig.wait_phase("Pending", "WaitingForDeletion")
    assert "StandInBootstrap" in status["message"]
    left = rig.child(BOOTSTRAP)
    assert left is not None
    assert "deletionTimestamp" in left["metadata"]
    infrastructure_left = rig.child(INFRASTRUCTURE)
    assert infrastructure_left is not None
    assert "deletionTimestamp" not in infrastructure_left["metadata"], "this one can be used again"
    release(rig, BOOTSTRAP)
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")
    new = uids(rig)
    assert new["StandInBootstrap"] != old["StandInBootstrap"]
    assert new["StandInMachine"] == old["StandInMachine"]


def hold(rig: Rig, kind: tuple[str, str]) -> None:
    """Add a finalizer that blocks the object's deletion."""
    patch = {"metadata": {"finalizers": ["example.com/held"]}}
    rig.api.patch(*kind, rig.name, rig.namespace, patch)


def release(rig: Rig, kind: tuple[str, str]) -> None:
    rig.api.patch(*kind, rig.name, rig.namespace, {"metadata": {"finalizers": None}})


@pytest.mark.contract("B1.3", "B5.7")
def test_a_deletion_by_other_hands_says_what_it_waits_for(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    rig.hold_machine()
    rig.api.delete(*MACHINES, rig.name, rig.namespace)
    rig.wait_phase("ShuttingDown", "MachineDeleting")
    deleting = {
        "type": "Deleting",
        "status": "True",
        "reason": "DrainingNode",
        "message": "Drain not completed yet",
        "lastTransitionTime": "2026-11-01T00:00:00Z",
    }
    rig.api.patch_status(*MACHINES, rig.name, rig.namespace, {"conditions": [deleting]})
    eventually(lambda: "Drain not completed yet" in rig.status["message"], 30, what="what the deletion waits for")
    rig.let_machine_go()
