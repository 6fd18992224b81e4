"""The life of a Machine: what holds under the real core of Cluster API and under the simulated one."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest

from controlplane import select
from fivespot.testing.clusterapi import SIMULATED, KindFamily
from harness import MANAGER_USER
from support.environment import Environment
from support.rig import Rig


def a_wanted_machine_is_adopted_runs_and_is_mirrored(environment: Environment, family: KindFamily) -> None:
    """This holds for both provider contracts and any Machine API version."""
    if family is SIMULATED and environment.family is not SIMULATED:
        pytest.skip("this release of Cluster API does not know the contract v1beta2")
    rig = Rig.on(environment, environment.namespace("life", family=family), family=family)
    rig.bring_up()
    # Cluster API writes the conditions of a Machine before its spec.
    rig.until(lambda: {"providerID", "nodeRef"} <= rig.status.keys(), what="status has the machine and its node")
    status, machine = rig.status, rig.machine()
    infrastructure = rig.child(rig.infrastructure)
    assert infrastructure is not None
    assert status["providerID"] == machine["spec"]["providerID"] == infrastructure["spec"]["providerID"]
    assert status["nodeRef"]["name"] == machine["status"]["nodeRef"]["name"]
    assert status["machineRef"]["uid"] == machine["metadata"]["uid"]
    assert rig.condition("MachineReady")["status"] == "True"
    assert rig.condition("Ready")["reason"] == "MachineReady"
    for kind in (rig.bootstraps, rig.infrastructure):
        child = rig.child(kind)
        assert child is not None
        [owner] = child["metadata"]["ownerReferences"]
        assert (owner["kind"], owner["uid"], owner["controller"]) == ("Machine", machine["metadata"]["uid"], True)
    node = rig.node_name
    rig.active(False)
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.wait_gone()
    assert rig.node(node) is None


def running_needs_a_registered_node_and_ready_a_ready_one(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("ready"))
    rig.create(script={"node": {"ready": False}})
    rig.until(lambda: rig.status.get("nodeRef"), what="a node registered")
    assert rig.machine()["status"]["phase"] in {"Provisioned", "Running"}
    assert rig.status["ready"] is False
    assert rig.condition("MachineReady")["status"] == "False"
    assert rig.condition("Ready")["reason"] == "MachineCreated"
    rig.of(rig.infrastructure).edit(node={"ready": True})
    rig.wait_condition("MachineReady", "True", "MachineReady")
    rig.of(rig.infrastructure).edit(node={"ready": False})
    rig.wait_condition("MachineReady", "False")
    assert rig.status["phase"] == "Active", "a node that is not ready is no reason to do anything"


def the_message_includes_the_failure_that_the_provider_reports(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("fails"))
    rig.create(script={"create": "Fail", "failure": "the region has no more of them"})
    rig.wait_message("the region has no more of them")
    assert rig.condition("Ready")["status"] == "False"
    rig.active(False)
    rig.wait_phase("Inactive")
    rig.wait_gone()


def slow_infrastructure_keeps_the_other_objects_until_it_is_deleted(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("slow"))
    rig.bring_up(script={"delete": "Never", "node": {"remove": False}})
    node = rig.node_name
    rig.active(False)
    rig.wait_deleting("WaitingForInfrastructureDeletion")
    rig.wait_message(rig.family.machine.kind)
    infrastructure, bootstrap = (rig.child(kind) for kind in (rig.infrastructure, rig.bootstraps))
    assert infrastructure is not None
    assert bootstrap is not None
    assert "deletionTimestamp" in infrastructure["metadata"]
    assert "deletionTimestamp" not in bootstrap["metadata"]
    assert rig.node(node) is not None
    assert rig.status["phase"] == "ShuttingDown"
    rig.of(rig.infrastructure).edit(delete="Succeed")
    rig.wait_phase("Inactive")
    rig.wait_gone()
    assert rig.node(node) is None, "Cluster API deletes it last"


def flips_in_quick_succession_converge_with_one_machine_at_a_time(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("flips"))
    mark = environment.plane.audit_log.mark()
    machine = rig.bring_up()
    for _ in range(3):
        rig.active(False)
        # A level-triggered controller may miss a verdict that is reverted within milliseconds.
        rig.until(partial(rig.begun, machine), what="the Machine goes")
        for active in (True, False, True):
            rig.active(active)
        # The name is free only after Cluster API has removed the machine. If it also deletes the next machine's
        # objects, that machine is replaced with a back-off that doubles each time.
        machine = rig.wait_ready(120, after=machine)
        assert len(rig.present()) == 3
    for active in (False, True, False):
        rig.active(active)
    rig.wait_phase("Inactive")
    rig.wait_gone()
    ours = select(environment.plane.audit(since=mark), user=MANAGER_USER, namespace=rig.namespace)
    made = [(event["requestReceivedTimestamp"], "+") for event in _done(ours, "create", 201)]
    unmade = [(event["requestReceivedTimestamp"], "-") for event in _done(ours, "delete", 200)]
    # With a stale cache, Cluster API may delete the next machine's objects, which costs one more Machine.
    assert len(made) >= 4
    assert "".join(what for _, what in sorted(made + unmade)) == "+-" * len(made), "never one beside another"


def _done(events: list[dict[str, Any]], verb: str, code: int) -> list[dict[str, Any]]:
    return select(events, verbs=verb, resource="machines", code=code)
