"""The lifecycle of a machine with the real Cluster API: created, adopted, running, ready, deleted in order."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest

from controlplane import select, tally
from fivespot.testing.clusterapi import SIMULATED, SIMULATED_EARLIER, KindFamily
from harness import MANAGER_USER
from support.environment import Environment
from support.rig import Rig

pytestmark = pytest.mark.together

CORE_USER = "cluster-api-core"


@pytest.mark.contract("B1.1", "B4.2")
@pytest.mark.parametrize("family", [SIMULATED, SIMULATED_EARLIER], ids=lambda family: family.contract)
def test_a_wanted_machine_is_adopted_runs_and_is_mirrored(environment: Environment, family: KindFamily) -> None:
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


@pytest.mark.contract("B4.2")
def test_running_needs_a_registered_node_and_ready_a_ready_one(environment: Environment) -> None:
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


@pytest.mark.contract("B4.1")
def test_the_message_includes_the_failure_that_the_provider_reports(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("fails"))
    rig.create(script={"create": "Fail", "failure": "the region has no more of them"})
    rig.wait_message("the region has no more of them")
    assert rig.condition("Ready")["status"] == "False"
    rig.active(False)
    rig.wait_phase("Inactive")
    rig.wait_gone()


@pytest.mark.contract("B1.10", "B2.1")
def test_cluster_api_deletes_the_others_after_the_machine(environment: Environment) -> None:
    """B5.2 as well: the manager requests one deletion."""
    rig = Rig.on(environment, environment.namespace("order"))
    rig.bring_up()
    mark = environment.plane.audit_log.mark()
    rig.active(False)
    rig.wait_phase("Inactive")
    events = environment.plane.audit(since=mark)
    asked = select(events, user=MANAGER_USER, verbs="delete", namespace=rig.namespace)
    # A child that Cluster API deleted may stay cached longer than the Machine, causing a redundant DELETE.
    ours = [event for event in asked if event["responseStatus"]["code"] not in {404, 409}]
    # A deletion conflicts at most once for each change that Cluster API makes to the Machine.
    changes = select(events, user=CORE_USER, verbs=("patch", "update"), resource="machines", namespace=rig.namespace)
    for number, refused in enumerate((event for event in asked if event["responseStatus"]["code"] == 409), 1):
        before = [c for c in changes if c["requestReceivedTimestamp"] < refused["stageTimestamp"]]
        assert len(before) >= number, refused
    assert tally(ours) == {"delete cluster.x-k8s.io/machines": 1}
    theirs = select(events, user=CORE_USER, verbs="delete", namespace=rig.namespace)
    assert [event["objectRef"]["resource"] for event in _first_of_each(theirs)] == [
        rig.family.machine.plural,
        rig.family.bootstrap.plural,
    ]
    assert ours[0]["requestReceivedTimestamp"] < theirs[0]["requestReceivedTimestamp"]


@pytest.mark.contract("B1.10")
def test_slow_infrastructure_keeps_the_other_objects_until_it_is_deleted(environment: Environment) -> None:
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


@pytest.mark.contract("B1.3", "B1.21")
def test_flips_in_quick_succession_converge_with_one_machine_at_a_time(environment: Environment) -> None:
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


def _first_of_each(events: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Requests are repeated while their effect is not seen; the first of each kind tells the order."""
    seen: dict[str, dict[str, Any]] = {}
    for event in events:
        seen.setdefault(event["objectRef"]["resource"], event)
    return list(seen.values())
