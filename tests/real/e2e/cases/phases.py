"""Machines that others delete: what holds under the real core of Cluster API and under the simulated one."""

from __future__ import annotations

from functools import partial

from controlplane import ApiError
from support.environment import Environment
from support.rig import Rig, seconds_between

BRAKE = 60.0
"""Seconds to wait for a replacement, whose back-off is ten."""


def a_machine_that_someone_deletes_is_drained_and_replaced_after_a_delay(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("deleted"))
    before = rig.bring_up(script={"delete": "Never"})
    node = rig.node_name
    rig.api.delete(*rig.machines, rig.name, rig.namespace)
    rig.wait_phase("ShuttingDown", "MachineDeleting")
    rig.wait_message(rig.family.machine.kind)
    deleted = rig.machine()["metadata"]["deletionTimestamp"]
    rig.of(rig.infrastructure).edit(delete="Succeed")
    machine = rig.wait_ready(BRAKE, after=before)
    assert seconds_between(deleted, machine["metadata"]["creationTimestamp"]) >= 9, "whole seconds hide one"
    assert rig.node(node) is None
    assert rig.status["replacements"]["count"] == 1
    assert rig.condition("SpotScheduleResolved")["status"] == "True"


def a_lost_machine_is_reported_and_replaced_once_its_objects_are_deleted(environment: Environment) -> None:
    """The garbage collector deletes the bootstrap and infrastructure objects of a deleted Machine."""
    rig = Rig.on(environment, environment.namespace("vanished"))
    before = rig.bring_up()
    rig.of(rig.machines).annotate({"cluster.x-k8s.io/paused": ""})
    rig.until(lambda: rig.machine_condition("Paused").get("status") == "True", what="Cluster API lets go of it")
    rig.until(partial(_vanish, rig), what="the Machine vanishes")
    rig.until(lambda: rig.events("MachineLost"), what="the loss is told")
    rig.wait_ready(BRAKE, after=before)
    assert rig.status["replacements"]["count"] == 1
    assert len(rig.present()) == 3


def _vanish(rig: Rig) -> bool:
    """Delete the Machine while nothing holds it: Cluster API puts its finalizer back, also under a pause."""
    bare = {"metadata": {"finalizers": None}}
    version = rig.api.patch(*rig.machines, rig.name, rig.namespace, bare)["metadata"]["resourceVersion"]
    try:
        rig.api.delete(*rig.machines, rig.name, rig.namespace, version=version)
    except ApiError as error:
        if error.status != 409:
            raise
        return False
    return True
