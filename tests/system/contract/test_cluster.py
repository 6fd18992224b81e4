"""B6.1 and B6.2: the Cluster that a machine belongs to, and what a pause holds back."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from controlplane import ControlPlane
from harness import ManagerProcess
from support import cluster_objects, eventually
from support.machines import MACHINE
from support.measurements import STATUS, assert_writes, caught_up, spent
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig

CLUSTER = ("cluster.x-k8s.io/v1beta2", "Cluster")
PAUSED = "cluster.x-k8s.io/paused"
FINALIZER = "5spot.finos.org/scheduledmachine"
NO_DRAIN = {
    "machine.cluster.x-k8s.io/exclude-node-draining",
    "machine.cluster.x-k8s.io/exclude-wait-for-node-volume-detach",
}


def delete_cluster(rig: Rig) -> None:
    """Delete it; Cluster API's finalizer, played by the test, keeps it until :func:`let_cluster_go`."""
    finalizer = {"metadata": {"finalizers": ["cluster.cluster.x-k8s.io"]}}
    rig.api.patch(*CLUSTER, "prod", rig.namespace, finalizer)
    rig.api.delete(*CLUSTER, "prod", rig.namespace)


def let_cluster_go(rig: Rig) -> None:
    rig.api.patch(*CLUSTER, "prod", rig.namespace, {"metadata": {"finalizers": None}})
    eventually(lambda: rig.api.find(*CLUSTER, "prod", rig.namespace) is None, what="the Cluster is gone")


def make_cluster(rig: Rig, name: str) -> None:
    for body in cluster_objects(rig.namespace, name):
        if body["kind"] == "Cluster":
            rig.api.create(body)


@pytest.mark.contract("B6.1")
def test_without_its_cluster_nothing_is_created_and_with_it_at_once(rig: Rig, control_plane: ControlPlane) -> None:
    rig.active(True)
    mark = control_plane.audit_log.mark()
    rig.create(clusterName="later")
    status = rig.wait_phase("Pending", "ClusterNotFound")
    assert f"Cluster {rig.namespace}/later does not exist" in status["message"]
    assert status["inSchedule"] is True
    assert rig.condition("Scheduled")["status"] == "True"
    assert {verb.split()[0] for verb in spent(control_plane, mark, rig.namespace)} == {"patch"}, "nothing was tried"
    make_cluster(rig, "later")
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")


@pytest.mark.contract("B6.1")
def test_a_cluster_that_is_being_deleted_takes_its_machines_along_without_grace(rig: Rig) -> None:
    rig.create(gracefulShutdownTimeout="1h", nodeDrainTimeout="5m")
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    delete_cluster(rig)
    rig.wait_phase("ShuttingDown", "NodeDraining")
    assert rig.machine()["metadata"]["deletionTimestamp"]
    assert not NO_DRAIN & set(rig.machine()["metadata"].get("annotations", {})), "it is drained as ever"
    assert "nextCleanup" not in rig.status
    found = rig.condition("Scheduled")
    assert (found["status"], found["reason"]) == ("False", "ClusterDeleting")
    assert rig.condition("SpotScheduleResolved")["status"] == "True"
    rig.let_machine_go()
    rig.wait_gone()
    status = rig.wait_phase("Inactive", "ClusterDeleting")
    assert status["inSchedule"] is True, "the provider still says so"
    assert rig.condition("Ready")["status"] == "True"
    let_cluster_go(rig)
    rig.wait_phase("Pending", "ClusterNotFound")
    make_cluster(rig, "prod")
    rig.wait_made()
    rig.wait_phase("Active")


@pytest.mark.contract("B6.1")
def test_a_deletion_that_is_under_way_ends_a_grace_period_and_is_stronger_than_an_unresolved_schedule(
    rig: Rig,
) -> None:
    rig.create(gracefulShutdownTimeout="1h")
    rig.active(True)
    rig.wait_made()
    rig.provider.delete(rig.namespace)
    rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotFound")
    rig.edit(enabled=False)
    rig.wait_phase("ShuttingDown", "ProviderNotFound")
    assert "nextCleanup" in rig.status
    delete_cluster(rig)
    rig.wait_gone()
    eventually(lambda: rig.condition("Scheduled")["reason"] == "ClusterDeleting", what="who decided")
    rig.wait_phase("Inactive", "ProviderNotFound")
    let_cluster_go(rig)


@pytest.mark.contract("B6.1")
def test_the_kill_switch_is_stronger_than_the_deletion_of_the_cluster(rig: Rig) -> None:
    rig.create(killSwitch=True)
    rig.wait_phase("Terminated")
    delete_cluster(rig)
    # The Cluster is watched, so any effect of its change would show in the status after this edit.
    generation = rig.edit(priority=3)["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="the edit is seen")
    assert rig.condition("Scheduled")["reason"] == "KillSwitchActivated"
    let_cluster_go(rig)


def pause_cluster(rig: Rig, *, paused: bool) -> dict[str, Any]:
    return rig.api.patch(*CLUSTER, "prod", rig.namespace, {"spec": {"paused": paused}})


def pause_object(rig: Rig, *, paused: bool) -> None:
    _annotate(rig, MACHINE, paused)


def pause_machine(rig: Rig, *, paused: bool) -> None:
    _annotate(rig, MACHINES, paused)


def _annotate(rig: Rig, kind: tuple[str, str], paused: bool) -> None:
    # The presence of the annotation counts, not its value.
    annotations = {"metadata": {"annotations": {PAUSED: "false" if paused else None}}}
    rig.api.patch(*kind, rig.name, rig.namespace, annotations)


Pause = Callable[..., object]
EVERY_WAY = pytest.mark.parametrize(
    "pause", [pause_cluster, pause_object, pause_machine], ids=["cluster", "scheduledmachine", "machine"]
)
WITHOUT_A_MACHINE = pytest.mark.parametrize("pause", [pause_cluster, pause_object], ids=["cluster", "scheduledmachine"])


@pytest.mark.contract("B6.2")
@WITHOUT_A_MACHINE
def test_while_paused_nothing_is_created(rig: Rig, control_plane: ControlPlane, pause: Pause) -> None:
    rig.create()
    rig.wait_phase("Inactive")
    pause(rig, paused=True)
    message = rig.wait_condition("Paused", "True", "Paused")["message"]
    assert "Cluster prod" in message if pause is pause_cluster else PAUSED in message
    mark = control_plane.audit_log.mark()
    rig.active(True)
    status = rig.wait_phase("Pending", "Paused")
    assert status["inSchedule"] is True
    assert rig.condition("Scheduled")["status"] == "True", "it is resolved and reported"
    assert rig.condition("Ready")["status"] == "False"
    rig.active(False)
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.active(True)
    rig.wait_phase("Pending", "Paused")
    assert set(spent(control_plane, mark, rig.namespace)) == {STATUS}
    pause(rig, paused=False)
    rig.wait_made()
    rig.wait_phase("Active")
    assert rig.condition("Paused") == {}


@pytest.mark.contract("B6.2")
@EVERY_WAY
def test_while_paused_nothing_is_deleted_or_changed(rig: Rig, control_plane: ControlPlane, pause: Pause) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")
    pause(rig, paused=True)
    rig.wait_condition("Paused", "True")
    mark = control_plane.audit_log.mark()
    rig.node_ready()
    rig.wait_condition("Ready", "True", "MachineReady")
    rig.active(False)
    rig.wait_phase("ShuttingDown", "Paused")
    assert rig.condition("Scheduled")["status"] == "False"
    # A lost label would be put back, and leftovers deleted.
    rig.api.patch(
        *MACHINES,
        rig.name,
        rig.namespace,
        {"metadata": {"labels": {"5spot.finos.org/scheduled-machine": None}}},
    )
    rig.delete()
    eventually(lambda: "deletionTimestamp" in rig.get()["metadata"], what="deletion is asked for")
    generation = rig.edit(priority=9)["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="the edit is seen")
    assert rig.get()["metadata"]["finalizers"] == [FINALIZER]
    assert all(rig.child(kind) is not None for kind in CHILDREN)
    assert set(spent(control_plane, mark, rig.namespace)) == {STATUS}
    pause(rig, paused=False)
    eventually(lambda: rig.find() is None, what="it is gone")
    rig.wait_gone()


@pytest.mark.contract("B6.2")
@EVERY_WAY
def test_the_kill_switch_alone_acts_while_paused(rig: Rig, pause: Pause) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    pause(rig, paused=True)
    rig.wait_condition("Paused", "True")
    rig.edit(killSwitch=True)
    rig.wait_phase("ShuttingDown", "KillSwitchActivated")
    eventually(lambda: rig.machine()["metadata"].get("deletionTimestamp"), what="the Machine is being deleted")
    annotations: dict[str, Any] = rig.machine()["metadata"]["annotations"]
    assert set(annotations) >= NO_DRAIN
    rig.let_machine_go()
    rig.wait_gone()
    rig.wait_phase("Terminated", "KillSwitchActivated")
    if pause is not pause_machine:
        rig.edit(killSwitch=False)
        rig.wait_phase("Pending", "Paused")


@pytest.mark.contract("B6.2")
@WITHOUT_A_MACHINE
def test_a_deletion_under_pause_keeps_the_finalizer_also_when_nothing_is_left(
    rig: Rig, control_plane: ControlPlane, pause: Pause
) -> None:
    rig.create()
    rig.wait_phase("Inactive")
    pause(rig, paused=True)
    rig.wait_condition("Paused", "True")
    mark = control_plane.audit_log.mark()
    rig.delete()
    rig.wait_condition("Ready", "False", "Paused")
    assert rig.get()["metadata"]["finalizers"] == [FINALIZER]
    assert set(spent(control_plane, mark, rig.namespace)) == {STATUS}
    pause(rig, paused=False)
    eventually(lambda: rig.find() is None, what="it is gone")


@pytest.mark.contract("B6.2")
def test_leftovers_wait_for_the_end_of_a_pause(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    rig.active(False)
    rig.wait_phase("ShuttingDown", "NodeDraining")
    pause_cluster(rig, paused=True)
    rig.wait_condition("Paused", "True")
    rig.let_machine_go()
    rig.wait_phase("ShuttingDown", "Paused")
    assert rig.child(MACHINES) is None
    assert rig.child(BOOTSTRAP) is not None
    assert rig.child(INFRASTRUCTURE) is not None
    pause_cluster(rig, paused=False)
    rig.wait_gone()
    rig.wait_phase("Inactive")


@pytest.mark.contract("B6.2")
def test_an_object_first_seen_under_pause_is_reported_and_not_marked(
    rig: Rig, control_plane: ControlPlane, manager: ManagerProcess
) -> None:
    paused = pause_cluster(rig, paused=True)
    rig.active(True)
    schedule = rig.api.get(rig.provider.api_version, rig.provider.kind, "hours", rig.namespace)
    # First seen with what was before, it would be marked, or reported twice.
    caught_up(manager, paused, schedule)
    mark = control_plane.audit_log.mark()
    rig.create()
    rig.wait_phase("Pending", "Paused")
    assert "finalizers" not in rig.get()["metadata"], "it can be deleted or moved away as it is"
    assert_writes(control_plane, mark, rig.namespace, {STATUS: 1})
    pause_cluster(rig, paused=False)
    rig.wait_made()
    assert rig.get()["metadata"]["finalizers"] == [FINALIZER]
