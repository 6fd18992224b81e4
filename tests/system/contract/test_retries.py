"""B1.7, B1.16, B1.22, B7.1: what happens by itself after a wait, with waits of seconds instead of minutes."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from typing import Any

import pytest

from controlplane import ControlPlane
from controlplane.audit import select
from fivespot.controllers.scheduledmachine import Timings
from harness import MANAGER_USER, install
from harness.providers import ProviderKind
from support import eventually, make_namespace
from support.manager import manager_in_process
from support.refusals import machine_quota, right_missing
from support.rig import BOOTSTRAP, INFRASTRUCTURE, MACHINES, Rig

TIMINGS = Timings(
    refusal_base=1.0,
    refusal_cap=4.0,
    refusal_jitter=0.1,
    # States that a test observes last long enough for a busy host.
    reference_grace=6.0,
    replacement_base=1.0,
    replacement_cap=3.0,
    replacement_reset=7.0,
)

Json = dict[str, Any]


@pytest.fixture(scope="module")
def plane(module_control_plane: Callable[..., ControlPlane]) -> ControlPlane:
    """A server without a manager."""
    plane = module_control_plane()
    install(plane)
    return plane


@pytest.fixture(scope="module")
def played(plane: ControlPlane) -> ProviderKind:
    kind = ProviderKind(plane.api, "Played")
    kind.install()
    return kind


@pytest.fixture
def rig(request: pytest.FixtureRequest, plane: ControlPlane, played: ProviderKind) -> Rig:
    """A namespace for this test. It is not deleted, so later managers see it too."""
    namespace = make_namespace(plane.api, request.node.name)
    played.create(namespace, active=False)
    return Rig(plane.api, namespace, provider=played)


@pytest.fixture
def quick(plane: ControlPlane) -> Iterator[None]:
    """A manager in this process, for which a minute is a second."""
    with manager_in_process(plane, TIMINGS):
        yield


def tries(plane: ControlPlane, since: int, rig: Rig, verb: str, resource: str) -> list[datetime]:
    """Return the times of the manager's attempts."""
    events = select(plane.audit(since=since), user=MANAGER_USER, verbs=verb, namespace=rig.namespace)
    return [datetime.fromisoformat(e["requestReceivedTimestamp"]) for e in select(events, resource=resource)]


@pytest.mark.contract("B1.7")
@pytest.mark.usefixtures("quick")
def test_a_refused_creation_is_tried_again_after_waits_that_double_up_to_a_limit(rig: Rig, plane: ControlPlane) -> None:
    machine_quota(rig.api, rig.namespace, 0)
    rig.create()
    rig.wait_phase("Inactive")
    mark = plane.audit_log.mark()
    rig.active(True)
    rig.wait_phase("Error", "MachineCreationFailed")
    made = eventually(lambda: at_least(5, tries(plane, mark, rig, "create", "machines")), 30, what="five tries")
    waits = [(after - before).total_seconds() for before, after in pairwise(made)]
    # Each is 1, 2, 4 and 4 seconds, less a tenth at most; how much later it comes depends on the machine.
    for wait, least in zip(waits, (0.9, 1.8, 3.6, 3.6), strict=False):
        assert wait >= least, waits
    machine_quota(rig.api, rig.namespace, 1)
    eventually(lambda: rig.child(MACHINES), 30, what="the Machine, without anybody's doing")
    rig.wait_phase("Active", "MachineCreated")
    for resource in ("standinbootstraps", "standinmachines"):
        assert len(tries(plane, mark, rig, "create", resource)) == 1, "what was made is kept for the next try"


def at_least(number: int, found: list[datetime]) -> list[datetime]:
    assert len(found) >= number, found
    return found


@pytest.mark.contract("B1.7")
@pytest.mark.usefixtures("quick")
def test_a_right_that_is_missing_is_named_and_its_return_is_found_out(rig: Rig) -> None:
    with right_missing(rig.api, "create", "infrastructure.cluster.x-k8s.io", "standinmachines") as restore:
        rig.create()
        rig.active(True)
        status = rig.wait_phase("Error", "MachineCreationFailed")
        assert f"create standinmachines.infrastructure.cluster.x-k8s.io {rig.namespace}/web" in status["message"]
        assert f'User "{MANAGER_USER}" cannot create resource "standinmachines"' in status["message"]
        assert "grant the right to the controller's ServiceAccount (see manifests/rbac)" in status["message"]
        assert rig.condition("Stalled")["status"] == "True"
        assert rig.child(MACHINES) is None, "a Machine whose objects are not there would never go"
        restore()
    rig.wait_made(30)
    rig.wait_phase("Active", "MachineCreated")
    assert rig.condition("Stalled") == {}


@pytest.mark.contract("B1.7")
@pytest.mark.usefixtures("quick")
def test_two_refusals_at_once_are_one_problem_that_is_reported_once(rig: Rig, plane: ControlPlane) -> None:
    rig.create()
    rig.wait_phase("Inactive")
    mark = plane.audit_log.mark()
    with (
        right_missing(rig.api, "create", "infrastructure.cluster.x-k8s.io", "standinmachines"),
        right_missing(rig.api, "create", "bootstrap.cluster.x-k8s.io", "standinbootstraps"),
    ):
        rig.active(True)
        assert "standinbootstraps" in rig.wait_phase("Error", "MachineCreationFailed")["message"], "the first of them"
        made = eventually(lambda: at_least(4, tries(plane, mark, rig, "create", "standinbootstraps")), 30)
        waits = [(after - before).total_seconds() for before, after in pairwise(made)]
        for wait, least in zip(waits, (0.9, 1.8, 3.6), strict=False):
            assert wait >= least, f"whichever is answered first, the wait grows: {waits}"
        assert len(tries(plane, mark, rig, "patch", "scheduledmachines")) == 1, "told once"
    rig.wait_made(30)


@pytest.mark.contract("B1.16")
@pytest.mark.usefixtures("quick")
def test_a_delete_without_the_right_is_tried_again_by_itself(rig: Rig, plane: ControlPlane) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    mark = plane.audit_log.mark()
    with right_missing(rig.api, "delete", "cluster.x-k8s.io", "machines") as restore:
        rig.active(False)
        status = rig.wait_phase("Error", "MachineDeletionFailed")
        assert f'User "{MANAGER_USER}" cannot delete resource "machines"' in status["message"]
        assert "grant the right" in status["message"]
        assert rig.condition("Stalled")["status"] == "True"
        eventually(lambda: at_least(2, tries(plane, mark, rig, "delete", "machines")), 30, what="a second try")
        assert rig.child(BOOTSTRAP) is not None
        assert rig.child(INFRASTRUCTURE) is not None
        restore()
    rig.wait_gone(30)
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert rig.condition("Stalled") == {}


@pytest.mark.contract("B1.16")
@pytest.mark.usefixtures("quick")
def test_leftovers_that_may_not_be_deleted_are_an_error_and_tried_again(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    with right_missing(rig.api, "delete", "bootstrap.cluster.x-k8s.io", "standinbootstraps") as restore:
        rig.edit(killSwitch=True)
        status = rig.wait_phase("Error", "MachineDeletionFailed")
        assert "delete standinbootstraps.bootstrap.cluster.x-k8s.io" in status["message"]
        eventually(lambda: rig.child(MACHINES) is None, what="the Machine is gone all the same")
        assert rig.child(BOOTSTRAP) is not None
        restore()
    rig.wait_gone(30)
    rig.wait_phase("Terminated", "KillSwitchActivated")


@pytest.mark.contract("B1.22")
@pytest.mark.usefixtures("quick")
def test_a_reference_that_does_not_resolve_in_time_takes_the_machine(rig: Rig, plane: ControlPlane) -> None:
    rig.create(gracefulShutdownTimeout="0s")
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    mark = plane.audit_log.mark()
    rig.edit(schedule=rig.provider.reference("misspelt"))

    def in_grace() -> dict[str, Any]:
        status = rig.status
        assert status["phase"] == "ShuttingDown"
        assert "nextCleanup" in status
        return status

    status = eventually(in_grace, what="a grace period")
    begun, due = (datetime.fromisoformat(status[name]) for name in ("shutdownRequestedTime", "nextCleanup"))
    assert due - begun == timedelta(seconds=TIMINGS.reference_grace)
    rig.wait_gone(30)
    status = rig.wait_phase("Inactive", "ProviderNotFound")
    assert status["inSchedule"] is False
    assert len(eventually(lambda: rig.events("ScheduleReferenceUnresolved"), what="a Warning")) == 1
    assert tries(plane, mark, rig, "delete", "machines")[0] >= due


def lose(rig: Rig) -> Json:
    """Make the Machine vanish; status once that was counted."""
    uid = rig.machine()["metadata"]["uid"]
    rig.api.delete(*MACHINES, rig.name, rig.namespace)

    def counted() -> Json:
        status = rig.status
        assert status["replacements"]["uid"] == uid, status
        assert "machineRef" not in status or status["machineRef"]["uid"] != uid, status
        return status

    return eventually(counted, what="the loss is counted")


def due(message: str, number: int) -> datetime:
    """Return the time at which the replacement of that number is announced for."""
    found = re.fullmatch(rf"replacement {number} is created at (\S+); each loss doubles the delay", message)
    assert found is not None, message
    return datetime.fromisoformat(found[1])


def announced_due(rig: Rig, number: int) -> datetime:
    """Return the announced time from the event, which outlives the wait itself."""
    notes = [event["note"] for event in rig.events("ReplacementDelayed")]
    [note] = [note for note in notes if note.startswith(f"replacement {number} ")] or [str(notes)]
    return due(note, number)


def noted(status: Json) -> datetime:
    return datetime.fromisoformat(status["replacements"]["lastTime"])


def wait_replaced(rig: Rig, not_before: datetime) -> None:
    eventually(lambda: rig.child(MACHINES), 30, what="a new Machine")
    made = datetime.fromisoformat(rig.machine()["metadata"]["creationTimestamp"])
    assert made >= not_before, "the server's clock and the manager's are the same here"
    rig.wait_phase("Active")


def report_ready(rig: Rig, *, ready: bool) -> None:
    """Report the Machine ready as Cluster API does, with the time of the change."""
    condition = {
        "type": "Ready",
        "status": "True" if ready else "False",
        "reason": "Ready" if ready else "NodeNotReady",
        "message": "",
        "lastTransitionTime": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
    }
    rig.api.patch_status(*MACHINES, rig.name, rig.namespace, {"conditions": [condition]})
    eventually(lambda: rig.status["ready"] is ready, what="it is mirrored")


@pytest.mark.contract("B7.1")
@pytest.mark.usefixtures("quick")
def test_each_replacement_waits_twice_as_long_until_readiness_has_lasted(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    assert "replacements" not in rig.status
    for number, seconds in enumerate((1, 2, 3, 3), start=1):
        status = lose(rig)
        assert status["replacements"]["count"] == number
        end = noted(status) + timedelta(seconds=seconds)
        said = eventually(lambda number=number: announced_due(rig, number), what="when it comes")  # type: ignore[misc]
        assert said == end, "doubled, up to the limit"
        assert status["phase"] == ("Active" if "machineRef" in status else "Pending")
        wait_replaced(rig, end)
    warnings = [event["note"] for event in rig.events("MachineLost")]
    told = {note.split("(")[1].split(")")[0] for note in warnings}
    assert len(told) == len(warnings) == 4, "one Warning for each Machine"

    # A flapping verdict neither resets the back-off nor adds to it.
    before = rig.status["replacements"]
    rig.active(False)
    rig.wait_gone()
    assert rig.wait_phase("Inactive")["replacements"] == before
    rig.active(True)
    rig.wait_made()
    assert rig.wait_phase("Active")["replacements"] == before

    # Brief readiness does not reset it either.
    report_ready(rig, ready=True)
    report_ready(rig, ready=False)
    until = time.monotonic() + TIMINGS.replacement_reset
    eventually(lambda: time.monotonic() > until, what="the time that readiness would have had to last")
    generation = rig.edit(priority=51)["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="a run after that")
    assert rig.status["replacements"] == before

    report_ready(rig, ready=True)
    assert rig.status["replacements"] == before, "not at once"
    eventually(lambda: "replacements" not in rig.status, 30, what="lasting readiness takes the brake off")
    status = lose(rig)
    assert status["replacements"]["count"] == 1
    wait_replaced(rig, noted(status) + timedelta(seconds=1))


@pytest.mark.contract("B7.1")
def test_the_backoff_outlives_the_manager_and_a_loss_during_its_absence_counts(rig: Rig, plane: ControlPlane) -> None:
    slow = replace(TIMINGS, replacement_base=10.0, replacement_cap=60.0)
    with manager_in_process(plane, slow):
        rig.create()
        rig.active(True)
        rig.wait_made()
        rig.wait_phase("Active")
    lost = rig.machine()["metadata"]["uid"]
    rig.api.delete(*MACHINES, rig.name, rig.namespace)
    eventually(lambda: rig.child(MACHINES) is None, what="the Machine is gone, and nobody sees it")
    with manager_in_process(plane, slow):
        status = rig.wait_phase("Pending", "ReplacementDelayed")
        assert (status["replacements"]["count"], status["replacements"]["uid"]) == (1, lost)
        end = due(status["message"], 1)
        eventually(lambda: rig.events("MachineLost"), what="the Warning is written before this manager ends")
    with manager_in_process(plane, slow):
        wait_replaced(rig, end)
        assert rig.status["replacements"] == status["replacements"], "counted once"
    assert len(rig.events("MachineLost")) == 1


@pytest.mark.contract("B7.1")
@pytest.mark.usefixtures("quick")
def test_the_backoff_is_on_for_whoever_deletes_machines_and_off_for_our_own_shutdown(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    for number, seconds in enumerate((1, 2), start=1):
        rig.hold_machine()
        rig.api.delete(*MACHINES, rig.name, rig.namespace)
        status = rig.wait_phase("ShuttingDown", "MachineDeleting")
        assert status["replacements"]["count"] == number
        end = noted(status) + timedelta(seconds=seconds)
        rig.let_machine_go()
        wait_replaced(rig, end)
    # The time spent deleting counts towards the back-off.
    rig.hold_machine()
    rig.api.delete(*MACHINES, rig.name, rig.namespace)
    status = rig.wait_phase("ShuttingDown", "MachineDeleting")
    # Kill switch set and cleared meanwhile: external deletions are counted, ours are not.
    rig.edit(killSwitch=True)
    rig.wait_phase("ShuttingDown", "KillSwitchActivated")
    rig.let_machine_go()
    rig.wait_phase("Terminated")
    rig.edit(killSwitch=False)
    wait_replaced(rig, noted(status) + timedelta(seconds=3))
    assert rig.status["replacements"]["count"] == 3
