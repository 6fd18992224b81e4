"""The kill switch: what holds under the real core of Cluster API and under the simulated one."""

from __future__ import annotations

from controlplane.credentials import ADMIN
from harness import MANAGER_USER
from support.drains import add_budget, add_pod, pod_phase, seconds_to_deprovision
from support.environment import Environment
from support.rig import Rig

TICKS = 75.0
"""Seconds for one drain retry, plus a margin."""
AT_ONCE = 15.0
"""A duration in the audit log that is shorter than Cluster API's retry interval."""


def busy(environment: Environment, name: str, **spec: object) -> Rig:
    """A machine with a Pod whose disruption budget forbids eviction."""
    rig = Rig.on(environment, environment.namespace(name))
    rig.bring_up(nodeDrainTimeout="1h", **spec)
    add_pod(rig)
    add_budget(rig)
    return rig


def the_kill_switch_deletes_without_drain_or_grace(environment: Environment) -> None:
    rig = busy(environment, "killed", gracefulShutdownTimeout="1h")
    volume = "kubernetes.io/csi/example.com^data"
    rig.api.patch_status("v1", "Node", rig.node_name, None, {"volumesAttached": [{"name": volume, "devicePath": ""}]})
    mark = environment.plane.audit_log.mark()
    rig.edit(killSwitch=True)
    rig.wait_phase("Terminated", "KillSwitchActivated", timeout=TICKS)
    assert seconds_to_deprovision(environment, rig, mark, user=MANAGER_USER, verb="delete") < AT_ONCE
    rig.wait_gone()
    assert pod_phase(rig) in {"Running", "gone"}, "it was not asked to go"
    rig.edit(killSwitch=False)
    # B1.15
    rig.wait_ready()


def the_kill_switch_stops_a_drain_in_progress(environment: Environment) -> None:
    rig = busy(environment, "midway")
    rig.active(False)
    rig.wait_deleting("DrainingNode")
    rig.edit(killSwitch=True)
    rig.wait_phase("Terminated", "KillSwitchActivated", timeout=TICKS)
    rig.wait_gone()
    assert pod_phase(rig) in {"Running", "gone"}


def lifecycle_hooks_are_respected_and_named(environment: Environment, hook: str, reason: str) -> None:
    rig = busy(environment, "hook")
    rig.of(rig.machines).annotate({hook: "backup-operator"})
    rig.edit(killSwitch=True)
    rig.wait_deleting(reason)
    rig.wait_message("backup")
    infrastructure = rig.child(rig.infrastructure)
    assert infrastructure is not None
    assert "deletionTimestamp" not in infrastructure["metadata"]
    assert rig.status["phase"] == "ShuttingDown"
    mark = environment.plane.audit_log.mark()
    rig.of(rig.machines).annotate({hook: None})
    rig.wait_phase("Terminated", "KillSwitchActivated", timeout=TICKS)
    assert seconds_to_deprovision(environment, rig, mark, user=ADMIN, verb="patch") < AT_ONCE
    rig.wait_gone()
