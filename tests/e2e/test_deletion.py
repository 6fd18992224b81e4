"""B3 and B6.1 with all the real controllers and the admission policy: every deletion completes without help."""

from __future__ import annotations

import pytest

from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from support.drains import add_budget, add_pod, pod_phase
from support.environment import Environment
from support.machines import MACHINE
from support.moves import as_restored
from support.rig import Rig

pytestmark = pytest.mark.together

TICKS = 75.0
"""Seconds for three drain retries, plus a margin."""
FINALIZER = "5spot.finos.org/scheduledmachine"


def wait_all_gone(rig: Rig, timeout: float = 30.0) -> None:
    """Wait until the ScheduledMachine is gone, and check that none of its objects is left at that moment."""
    rig.until(lambda: rig.find() is None, timeout, what="the ScheduledMachine is gone")
    assert rig.present() == [], "the finalizer came off last"


def pause(rig: Rig, value: str | None) -> None:
    note = {"metadata": {"annotations": {"cluster.x-k8s.io/paused": value}}}
    rig.api.patch(*MACHINE, rig.name, rig.namespace, note)


@pytest.mark.contract("B3.2")
def test_background_deletion_drains_the_machine_and_removes_the_scheduled_machine_last(
    environment: Environment,
) -> None:
    rig = Rig.on(environment, environment.namespace("background"))
    rig.bring_up(gracefulShutdownTimeout="1h", nodeDrainTimeout="10m")
    add_pod(rig)
    node = rig.node_name
    rig.delete()
    rig.until(lambda: pod_phase(rig) == "gone", TICKS, what="the Pod is evicted: no grace, but a drain")
    wait_all_gone(rig, TICKS)
    assert rig.node(node) is None


@pytest.mark.contract("B3.7")
def test_foreground_deletion_completes(environment: Environment) -> None:
    """Manager and garbage collector both delete the Machine; if the collector is first, the children go at once."""
    rig = Rig.on(environment, environment.namespace("foreground"))
    rig.bring_up(nodeDrainTimeout="1h")
    add_pod(rig)
    rig.delete(propagation="Foreground")
    wait_all_gone(rig, TICKS)


@pytest.mark.contract("B3.7")
def test_foreground_deletion_by_the_garbage_collector_cuts_the_drain_short(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("collected"))
    rig.bring_up(nodeDrainTimeout="1h")
    add_pod(rig)
    add_budget(rig)
    # The collector is first while the manager is delayed.
    pause(rig, "")
    rig.wait_condition("Paused", "True")
    rig.delete(propagation="Foreground")

    def collected() -> bool:
        machine = rig.find_machine()
        return machine is None or "foregroundDeletion" in machine["metadata"]["finalizers"]

    rig.until(collected, what="the collector deletes the Machine")
    pause(rig, None)
    # It deletes the Machine's own children at once, and Cluster API drains no node without infrastructure; a drain that
    # had begun before is looked at again after 20 seconds.
    wait_all_gone(rig, TICKS)
    assert pod_phase(rig) in {"Running", "gone"}, "it was not asked to go"


@pytest.mark.contract("B3.2")
def test_orphan_deletion_keeps_the_machine(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("orphan"))
    machine = rig.bring_up()
    rig.delete(propagation="Orphan")
    rig.until(lambda: rig.find() is None, TICKS, what="the ScheduledMachine is gone")

    def adopted() -> bool:
        owners = rig.machine()["metadata"].get("ownerReferences", [])
        return [owner["kind"] for owner in owners] == ["Cluster"]

    rig.until(adopted, what="its Cluster takes the Machine over")
    left = rig.machine()
    assert left["metadata"]["uid"] == machine["metadata"]["uid"]
    assert "deletionTimestamp" not in left["metadata"]
    assert len(rig.present()) == 3


@pytest.mark.contract("B3.6")
def test_deletion_of_a_namespace_with_a_machine_completes(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("ends"))
    rig.bring_up()
    node = rig.node_name
    environment.delete_namespace(rig.namespace)
    rig.until(
        lambda: environment.api.find("v1", "Namespace", rig.namespace) is None, TICKS, what="the namespace is gone"
    )
    # Its Cluster is in deletion, for which Cluster API leaves Nodes to the infrastructure provider.
    rig.until(lambda: rig.node(node) is None, what="the Node is gone")


@pytest.mark.contract("B6.1")
def test_deletion_of_a_cluster_removes_its_machines_and_completes(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("cluster"))
    rig.bring_up(gracefulShutdownTimeout="1h", nodeDrainTimeout="1h")
    environment.api.delete(*environment.clusters, "prod", rig.namespace)
    rig.wait_gone(TICKS)
    rig.until(
        lambda: environment.api.find(*environment.clusters, "prod", rig.namespace) is None,
        TICKS,
        what="the Cluster is gone",
    )
    # The schedule is still active, and there is no Cluster to create the machine in.
    status = rig.wait_phase("Pending", "ClusterNotFound")
    assert status["inSchedule"] is True
    assert rig.get()["metadata"]["finalizers"] == [FINALIZER]
    # The Secret with the kubeconfig was not the Cluster's own.
    environment.api.delete("v1", "Secret", "prod-kubeconfig", rig.namespace)
    environment.create_cluster(rig.namespace)
    rig.wait_ready()


@pytest.mark.contract("B6.1")
def test_a_machine_is_created_when_its_missing_cluster_is_created(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("later", cluster=None))
    rig.create()
    rig.wait_phase("Pending", "ClusterNotFound")
    assert rig.present() == []
    environment.create_cluster(rig.namespace)
    rig.wait_ready()


@pytest.mark.contract("B15.6", "B3.6")
def test_a_deleted_name_keeps_its_server_reclaimed_and_does_not_hold_up_its_namespace(environment: Environment) -> None:
    old = Rig.on(environment, environment.namespace("renamed"), "old")
    old.create(active=False, hostID="SN-12")
    old.annotate({ANNOTATION_RECLAIM: "{}"})
    old.wait_condition("Scheduled", "False", "Reclaimed")
    new = old.named("new")
    new.create(hostID="SN-12")
    old.delete(propagation="Foreground")
    old.wait_phase("Inactive", "KeptForReclaim")
    new.until(lambda: new.status.get("formerNames") == ["old"], what="the new name obeys the old one")
    assert (new.state("Scheduled"), new.present()) == (("False", "ServerTakenBack"), [])
    environment.delete_namespace(old.namespace)
    old.until(lambda: old.api.find("v1", "Namespace", old.namespace) is None, TICKS, what="the namespace is gone")


@pytest.mark.contract("B16.4")
def test_a_machine_that_a_restore_brings_back_after_its_close_is_removed(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("by-day"))
    first = rig.bring_up(handback={"deadline": "10m"})
    backup = [as_restored(rig.child(kind)) for kind in (rig.bootstraps, rig.machines, rig.infrastructure)]
    rig.active(False)
    rig.wait_phase("Inactive")
    for body in backup:
        rig.api.create(body)
    rig.wait_gone(TICKS)
    rig.wait_phase("Inactive")
    assert rig.events("HandbackOverdue") == []
    rig.active(True)
    rig.wait_ready(after=first)
