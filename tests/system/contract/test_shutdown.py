"""B1.9-B1.13, B1.20, B1.21: a machine that is not wanted any more, its grace, its drain, and what is left of it."""

from __future__ import annotations

import re
from datetime import datetime, timedelta
from typing import Any

import pytest

from controlplane import ControlPlane
from support import eventually
from support.machines import MACHINE
from support.measurements import writes
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig


def instant(text: str) -> datetime:
    return datetime.fromisoformat(text)


def start(rig: Rig, **spec: Any) -> dict[str, Any]:
    """A machine that is up; its status."""
    rig.create(**spec)
    rig.active(True)
    rig.wait_made()
    return rig.wait_phase("Active")


def versions(rig: Rig) -> list[str]:
    found = [rig.child(kind) for kind in CHILDREN]
    return [child["metadata"]["resourceVersion"] if child else "" for child in found]


@pytest.mark.contract("B1.9", "B1.21")
def test_wanted_again_during_grace_nothing_was_touched(rig: Rig) -> None:
    start(rig, gracefulShutdownTimeout="1h")
    before = versions(rig)
    rig.active(False)
    status = rig.wait_phase("ShuttingDown", "GracePeriodActive")
    begun, due = instant(status["shutdownRequestedTime"]), instant(status["nextCleanup"])
    assert due - begun == timedelta(hours=1)
    rig.active(True)
    status = rig.wait_phase("Active", "MachineCreated")
    assert "shutdownRequestedTime" not in status
    assert "nextCleanup" not in status
    assert versions(rig) == before


@pytest.mark.contract("B1.9", "B1.10")
def test_when_grace_is_over_the_machine_goes_and_in_between_nothing_is_written(
    rig: Rig, control_plane: ControlPlane
) -> None:
    start(rig, gracefulShutdownTimeout="3s")
    rig.hold_machine()
    mark = control_plane.audit_log.mark()
    rig.active(False)
    status = rig.wait_phase("ShuttingDown", "NodeDraining")
    assert "nextCleanup" not in status
    # On a busy host the grace period may end before the test polls, so check the event.
    [told] = eventually(lambda: rig.events("GracePeriodActive"), what="what was told of the grace")
    found = re.search(r"is kept until (\S+) ", told["note"])
    assert found is not None, told
    due = instant(found[1])
    assert due - instant(status["shutdownRequestedTime"]) == timedelta(seconds=3)

    def written() -> list[dict[str, Any]]:
        found = writes(control_plane, mark, rig.namespace)
        assert [event["verb"] for event in found] == ["patch", "patch", "delete"], "grace, its end, and the deletion"
        return found

    # A write is visible slightly before it is in the audit log.
    deletion = eventually(written, what="three writes")[2]
    assert instant(deletion["requestReceivedTimestamp"]) >= due


@pytest.mark.contract("B1.10", "B1.12")
def test_a_machine_out_of_schedule_is_deleted_and_then_what_is_left(rig: Rig) -> None:
    start(rig)
    rig.hold_machine()
    rig.active(False)
    rig.wait_phase("ShuttingDown", "NodeDraining")
    machine = rig.machine()["metadata"]
    assert machine["deletionTimestamp"]
    assert machine["finalizers"] == ["machine.cluster.x-k8s.io"], "in the background: no other finalizer was added"
    for kind in (BOOTSTRAP, INFRASTRUCTURE):
        child = rig.child(kind)
        assert child is not None
        assert "deletionTimestamp" not in child["metadata"], "deleting it now would switch Cluster API's drain off"
    rig.let_machine_go()
    rig.wait_gone()
    status = rig.wait_phase("Inactive", "ScheduleInactive")
    gone = ("machineRef", "bootstrapRef", "infrastructureRef", "shutdownRequestedTime", "nextCleanup", "nodeRef")
    assert [field for field in gone if field in status] == []
    assert rig.condition("Ready")["status"] == "True", "down on purpose is as wanted"


@pytest.mark.contract("B1.11")
def test_what_is_left_without_a_machine_is_deleted_at_once(rig: Rig) -> None:
    start(rig, gracefulShutdownTimeout="1h")
    held = {"metadata": {"finalizers": ["example.com/held"]}}
    rig.api.patch(*INFRASTRUCTURE, rig.name, rig.namespace, held)
    rig.active(False)
    rig.wait_phase("ShuttingDown", "GracePeriodActive")
    rig.api.delete(*MACHINES, rig.name, rig.namespace)
    status = rig.wait_phase("ShuttingDown", "DeletingLeftovers")
    assert "StandInMachine" in status["message"]
    left = rig.child(INFRASTRUCTURE)
    assert left is not None
    assert "deletionTimestamp" in left["metadata"]
    assert rig.child(BOOTSTRAP) is None
    rig.api.patch(*INFRASTRUCTURE, rig.name, rig.namespace, {"metadata": {"finalizers": None}})
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.wait_gone()


@pytest.mark.contract("B1.13", "B1.20")
def test_disabling_takes_grace_and_drain_and_ends_in_disabled(rig: Rig) -> None:
    start(rig, gracefulShutdownTimeout="1h")
    rig.hold_machine()
    rig.edit(enabled=False)
    status = rig.wait_phase("ShuttingDown", "GracePeriodActive")
    assert status["inSchedule"] is True, "the schedule wants it all the same"
    rig.wait_condition("Scheduled", "False", "ScheduleDisabled")
    assert "deletionTimestamp" not in rig.machine()["metadata"]
    # Shorten it only now: a busy host might miss a two-second grace period.
    rig.edit(gracefulShutdownTimeout="5s")
    rig.wait_phase("ShuttingDown", "NodeDraining")
    assert rig.child(BOOTSTRAP) is not None
    rig.let_machine_go()
    rig.wait_gone()
    rig.wait_phase("Disabled", "ScheduleDisabled")
    # Flips of the schedule change nothing here.
    rig.active(False)
    eventually(lambda: rig.status["inSchedule"] is False, what="the verdict is followed")
    assert rig.status["phase"] == "Disabled"


@pytest.mark.contract("B1.9", "B1.20")
def test_disabled_and_enabled_again_during_grace_nothing_was_touched(rig: Rig) -> None:
    start(rig, gracefulShutdownTimeout="1h")
    before = versions(rig)
    for _ in range(2):
        rig.edit(enabled=False)
        rig.wait_phase("ShuttingDown", "GracePeriodActive")
        rig.edit(enabled=True)
        status = rig.wait_phase("Active", "MachineCreated")
        assert "shutdownRequestedTime" not in status
    assert versions(rig) == before


@pytest.mark.contract("B1.21")
def test_grace_counts_from_when_down_was_first_wanted(rig: Rig) -> None:
    start(rig, gracefulShutdownTimeout="1h")
    rig.active(False)
    begun = rig.wait_phase("ShuttingDown", "GracePeriodActive")["shutdownRequestedTime"]
    # A different cause does not restart the grace period.
    rig.edit(enabled=False)
    rig.wait_condition("Scheduled", "False", "ScheduleDisabled")
    assert rig.status["shutdownRequestedTime"] == begun
    rig.active(True)
    eventually(lambda: rig.status["inSchedule"] is True, what="the verdict is followed")
    assert rig.status["shutdownRequestedTime"] == begun
    # An edited timeout moves the end and not the start.
    rig.edit(gracefulShutdownTimeout="2h")
    end = instant(begun) + timedelta(hours=2)
    eventually(lambda: instant(rig.status["nextCleanup"]) == end, what="the end is computed again")
    assert rig.status["shutdownRequestedTime"] == begun
    # A start in the future, left by a clock that was set back, begins anew; so does a missing one.
    rig.api.patch_status(*MACHINE, rig.name, rig.namespace, {"shutdownRequestedTime": "2099-01-01T00:00:00Z"})
    restarted = eventually(lambda: earlier(rig, "2099-01-01T00:00:00Z"), what="a start that has passed")
    assert instant(restarted) >= instant(begun)
    assert instant(rig.status["nextCleanup"]) - instant(restarted) == timedelta(hours=2)
    wiped = {"shutdownRequestedTime": None, "nextCleanup": None}
    rig.api.patch_status(*MACHINE, rig.name, rig.namespace, wiped)
    anew = eventually(lambda: rig.status["shutdownRequestedTime"], what="it starts now")
    assert instant(anew) >= instant(restarted)
    assert rig.status["phase"] == "ShuttingDown"
    assert "deletionTimestamp" not in rig.machine()["metadata"], "grace is never skipped"


def earlier(rig: Rig, limit: str) -> str:
    begun: str = rig.status.get("shutdownRequestedTime", limit)
    return begun if instant(begun) < instant(limit) else ""
