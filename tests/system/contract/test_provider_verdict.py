"""A2-A6, A8, A9, A11: provider verdicts, their precedence, and holding the last one."""

from __future__ import annotations

from typing import Any

import pytest

from controlplane import Api, ControlPlane
from controlplane.audit import WRITES, select
from harness import MANAGER_USER, ManagerProcess
from harness.providers import PROVIDER_GROUP, ProviderKind
from support import eventually, make_namespace
from support.measurements import total, writes
from support.rig import Rig

RESOLUTIONS = "fivespot_spot_schedule_resolutions_total"
RESOLUTION_ERRORS = "fivespot_spot_schedule_resolution_errors_total"


@pytest.mark.contract("A4", "A9")
def test_active_means_that_the_machine_exists_and_inactive_that_it_does_not(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert rig.condition("SpotScheduleResolved")["reason"] == "Resolved"
    rig.active(True)
    rig.wait_made()
    assert rig.wait_phase("Active", "MachineCreated")["inSchedule"] is True
    rig.wait_condition("SpotScheduleResolved", "True", "Resolved")
    rig.wait_condition("Scheduled", "True", "ScheduleActive")
    rig.active(False)
    rig.wait_gone()
    assert rig.wait_phase("Inactive", "ScheduleInactive")["inSchedule"] is False
    rig.wait_condition("SpotScheduleResolved", "True", "Resolved")


@pytest.mark.contract("A2", "A13")
def test_a_provider_of_another_namespace_decides_nothing(rig: Rig, api: Api) -> None:
    elsewhere = make_namespace(api, "elsewhere")
    rig.provider.create(elsewhere, active=True)
    twin = Rig(api, elsewhere, provider=rig.provider)
    rig.create()
    twin.create()
    twin.wait_made()
    rig.wait_phase("Inactive", "ScheduleInactive")
    # The object of the other namespace goes away and comes back, and only its own machine takes notice.
    before = rig.get()["metadata"]["resourceVersion"]
    rig.provider.delete(elsewhere)
    twin.wait_condition("SpotScheduleResolved", "False", "ProviderNotFound")
    rig.provider.create(elsewhere, active=False)
    twin.wait_gone()
    twin.wait_phase("Inactive")
    assert rig.get()["metadata"]["resourceVersion"] == before
    api.delete("v1", "Namespace", elsewhere)


@pytest.mark.contract("A3")
def test_what_is_shown_of_a_provider_is_its_ready_condition_generation_and_instant(
    rig: Rig, control_plane: ControlPlane
) -> None:
    since = control_plane.audit_log.mark()
    said: dict[str, Any] = {
        "active": True,
        "conditions": [
            {"type": "Other", "status": "False", "reason": "Noise", "message": "not for us"},
            {"type": "Ready", "status": "True", "reason": "WindowOpen", "message": "until six"},
        ],
        "observedGeneration": 1,
        "lastTransitionTime": "2026-11-01T06:00:00Z",
        "nextTransitionTime": "2099-11-01T18:00:00Z",
        "anything": {"else": ["is", "ignored", 1, None]},
    }
    rig.provider.status(rig.namespace, **said)
    rig.create()
    rig.wait_made()
    shown = rig.wait_phase("Active")["spotSchedule"]
    assert shown == {
        "resolved": True,
        "active": True,
        "reason": "Resolved",
        "message": "WindowOpen: until six",
        "providerGeneration": 1,
        "lastTransitionTime": "2026-11-01T06:00:00Z",
        "reference": {"kind": rig.provider.kind, "name": "hours"},
    }
    events = control_plane.audit(since=since)
    mine = select(events, user=MANAGER_USER, verbs=WRITES, group=PROVIDER_GROUP, namespace=rig.namespace)
    assert not mine, "a provider object is never written"
    assert writes(control_plane, since, rig.namespace), "the log would show a write"


@pytest.mark.contract("A3.2")
def test_a_change_of_shown_values_alone_waits_for_the_next_real_change(
    rig: Rig, manager: ManagerProcess, control_plane: ControlPlane
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    before = rig.get()["metadata"]["resourceVersion"]
    labels = {"namespace": rig.namespace, "kind": rig.provider.kind, "result": "inactive"}
    for number in range(4):
        seen = total(manager.metrics(), RESOLUTIONS, **labels)
        message = f"number {number}"
        condition = {"type": "Ready", "status": "True", "reason": "Words", "message": message}
        rig.provider.status(rig.namespace, conditions=[condition], observedGeneration=number)
        eventually(lambda seen=seen: total(manager.metrics(), RESOLUTIONS, **labels) > seen, what="an evaluation")  # type: ignore[misc]
    assert rig.get()["metadata"]["resourceVersion"] == before, "words alone are written once in five minutes"
    # An edit of its spec changes nothing that is read.
    rig.api.patch(rig.provider.api_version, rig.provider.kind, "hours", rig.namespace, {"spec": {"x": 1}})
    rig.active(True)
    rig.wait_made()
    shown = rig.wait_phase("Active")["spotSchedule"]
    assert (shown["message"], shown["providerGeneration"]) == ("Words: number 3", 3), "the newest value wins"
    flips = {"namespace": rig.namespace, "kind": rig.provider.kind}
    # The metric is updated on the write's response, which may come after the status is visible.
    eventually(
        lambda: total(manager.metrics(), "fivespot_spot_schedule_transitions_total", **flips) == 1, what="the counter"
    )


NOT_READY: dict[str, dict[str, Any]] = {
    "False": {"status": "False", "reason": "BadSpec", "message": "hour 25"},
    "Unknown": {"status": "Unknown", "reason": "NotSureYet"},
    "a word of its own": {"status": "Perhaps"},
    "in small letters": {"status": "true"},
    "no status": {"reason": "Nothing"},
    "null": {"status": None},
    "no text": {"status": True},
}


@pytest.mark.contract("A5")
def test_ready_absent_or_true_counts_and_anything_else_holds_the_verdict(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    machine = rig.machine()["metadata"]["uid"]
    for what, ready in NOT_READY.items():
        rig.provider.status(rig.namespace, active=False, conditions=[{"type": "Ready", **ready}])
        condition = rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotReady")
        assert f"{rig.provider.kind}/hours is not Ready" in condition["message"], what
        status = rig.status
        assert (status["phase"], status["inSchedule"]) == ("Active", True), what
        assert rig.condition("Ready")["reason"] == "ProviderNotReady", what
        assert rig.condition("Scheduled")["status"] == "True", what
        rig.provider.status(rig.namespace, active=True, conditions=[{"type": "Ready", "status": "True"}])
        rig.wait_condition("SpotScheduleResolved", "True", "Resolved")
    found = rig.machine()["metadata"]
    assert found["uid"] == machine, "not ready is not inactive"
    assert "deletionTimestamp" not in found
    rig.active(False)
    rig.wait_gone()


@pytest.mark.contract("A5", "A8")
def test_a_provider_that_was_never_ready_means_inactive(rig: Rig) -> None:
    # Use a schedule that never had a verdict; a lagging watch could still show the other's old one.
    unready = [{"type": "Ready", "status": "Unknown"}]
    rig.provider.create(rig.namespace, "never", active=True, conditions=unready)
    rig.create(schedule=rig.provider.reference("never"))
    rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotReady")
    status = rig.wait_phase("Inactive", "ProviderNotReady")
    assert status["inSchedule"] is False
    assert "active" not in status["spotSchedule"]
    rig.wait_gone()
    rig.provider.status(rig.namespace, "never", conditions=None)
    rig.wait_made()
    rig.wait_condition("SpotScheduleResolved", "True", "Resolved")


@pytest.mark.contract("A6")
def test_the_kill_switch_overrules_disabled_and_disabled_overrules_the_schedule(rig: Rig) -> None:
    rig.create(gracefulShutdownTimeout="0s")
    rig.active(True)
    rig.wait_made()
    rig.edit(enabled=False)
    rig.wait_gone()
    rig.wait_phase("Disabled", "ScheduleDisabled")
    rig.wait_condition("Scheduled", "False", "ScheduleDisabled")
    rig.edit(killSwitch=True)
    rig.wait_phase("Terminated", "KillSwitchActivated")
    rig.wait_condition("Scheduled", "False", "KillSwitchActivated")
    assert rig.status["inSchedule"] is True, "the verdict is shown as it was before precedence"
    # Enabling does not help against the switch: the phase stays what it is while the spec is seen.
    generation = rig.edit(enabled=True)["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="the edit is seen")
    assert rig.status["phase"] == "Terminated"
    assert rig.child(("cluster.x-k8s.io/v1beta2", "Machine")) is None
    rig.edit(killSwitch=False)
    rig.wait_made()
    rig.wait_phase("Active")


@pytest.mark.contract("A6")
def test_nothing_overrules_an_inactive_schedule(rig: Rig) -> None:
    rig.create(enabled=True, killSwitch=False)
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.edit(enabled=False)
    rig.wait_phase("Disabled", "ScheduleDisabled")
    rig.edit(enabled=True)
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.wait_gone()


@pytest.mark.contract("A6")
@pytest.mark.parametrize(
    ("edit", "phase"), [({"killSwitch": True}, "Terminated"), ({"enabled": False}, "Disabled")], ids=["kill", "disable"]
)
def test_precedence_holds_while_the_provider_is_unresolved(rig: Rig, edit: dict[str, Any], phase: str) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.provider.delete(rig.namespace)
    rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotFound")
    rig.edit(**edit)
    rig.wait_gone()
    rig.wait_phase(phase)
    rig.edit(enabled=True, killSwitch=False)
    rig.wait_made()
    assert rig.wait_phase("Active")["inSchedule"] is True, "the held verdict decides again"


@pytest.mark.contract("A8")
def test_a_provider_deleted_while_active_leaves_the_machine_and_says_so(rig: Rig, manager: ManagerProcess) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.node_ready()
    rig.wait_condition("Ready", "True", "MachineReady")
    machine = rig.machine()["metadata"]["uid"]
    rig.provider.delete(rig.namespace)
    condition = rig.wait_condition("SpotScheduleResolved", "False", "ProviderNotFound")
    assert f"{rig.provider.kind}/hours does not exist in namespace {rig.namespace}" in condition["message"]
    status = rig.wait_phase("Active", "ProviderNotFound")
    assert (status["inSchedule"], status["ready"]) == (True, True)
    assert rig.condition("Ready")["status"] == "False"
    assert rig.condition("MachineReady")["status"] == "True"
    held = {**status["spotSchedule"], "message": ""}
    reference = {"kind": rig.provider.kind, "name": "hours"}
    assert held == {
        "resolved": False,
        "active": True,
        "reason": "ProviderNotFound",
        "message": "",
        "reference": reference,
    }
    labels = {"namespace": rig.namespace, "kind": rig.provider.kind}
    metrics = manager.metrics()
    assert total(metrics, RESOLUTION_ERRORS, **labels, reason="ProviderNotFound") >= 1
    assert total(metrics, RESOLUTIONS, **labels, result="unresolved") >= 1
    assert total(metrics, "fivespot_scheduled_machines_unresolved", **labels, reason="ProviderNotFound") == 1
    eventually(lambda: [e["type"] for e in rig.events("ProviderNotFound")] == ["Warning"], what="a Warning")
    # Recreated without a verdict, the old one is still held under a new reason; a new verdict ends the hold.
    rig.provider.create(rig.namespace)
    rig.wait_condition("SpotScheduleResolved", "False", "StatusActiveMissing")
    assert rig.machine()["metadata"]["uid"] == machine
    before = total(manager.metrics(), RESOLUTION_ERRORS, **labels)
    rig.active(True)
    rig.wait_condition("SpotScheduleResolved", "True", "Resolved")
    rig.wait_condition("Ready", "True", "MachineReady")
    assert rig.machine()["metadata"]["uid"] == machine
    metrics = manager.metrics()
    assert total(metrics, "fivespot_scheduled_machines_unresolved", **labels) == 0
    assert total(metrics, RESOLUTION_ERRORS, **labels) == before
    assert total(metrics, RESOLUTIONS, **labels, result="active") >= 2
    eventually(lambda: [e["type"] for e in rig.events("Resolved")] == ["Normal"], what="the good news")


@pytest.mark.contract("A8")
def test_an_inactive_verdict_is_held_too(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.provider.status(rig.namespace, active=True, conditions=[{"type": "Ready", "status": "False"}])
    status = rig.wait_phase("Inactive", "ProviderNotReady")
    assert status["spotSchedule"]["active"] is False
    rig.wait_gone()


@pytest.mark.contract("A11")
def test_an_observed_generation_that_is_behind_is_shown_and_rejects_nothing(rig: Rig) -> None:
    provider: ProviderKind = rig.provider
    for number in range(3):
        rig.api.patch(provider.api_version, provider.kind, "hours", rig.namespace, {"spec": {"edit": number}})
    assert rig.api.get(provider.api_version, provider.kind, "hours", rig.namespace)["metadata"]["generation"] == 4
    provider.status(rig.namespace, active=True, observedGeneration=1)
    rig.create()
    rig.wait_made()
    status = rig.wait_phase("Active")
    assert status["spotSchedule"]["providerGeneration"] == 1
    rig.wait_condition("SpotScheduleResolved", "True", "Resolved")
    rig.active(False)
    rig.wait_gone()
