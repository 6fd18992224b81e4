"""B1.22, B1.23: the schedule that a held verdict belongs to, and its recovery after status is lost."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any

import pytest

from support import eventually
from support.machines import MACHINE
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig

SCHEDULE_REF = "5spot.finos.org/schedule-ref"


def start(rig: Rig, **spec: Any) -> list[str]:
    """A machine that is up; the uids of its objects."""
    rig.create(**spec)
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    return uids(rig)


def uids(rig: Rig) -> list[str]:
    found = [rig.child(kind) for kind in CHILDREN]
    return [
        child["metadata"]["uid"] if child and "deletionTimestamp" not in child["metadata"] else "" for child in found
    ]


def grace(status: dict[str, Any]) -> timedelta:
    begun, due = (datetime.fromisoformat(status[name]) for name in ("shutdownRequestedTime", "nextCleanup"))
    return due - begun


def wait_grace(rig: Rig) -> dict[str, Any]:
    def check() -> dict[str, Any]:
        status = rig.status
        assert status["phase"] == "ShuttingDown", status
        assert "nextCleanup" in status, status
        return status

    return eventually(check, what="a grace period")


def wipe(rig: Rig) -> None:
    """Remove the status, as a restore from a backup does."""
    rig.api.request("PATCH", status_path(rig), {"status": None}, content_type="application/merge-patch+json")


def status_path(rig: Rig) -> str:
    return f"/apis/{MACHINE[0]}/namespaces/{rig.namespace}/scheduledmachines/{rig.name}/status"


@pytest.mark.contract("B1.22")
def test_a_changed_reference_that_never_resolved_gives_five_minutes_at_least_and_a_warning(rig: Rig) -> None:
    before = start(rig, gracefulShutdownTimeout="0s")
    rig.edit(schedule=rig.provider.reference("misspelt"))
    status = wait_grace(rig)
    assert grace(status) == timedelta(minutes=5)
    assert (status["inSchedule"], status["spotSchedule"]["resolved"]) == (False, False)
    assert "active" not in status["spotSchedule"], "another reference does not inherit the verdict"
    assert status["spotSchedule"]["reference"]["name"] == "misspelt"
    rig.wait_condition("Ready", "False", "ProviderNotFound")
    warning = eventually(lambda: rig.events("ScheduleReferenceUnresolved"), what="a Warning")[0]
    assert warning["type"] == "Warning"
    assert f"{rig.provider.kind}/misspelt" in warning["note"]
    assert f"it is deleted at {status['nextCleanup']}" in warning["note"], "it tells when"
    # The schedule appears without a verdict, so it has still never resolved and the timer keeps running.
    rig.provider.create(rig.namespace, "misspelt")
    rig.wait_condition("SpotScheduleResolved", "False", "StatusActiveMissing")
    assert wait_grace(rig)["nextCleanup"] == status["nextCleanup"]
    assert len(rig.events("ScheduleReferenceUnresolved")) == 1
    rig.provider.status(rig.namespace, "misspelt", active=True)
    status = rig.wait_phase("Active", "MachineCreated")
    assert "nextCleanup" not in status
    assert uids(rig) == before
    # After it has resolved, an inactive verdict causes a normal shutdown.
    rig.provider.status(rig.namespace, "misspelt", active=False)
    rig.wait_gone()
    rig.wait_phase("Inactive", "ScheduleInactive")


@pytest.mark.contract("B1.22")
def test_a_longer_timeout_counts_and_the_old_reference_takes_it_back(rig: Rig) -> None:
    before = start(rig, gracefulShutdownTimeout="10m")
    rig.edit(schedule=rig.provider.reference("misspelt"))
    assert grace(wait_grace(rig)) == timedelta(minutes=10)
    rig.edit(schedule=rig.provider.reference())
    status = rig.wait_phase("Active", "MachineCreated")
    assert "shutdownRequestedTime" not in status
    assert status["spotSchedule"]["reference"]["name"] == "hours"
    assert uids(rig) == before


@pytest.mark.contract("B1.22")
def test_down_for_another_cause_besides_takes_the_usual_grace(rig: Rig) -> None:
    start(rig, gracefulShutdownTimeout="0s")
    rig.edit(schedule=rig.provider.reference("misspelt"))
    assert grace(wait_grace(rig)) == timedelta(minutes=5)
    rig.edit(enabled=False)
    rig.wait_gone()
    rig.wait_phase("Disabled")


@pytest.mark.contract("B1.22")
def test_a_changed_reference_that_resolves_inactive_takes_the_usual_grace(rig: Rig) -> None:
    start(rig, gracefulShutdownTimeout="0s")
    rig.provider.create(rig.namespace, "closed", active=False)
    rig.edit(schedule=rig.provider.reference("closed"))
    rig.wait_gone()
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert rig.events("ScheduleReferenceUnresolved") == []


@pytest.mark.contract("B1.22")
def test_a_reference_is_its_kind_and_name_and_not_its_version(rig: Rig) -> None:
    before = start(rig)
    rig.provider.delete(rig.namespace)
    rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotFound")
    generation = rig.edit(schedule=rig.provider.reference(version="v9"))["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="the edit is seen")
    status = rig.wait_phase("Active", "ProviderNotFound")
    assert status["spotSchedule"]["active"] is True, "held on"
    assert uids(rig) == before


@pytest.mark.contract("B1.23")
@pytest.mark.parametrize("annotation", ["as made", "taken away"])
def test_status_wiped_while_the_provider_is_unresolved_holds_the_machine(rig: Rig, annotation: str) -> None:
    before = start(rig)
    made = rig.machine()["metadata"]["annotations"][SCHEDULE_REF]
    assert made == f"{rig.provider.kind}/hours"
    rig.provider.delete(rig.namespace)
    rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotFound")
    if annotation == "taken away":
        note = {"metadata": {"annotations": {SCHEDULE_REF: None}}}
        rig.api.patch(*MACHINES, rig.name, rig.namespace, note)
    wipe(rig)
    status = rig.wait_phase("Active", "ProviderNotFound")
    assert status["inSchedule"] is True
    assert status["spotSchedule"]["active"] is True
    assert [status[f]["uid"] for f in ("machineRef", "bootstrapRef", "infrastructureRef")] == before
    assert uids(rig) == before
    assert "shutdownRequestedTime" not in status
    # The verdict is in status again and no longer needs to be inferred.
    other = {"metadata": {"annotations": {SCHEDULE_REF: "Other/other"}}}
    rig.api.patch(*MACHINES, rig.name, rig.namespace, other)
    rig.node_ready()
    rig.wait_condition("MachineReady", "True")
    assert rig.status["phase"] == "Active"
    assert uids(rig) == before


@pytest.mark.contract("B1.22", "B1.23")
def test_status_wiped_with_a_machine_made_for_another_reference_is_no_verdict(rig: Rig) -> None:
    before = start(rig, gracefulShutdownTimeout="0s")
    rig.provider.delete(rig.namespace)
    rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotFound")
    other = {"metadata": {"annotations": {SCHEDULE_REF: f"{rig.provider.kind}/other"}}}
    rig.api.patch(*MACHINES, rig.name, rig.namespace, other)
    # Watches lag independently: the lost status may be seen before the Machine's latest state.
    rig.wait_seen()
    wipe(rig)
    status = wait_grace(rig)
    assert status["inSchedule"] is False
    assert grace(status) == timedelta(minutes=5), "and so nobody is in a hurry"
    assert uids(rig) == before
    rig.provider.create(rig.namespace, active=True)
    rig.wait_phase("Active", "MachineCreated")
    assert uids(rig) == before


@pytest.mark.contract("B1.23")
def test_status_wiped_while_down_makes_nothing_and_finds_what_is_left(rig: Rig) -> None:
    start(rig)
    rig.hold_machine()
    rig.active(False)
    rig.wait_phase("ShuttingDown", "NodeDraining")
    rig.provider.delete(rig.namespace)
    rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotFound")
    # The Machine goes while nothing in status names the others.
    wipe(rig)
    rig.let_machine_go()
    eventually(lambda: rig.child(MACHINES) is None, what="the Machine is gone")
    rig.provider.create(rig.namespace, active=False)
    rig.wait_gone()
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert rig.child(BOOTSTRAP) is None
    assert rig.child(INFRASTRUCTURE) is None


@pytest.mark.contract("B1.23")
def test_a_verdict_without_a_reference_belongs_to_the_present_one(rig: Rig) -> None:
    rig.provider.delete(rig.namespace)
    rig.create()
    rig.wait_phase("Inactive", "ProviderNotFound")
    # As 5-Spot writes it.
    as_before = {"resolved": True, "active": True, "reason": "Resolved", "message": None, "reference": None}
    rig.api.patch_status(*MACHINE, rig.name, rig.namespace, {"spotSchedule": as_before})
    rig.wait_made()
    status = rig.wait_phase("Active", "ProviderNotFound")
    assert status["spotSchedule"]["active"] is True
    assert status["spotSchedule"]["reference"] == {"kind": rig.provider.kind, "name": "hours"}
    # From now on it has an owner, and another reference does not inherit it.
    rig.edit(schedule=rig.provider.reference("other"))
    assert wait_grace(rig)["inSchedule"] is False
