"""B2.5 and B2.6 as far as a server without Cluster API shows them: what the Machine is told about draining."""

from __future__ import annotations

from typing import Any

import pytest

from controlplane import ControlPlane
from controlplane.audit import select
from support import eventually
from support.measurements import writes
from support.rig import BOOTSTRAP, INFRASTRUCTURE, MACHINES, Rig

NO_DRAIN = {
    "machine.cluster.x-k8s.io/exclude-node-draining",
    "machine.cluster.x-k8s.io/exclude-wait-for-node-volume-detach",
}
HOOK = "pre-drain.delete.hook.machine.cluster.x-k8s.io/backup"


def told(rig: Rig) -> tuple[set[str], dict[str, Any]]:
    """The annotations against draining that the Machine carries, and its limits."""
    machine = rig.machine()
    return NO_DRAIN & set(machine["metadata"].get("annotations", {})), machine["spec"].get("deletion", {})


@pytest.mark.contract("B2.5")
@pytest.mark.parametrize(("timeout", "seconds"), [("45s", 45), ("5m", 300), ("2h", 7200), ("24h", 86400)])
def test_the_drain_timeout_is_on_the_machine_from_its_creation(rig: Rig, timeout: str, seconds: int) -> None:
    rig.create(nodeDrainTimeout=timeout)
    rig.active(True)
    rig.wait_made()
    annotations, limits = told(rig)
    assert annotations == set()
    assert (limits["nodeDrainTimeoutSeconds"], limits["nodeVolumeDetachTimeoutSeconds"]) == (seconds, seconds)


@pytest.mark.contract("B2.5")
@pytest.mark.parametrize("timeout", ["0s", "0m", "00h"])
def test_a_timeout_of_nothing_means_that_nothing_is_drained(
    rig: Rig, control_plane: ControlPlane, timeout: str
) -> None:
    rig.create(nodeDrainTimeout=timeout)
    rig.active(True)
    rig.wait_made()
    annotations, limits = told(rig)
    assert annotations == NO_DRAIN
    assert not {"nodeDrainTimeoutSeconds", "nodeVolumeDetachTimeoutSeconds"} & set(limits), "0 would mean no limit"
    rig.hold_machine()
    mark = control_plane.audit_log.mark()
    rig.active(False)
    status = rig.wait_phase("ShuttingDown", "NodeDraining")
    assert "without drain" in status["message"]
    sent = eventually(lambda: select(writes(control_plane, mark, rig.namespace), resource="machines"))
    assert [event["verb"] for event in sent] == ["delete"], "said when it was made, not again"


@pytest.mark.contract("B2.5")
def test_an_edited_timeout_reaches_the_machine_before_its_deletion(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create(nodeDrainTimeout="2m")
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    rig.edit(nodeDrainTimeout="90s")
    rig.wait_condition("UpToDate", "False", "TemplateChanged")
    mark = control_plane.audit_log.mark()
    rig.active(False)
    rig.wait_phase("ShuttingDown", "NodeDraining")

    def verbs() -> list[str]:
        return [e["verb"] for e in select(writes(control_plane, mark, rig.namespace), resource="machines")]

    eventually(lambda: verbs() == ["patch", "delete"], what="the patch, then the deletion")
    assert told(rig) == (set(), {"nodeDrainTimeoutSeconds": 90, "nodeVolumeDetachTimeoutSeconds": 90})
    assert "1 min 30 s" in rig.status["message"]


def undrained(rig: Rig) -> bool:
    metadata = rig.machine()["metadata"]
    return "deletionTimestamp" in metadata and set(metadata.get("annotations", {})) >= NO_DRAIN


@pytest.mark.contract("B2.6")
@pytest.mark.parametrize("when", ["while up", "while draining"])
def test_killed_one_patch_takes_the_drain_away_and_hooks_are_respected(
    rig: Rig, control_plane: ControlPlane, when: str
) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    rig.api.patch(*MACHINES, "web", rig.namespace, {"metadata": {"annotations": {HOOK: "backup-operator"}}})
    # Otherwise the patch may name an older version first, and be one of two.
    rig.wait_seen()
    if when == "while draining":
        rig.active(False)
        rig.wait_phase("ShuttingDown", "NodeDraining")
    mark = control_plane.audit_log.mark()
    rig.edit(killSwitch=True)
    rig.wait_phase("ShuttingDown", "KillSwitchActivated")
    eventually(lambda: undrained(rig), what="deleting, and not to be drained")
    sent = select(writes(control_plane, mark, rig.namespace), resource="machines")
    assert [event["verb"] for event in sent] == (["patch", "delete"] if when == "while up" else ["patch"])
    # Cluster API reports that it waits for the hook; its owner does not matter here.
    waiting = {
        "type": "Deleting",
        "status": "True",
        "reason": "WaitingForPreDrainHook",
        "message": f"waiting for hook {HOOK}",
        "lastTransitionTime": "2026-11-01T00:00:00Z",
    }
    rig.api.patch_status(*MACHINES, "web", rig.namespace, {"conditions": [waiting]})
    eventually(lambda: HOOK in rig.status["message"], what="the message names what it waits for")
    assert rig.machine()["metadata"]["annotations"][HOOK] == "backup-operator"
    for kind in (BOOTSTRAP, INFRASTRUCTURE):
        child = rig.child(kind)
        assert child is not None
        assert "deletionTimestamp" not in child["metadata"], "Cluster API still needs it"
    sent = select(writes(control_plane, mark, rig.namespace), resource="machines")
    assert len(select(sent, verbs="patch")) == 1
    rig.let_machine_go()
    rig.wait_gone()
    rig.wait_phase("Terminated", "KillSwitchActivated")
