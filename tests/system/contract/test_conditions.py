"""B4.3 and B4.4: the other conditions, and how conditions are kept."""

from __future__ import annotations

from typing import Any

import pytest

from support import eventually
from support.machines import MACHINE, bootstrap, infrastructure
from support.rig import MACHINES, Rig

HASH = "5spot.finos.org/template-hash"
LONG_AGO = "2020-02-02T02:02:02Z"


@pytest.mark.contract("B4.3")
def test_scheduled_names_the_verdict_and_who_decided(rig: Rig) -> None:
    rig.create()
    found = rig.wait_condition("Scheduled", "False", "ScheduleInactive")
    assert f"{rig.provider.kind}/hours" in found["message"]
    rig.active(True)
    found = rig.wait_condition("Scheduled", "True", "ScheduleActive")
    assert f"{rig.provider.kind}/hours" in found["message"]
    rig.edit(enabled=False)
    found = rig.wait_condition("Scheduled", "False", "ScheduleDisabled")
    assert "spec.enabled" in found["message"]
    rig.edit(killSwitch=True)
    found = rig.wait_condition("Scheduled", "False", "KillSwitchActivated")
    assert "spec.killSwitch" in found["message"]
    assert rig.status["inSchedule"] is True, "the verdict before precedence is shown beside it"


@pytest.mark.contract("B4.3")
def test_up_to_date_compares_the_machine_with_the_spec(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive")
    assert rig.condition("UpToDate") == {}, "there is no machine to compare"
    rig.active(True)
    rig.wait_made()
    rig.wait_condition("UpToDate", "True")
    for edit in (
        {"infrastructureSpec": infrastructure(spec={"size": "small"})},
        {"bootstrapSpec": bootstrap(spec={"version": "2"})},
        {"machineTemplate": {"labels": {"team": "a"}}},
        {"nodeDrainTimeout": "7m"},
    ):
        before = {field: rig.get()["spec"].get(field) for field in edit}
        rig.edit(**edit)
        found = rig.wait_condition("UpToDate", "False", "TemplateChanged")
        assert "next activation" in found["message"]
        rig.api.patch(
            *MACHINE,
            rig.name,
            rig.namespace,
            [_put_back(field, value) for field, value in before.items()],
            how="json",
        )
        rig.wait_condition("UpToDate", "True")
    rig.edit(priority=77, gracefulShutdownTimeout="1s")
    eventually(lambda: rig.status["observedGeneration"] == rig.get()["metadata"]["generation"], what="it is seen")
    assert rig.condition("UpToDate")["status"] == "True", "the machine is not made from these"
    rig.api.patch(*MACHINES, rig.name, rig.namespace, {"metadata": {"annotations": {HASH: None}}})
    rig.wait_condition("UpToDate", "Unknown", "NoTemplateHash")
    rig.active(False)
    rig.wait_phase("Inactive")
    assert rig.condition("UpToDate") == {}


def _put_back(field: str, value: Any) -> dict[str, Any]:
    change = {"op": "remove"} if value is None else {"op": "replace", "value": value}
    return {**change, "path": f"/spec/{field}"}


@pytest.mark.contract("B4.3")
def test_fields_that_are_kept_but_not_acted_on_are_listed_and_reported_once(rig: Rig) -> None:
    rig.create(killIfCommands=["java"], kata={"kind": "ConfigMap", "name": "kata"})
    found = rig.wait_condition("UnsupportedFields", "True")
    assert "killIfCommands" in found["message"]
    assert "kata" in found["message"]
    assert "kubeconfigSecretRef" not in found["message"]
    assert rig.get()["spec"]["killIfCommands"] == ["java"]
    rig.edit(kubeconfigSecretRef={"name": "kubeconfig"})
    eventually(lambda: "kubeconfigSecretRef" in rig.condition("UnsupportedFields")["message"], what="it is listed too")
    assert rig.wait_phase("Inactive")["phase"] == "Inactive", "and all else goes on"
    eventually(lambda: [e["type"] for e in rig.events("UnsupportedFields")] == ["Warning"], what="one Warning")
    rig.edit(killIfCommands=None, kata=None, kubeconfigSecretRef=None)
    eventually(lambda: rig.condition("UnsupportedFields") == {}, what="it goes")
    assert len(rig.events("UnsupportedFields")) == 1


@pytest.mark.contract("B4.4")
def test_a_conditions_time_moves_only_with_its_status(rig: Rig) -> None:
    rig.create(gracefulShutdownTimeout="1h")
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")
    begun = rig.get()["metadata"]["creationTimestamp"]
    assert all(c["lastTransitionTime"] >= begun for c in rig.status["conditions"])
    # Backdate the transition times: only a change of a condition's status may update them.
    _date_all(rig, LONG_AGO)
    rig.active(False)
    rig.wait_phase("ShuttingDown", "GracePeriodActive")
    times = _times(rig)
    assert times.pop("Scheduled") >= begun, "True became False"
    assert set(times.values()) == {LONG_AGO}, "Ready and Reconciling changed their reason and message alone"
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    rig.node_ready()
    rig.wait_condition("Ready", "True")
    times = _times(rig)
    assert min(times.pop("Scheduled"), times.pop("Ready"), times.pop("MachineReady")) >= begun
    assert set(times.values()) == {LONG_AGO}
    assert "Reconciling" not in times


@pytest.mark.contract("B4.4")
def test_observed_generation_is_that_of_the_spec_that_was_looked_at(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive")
    for priority in (1, 2):
        generation = rig.edit(priority=priority)["metadata"]["generation"]
        eventually(lambda generation=generation: rig.status["observedGeneration"] == generation, what="it is seen")  # type: ignore[misc]
        assert {c["observedGeneration"] for c in rig.status["conditions"]} == {generation}
    rig.active(True)
    rig.wait_phase("Active")
    assert rig.status["observedGeneration"] == generation, "no edit of the spec, no new generation"


@pytest.mark.contract("B4.4")
def test_conditions_of_other_writers_survive(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive")
    theirs = {
        "type": "example.com/Audited",
        "status": "False",
        "reason": "NotYet",
        "message": "somebody else's",
        "lastTransitionTime": LONG_AGO,
        "observedGeneration": 1,
    }
    conditions = [theirs, *rig.status["conditions"]]
    rig.api.patch_status(*MACHINE, rig.name, rig.namespace, {"conditions": conditions})
    rig.active(True)
    rig.wait_phase("Active", "MachineCreated")
    assert rig.condition("example.com/Audited") == theirs
    rig.active(False)
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert rig.condition("example.com/Audited") == theirs


def _times(rig: Rig) -> dict[str, str]:
    return {c["type"]: c["lastTransitionTime"] for c in rig.status["conditions"]}


def _date_all(rig: Rig, time: str) -> None:
    dated = [{**c, "lastTransitionTime": time} for c in rig.status["conditions"]]
    rig.api.patch_status(*MACHINE, rig.name, rig.namespace, {"conditions": dated})
