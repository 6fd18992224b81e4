"""B1.14-B1.16: the kill switch, and deletions that the server refuses."""

from __future__ import annotations

import pytest

from controlplane import ControlPlane
from controlplane.audit import select
from harness import MANAGER_USER
from support import eventually
from support.refusals import machines_refused
from support.rig import BOOTSTRAP, INFRASTRUCTURE, MACHINES, Rig

NO_DRAIN = (
    "machine.cluster.x-k8s.io/exclude-node-draining",
    "machine.cluster.x-k8s.io/exclude-wait-for-node-volume-detach",
)


def undrained(rig: Rig) -> bool:
    """The Machine is deleting, and Cluster API was told not to drain it."""
    metadata = rig.machine()["metadata"]
    annotations = metadata.get("annotations", {})
    return "deletionTimestamp" in metadata and all(name in annotations for name in NO_DRAIN)


@pytest.mark.contract("B1.14", "B1.15")
@pytest.mark.parametrize("when", ["while up", "during grace", "while draining"])
def test_killed_it_goes_at_once_without_grace_or_drain(rig: Rig, when: str) -> None:
    rig.create(gracefulShutdownTimeout="0s" if when == "while draining" else "1h")
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    rig.hold_machine()
    if when != "while up":
        rig.active(False)
        rig.wait_phase("ShuttingDown", "NodeDraining" if when == "while draining" else "GracePeriodActive")
        assert not undrained(rig)
    rig.edit(killSwitch=True)
    eventually(lambda: undrained(rig), what="deleted without drain")
    status = rig.wait_phase("ShuttingDown", "KillSwitchActivated")
    assert "nextCleanup" not in status
    rig.wait_condition("Scheduled", "False", "KillSwitchActivated")
    assert rig.child(BOOTSTRAP) is not None, "the Machine goes first"
    rig.let_machine_go()
    rig.wait_gone()
    status = rig.wait_phase("Terminated", "KillSwitchActivated")
    assert "shutdownRequestedTime" not in status
    assert rig.condition("Ready")["status"] == "True"
    # Cleared, the schedule decides again.
    rig.active(True)
    rig.edit(killSwitch=False)
    rig.wait_made()
    status = rig.wait_phase("Active", "MachineCreated")
    rig.assert_never_delayed()
    assert "replacements" not in status, "we did it ourselves"


@pytest.mark.contract("B1.14")
def test_killed_while_leftovers_remain_says_so_until_they_are_gone(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    held = {"metadata": {"finalizers": ["example.com/held"]}}
    rig.api.patch(*INFRASTRUCTURE, rig.name, rig.namespace, held)
    rig.edit(killSwitch=True)
    eventually(lambda: rig.child(MACHINES) is None and rig.child(BOOTSTRAP) is None, what="all but one are gone")
    status = rig.wait_phase("ShuttingDown", "KillSwitchActivated")
    eventually(lambda: "StandInMachine" in rig.status["message"], what="what it waits for is named")
    assert "machineRef" not in rig.status, status
    rig.api.patch(*INFRASTRUCTURE, rig.name, rig.namespace, {"metadata": {"finalizers": None}})
    rig.wait_phase("Terminated", "KillSwitchActivated")


@pytest.mark.contract("B1.15")
def test_killed_with_nothing_there_is_terminated_and_makes_nothing(rig: Rig) -> None:
    rig.create(killSwitch=True)
    rig.wait_phase("Terminated", "KillSwitchActivated")
    rig.active(True)
    eventually(lambda: rig.status["inSchedule"] is True, what="the verdict is followed")
    assert rig.status["phase"] == "Terminated"
    rig.wait_gone()
    rig.edit(killSwitch=False)
    rig.wait_made()
    rig.wait_phase("Active")


@pytest.mark.contract("B1.16")
def test_a_delete_that_is_refused_is_an_error_and_tried_again_on_a_relevant_change(
    rig: Rig, control_plane: ControlPlane
) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    words = "not before the audit"
    with machines_refused(rig.api, rig.namespace, "DELETE", words):
        mark = control_plane.audit_log.mark()

        def attempts() -> int:
            events = select(control_plane.audit(since=mark), user=MANAGER_USER, verbs="delete", resource="machines")
            return len(select(events, namespace=rig.namespace))

        rig.active(False)
        status = rig.wait_phase("Error", "MachineDeletionFailed")
        assert words in status["message"]
        assert f"delete machines.cluster.x-k8s.io {rig.namespace}/web" in status["message"], "the object"
        assert status["message"].endswith("; contact the owner of that admission rule"), "the remedy"
        assert rig.condition("Stalled")["status"] == "True"
        assert "shutdownRequestedTime" in status
        assert status["machineRef"]["uid"] == rig.machine()["metadata"]["uid"]
        assert attempts() == 1
        # An irrelevant change causes no retry.
        rig.node_ready()
        eventually(lambda: rig.status["ready"] is True, what="the Machine's change is mirrored")
        assert attempts() == 1
        # The kill switch is a new reason to try, and is refused as well.
        rig.edit(killSwitch=True)
        eventually(lambda: attempts() == 2, what="a second try, at once")
        rig.wait_phase("Error", "MachineDeletionFailed")
        rig.wait_condition("Scheduled", "False", "KillSwitchActivated")
    rig.edit(priority=51)
    rig.wait_gone()
    rig.wait_phase("Terminated", "KillSwitchActivated")
    assert rig.condition("Stalled") == {}


@pytest.mark.contract("B1.16")
def test_an_error_of_deletion_ends_when_the_machine_is_wanted_again(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    machine = rig.machine()["metadata"]["uid"]
    with machines_refused(rig.api, rig.namespace, "DELETE", "kept for the auditor"):
        rig.active(False)
        rig.wait_phase("Error", "MachineDeletionFailed")
        rig.active(True)
        status = rig.wait_phase("Active", "MachineCreated")
        assert "shutdownRequestedTime" not in status
        assert rig.condition("Stalled") == {}
    assert rig.machine()["metadata"]["uid"] == machine
