"""B4.5 and B4.6: the fields of status, and how seldom it is written."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest

from controlplane import ControlPlane
from fivespot.history.record import read_history
from support import eventually
from support.machines import MACHINE
from support.measurements import STATUS, assert_writes, written
from support.rig import BOOTSTRAP, INFRASTRUCTURE, MACHINES, Rig

OF_A_MACHINE = {"machineRef", "bootstrapRef", "infrastructureRef", "providerID", "nodeRef"}


@pytest.mark.contract("B4.5")
def test_fields_are_written_and_cleared_when_they_are_no_longer_true(rig: Rig) -> None:
    rig.create(gracefulShutdownTimeout="1h")
    rig.active(True)
    rig.wait_made()
    rig.api.patch(*MACHINES, rig.name, rig.namespace, {"spec": {"providerID": "standin://web-1"}})
    rig.node_ready(node="node-7")
    rig.wait_condition("Ready", "True")
    status = rig.status
    assert (status["phase"], status["inSchedule"], status["ready"]) == ("Active", True, True)
    assert status["providerID"] == "standin://web-1"
    assert status["nodeRef"] == {"apiVersion": "v1", "kind": "Node", "name": "node-7"}
    assert status["message"]
    for field, kind in (("machineRef", MACHINES), ("bootstrapRef", BOOTSTRAP), ("infrastructureRef", INFRASTRUCTURE)):
        child = rig.child(kind)
        assert child is not None
        assert status[field] == {
            "apiVersion": kind[0],
            "kind": kind[1],
            "name": rig.name,
            "namespace": rig.namespace,
            "uid": child["metadata"]["uid"],
        }
    made = rig.machine()["metadata"]["creationTimestamp"]
    assert status["lastScheduledTime"] == made
    assert not {"nextCleanup", "shutdownRequestedTime", "replacements"} & set(status)

    rig.active(False)
    status = rig.wait_phase("ShuttingDown", "GracePeriodActive")
    assert set(status) >= OF_A_MACHINE | {"nextCleanup", "shutdownRequestedTime"}
    assert status["inSchedule"] is False
    rig.active(True)
    status = rig.wait_phase("Active", "MachineReady")
    assert not {"nextCleanup", "shutdownRequestedTime"} & set(status)

    rig.node_ready(ready=False, node="node-7")
    rig.wait_condition("MachineReady", "False")
    assert rig.status["nodeRef"]["name"] == "node-7", "the node is still there"
    rig.api.patch_status(*MACHINES, rig.name, rig.namespace, {"nodeRef": None})
    eventually(lambda: "nodeRef" not in rig.status, what="the node is gone from status")

    rig.edit(gracefulShutdownTimeout="0s")
    rig.active(False)
    rig.wait_gone()
    status = rig.wait_phase("Inactive", "ScheduleInactive")
    assert not (OF_A_MACHINE | {"nextCleanup", "shutdownRequestedTime"}) & set(status)
    assert (status["inSchedule"], status["ready"]) == (False, False)
    assert status["lastScheduledTime"] == made, "of the last machine"
    assert status["spotSchedule"]["active"] is False


@pytest.mark.contract("B4.5")
def test_what_somebody_else_wrote_is_put_right(rig: Rig) -> None:
    rig.create()
    before = rig.wait_phase("Inactive", "ScheduleInactive")
    wrong: dict[str, Any] = {
        "phase": "Active",
        "message": "all is well",
        "inSchedule": True,
        "ready": True,
        "providerID": "standin://ghost",
        "nodeRef": {"kind": "Node", "name": "ghost"},
        "nextCleanup": "2030-01-01T00:00:00Z",
        "observedGeneration": 99,
    }
    rig.api.patch_status(*MACHINE, rig.name, rig.namespace, wrong)
    eventually(lambda: rig.status == before, what="status is as it was")


@pytest.mark.contract("B4.6")
def test_what_changes_nothing_is_not_written_and_an_edit_is_one_write(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.node_ready()
    rig.wait_condition("Ready", "True", "MachineReady")
    other = rig.named("other")
    other.create()
    other.wait_phase("Active", "MachineCreated")
    mark = control_plane.audit_log.mark()
    kind, version = rig.provider.kind, rig.provider.api_version
    # Each of these is seen, and most make the key run.
    for number in range(3):
        label = {"metadata": {"labels": {"seen": f"{number}"}, "annotations": {"example.com/seen": f"{number}"}}}
        for who in (MACHINE, MACHINES, BOOTSTRAP, INFRASTRUCTURE):
            rig.api.patch(*who, rig.name, rig.namespace, label)
        rig.api.patch(version, kind, "hours", rig.namespace, {**label, "spec": {"number": number}})
        rig.api.patch("cluster.x-k8s.io/v1beta2", "Cluster", "prod", rig.namespace, label)
        rig.api.patch_status(*MACHINES, rig.name, rig.namespace, {"lastUpdated": f"2026-11-0{number + 1}T00:00:00Z"})
        rig.provider.status(rig.namespace, other=number, active=True)
    # Runs of one key follow each other: once this edit is seen, so is all before it.
    generation = rig.edit(priority=7)["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="the edit is seen")
    generation = other.edit(priority=7)["metadata"]["generation"]
    eventually(lambda: other.status["observedGeneration"] == generation, what="the edit is seen")
    # One for each edit.
    assert_writes(control_plane, mark, rig.namespace, {STATUS: 2})


@pytest.mark.contract("B4.6")
def test_changes_that_come_together_are_never_more_writes_than_changes(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create(enabled=False)
    rig.wait_phase("Disabled")
    # Events are written asynchronously and are not counted.
    eventually(lambda: rig.events("ScheduleDisabled"), what="the event of the phase")
    mark = control_plane.audit_log.mark()
    edits = 20
    for number in range(edits):
        generation = rig.edit(priority=number)["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="the last edit is seen")
    requests = written(control_plane, mark, rig.namespace)
    assert {event["objectRef"]["subresource"] for event in requests} == {"status"}
    codes = Counter(event["responseStatus"]["code"] for event in requests)
    # A write that lost the race against an edit is refused, and its key runs again.
    assert set(codes) <= {200, 409}
    assert 1 <= codes[200] <= edits


@pytest.mark.contract("B14.1")
def test_the_server_stores_a_period_whole(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.node_ready()
    rig.wait_condition("MachineReady", "True")
    assert set(rig.status["history"]["current"]) == {"wanted", "ready", "readySince"}
    rig.active(False)
    rig.wait_phase("Inactive")
    history = read_history(rig.status["history"])
    [period] = history.past()
    assert history.current is None
    assert period.wanted <= period.ready <= period.unwanted <= period.gone
    assert sum(month.handbacks for month in history.totals(period.gone).values()) == 1
