"""B6.2 with the real Cluster API: a pause stops fivespot and Cluster API."""

from __future__ import annotations

import pytest

from controlplane import ApiError
from support.environment import Environment
from support.machines import MACHINE
from support.rig import Rig, machine_condition

pytestmark = pytest.mark.together

PAUSED = "cluster.x-k8s.io/paused"


def pause_cluster(environment: Environment, rig: Rig, *, paused: bool) -> None:
    """Returns when Cluster API has seen it: its Machine controller reads the same cache of Clusters."""
    environment.api.patch(*environment.clusters, "prod", rig.namespace, {"spec": {"paused": paused}})

    def seen() -> bool:
        cluster = environment.api.get(*environment.clusters, "prod", rig.namespace)
        return machine_condition(cluster, "Paused").get("status") == str(paused)

    rig.until(seen, what="Cluster API knows of the pause" if paused else "Cluster API knows of its end")
    if not paused:
        touch(rig)


def touch(rig: Rig) -> None:
    """Have Cluster API look at the Machine, unless it is gone.

    Its Machine controller does not notice the end of a Cluster's pause (1.14): it looks again at its next full pass,
    hours later, or when something touches the Machine.
    """
    try:
        rig.of(rig.machines).annotate({"example.com/resumed": ""})
    except ApiError as error:
        if error.status != 404:
            raise


def pause_object(environment: Environment, rig: Rig, *, paused: bool) -> None:
    note = {PAUSED: "" if paused else None}
    environment.api.patch(*MACHINE, rig.name, rig.namespace, {"metadata": {"annotations": note}})


def pause_machine(environment: Environment, rig: Rig, *, paused: bool) -> None:
    rig.of(rig.machines).annotate({PAUSED: "" if paused else None})


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B6.2")
@pytest.mark.parametrize(
    "pause", [pause_cluster, pause_object, pause_machine], ids=["cluster", "scheduledmachine", "machine"]
)
def test_a_paused_machine_is_kept_and_deleted_once_unpaused(environment: Environment, pause: object) -> None:
    assert callable(pause)
    rig = Rig.on(environment, environment.namespace("paused"))
    machine = rig.bring_up()
    pause(environment, rig, paused=True)
    rig.wait_condition("Paused", "True")
    rig.active(False)
    rig.wait_phase("ShuttingDown", "Paused")
    assert "deletionTimestamp" not in rig.machine()["metadata"]
    assert rig.machine()["metadata"]["uid"] == machine["metadata"]["uid"]
    pause(environment, rig, paused=False)
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.wait_gone()


@pytest.mark.contract("B6.2")
def test_a_kill_during_a_pause_is_requested_and_completes_once_cluster_api_is_unpaused(
    environment: Environment,
) -> None:
    rig = Rig.on(environment, environment.namespace("killed"))
    rig.bring_up()
    pause_cluster(environment, rig, paused=True)
    rig.wait_condition("Paused", "True")
    rig.edit(killSwitch=True)
    rig.until(lambda: "deletionTimestamp" in rig.machine()["metadata"], what="the Machine is being deleted")
    assert len(rig.present()) == 3, "Cluster API holds still"
    pause_cluster(environment, rig, paused=False)
    rig.wait_phase("Terminated", "KillSwitchActivated")
    rig.wait_gone()
