"""B2.3: what is to be deleted is never derived from spec, so that nothing leaks when a template's kind changes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from controlplane import Api, ControlPlane
from controlplane.audit import select
from harness import MANAGER_USER, ManagerProcess, install
from harness.providers import ProviderKind
from support import eventually, make_namespace
from support.children import (
    LABEL,
    OTHER_BOOTSTRAP,
    OTHER_INFRASTRUCTURE,
    UID,
    adopt,
    controller_reference,
    wait_absent,
    wait_present,
)
from support.machines import MACHINE, bootstrap, infrastructure, machine
from support.measurements import writes
from support.refusals import foreign
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig

Json = dict[str, Any]

OTHER_TEMPLATES = {
    "bootstrapSpec": bootstrap(kind="OtherBootstrap"),
    "infrastructureSpec": infrastructure(kind="OtherMachine"),
}
OLD_CHILDREN = (BOOTSTRAP, INFRASTRUCTURE)
NEW_CHILDREN = (OTHER_BOOTSTRAP, OTHER_INFRASTRUCTURE)


def lose_status(rig: Rig) -> None:
    """Remove the status, as a restore from a backup does."""
    nothing = dict.fromkeys(rig.status)
    rig.api.patch_status(*MACHINE, rig.name, rig.namespace, nothing)


@pytest.mark.contract("B2.3")
@pytest.mark.parametrize("when", ["while up", "while draining"])
def test_a_kind_that_changes_leaks_nothing(rig: Rig, when: str) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    old = {kind: rig.child(kind) for kind in OLD_CHILDREN}
    if when == "while draining":
        rig.active(False)
        rig.wait_phase("ShuttingDown", "NodeDraining")
    rig.edit(**OTHER_TEMPLATES)
    if when == "while up":
        rig.wait_condition("UpToDate", "False", "TemplateChanged")
        rig.wait_phase("Active", "MachineCreated")
        rig.active(False)
        rig.wait_phase("ShuttingDown", "NodeDraining")
    # Nothing is deleted or created until the Machine is gone.
    assert {kind: rig.child(kind) for kind in OLD_CHILDREN} == old
    wait_absent(rig, *NEW_CHILDREN)
    status = rig.status
    assert status["bootstrapRef"]["kind"] == "StandInBootstrap"
    assert status["infrastructureRef"]["kind"] == "StandInMachine"
    rig.let_machine_go()
    rig.wait_gone()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.active(True)
    wait_present(rig, MACHINES, *NEW_CHILDREN)
    rig.wait_phase("Active", "MachineCreated")
    wait_absent(rig, *OLD_CHILDREN)
    rig.active(False)
    wait_absent(rig, MACHINES, *NEW_CHILDREN)
    status = rig.wait_phase("Inactive", "ScheduleInactive")
    assert not {"machineRef", "bootstrapRef", "infrastructureRef"} & set(status)


@pytest.mark.contract("B1.5", "B2.3")
def test_wanted_again_after_a_change_of_kind_the_old_objects_go_before_new_ones_come(
    rig: Rig, control_plane: ControlPlane
) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    rig.active(False)
    rig.wait_phase("ShuttingDown", "NodeDraining")
    rig.edit(**OTHER_TEMPLATES)
    rig.active(True)
    rig.wait_phase("ShuttingDown", "MachineDeleting")
    mark = control_plane.audit_log.mark()
    rig.let_machine_go()
    wait_present(rig, MACHINES, *NEW_CHILDREN)
    wait_absent(rig, *OLD_CHILDREN)
    order = [
        (event["verb"], event["objectRef"]["resource"])
        for event in writes(control_plane, mark, rig.namespace)
        if event["objectRef"]["resource"] != "scheduledmachines"
    ]
    assert set(order[:2]) == {("delete", "standinbootstraps"), ("delete", "standinmachines")}
    assert order[2:4] == [("create", "otherbootstraps"), ("create", "machines")]


@pytest.mark.contract("B2.3")
def test_leftovers_that_neither_a_machine_nor_status_names_are_found_by_label(
    rig: Rig, control_plane: ControlPlane
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    uid = rig.get()["metadata"]["uid"]
    for attempt in range(2):
        mark = control_plane.audit_log.mark()
        for kind in NEW_CHILDREN:
            body = foreign(kind, rig.namespace, labels={LABEL: "web"}, annotations={UID: uid})
            rig.api.create(body)
        lose_status(rig)
        wait_absent(rig, *NEW_CHILDREN)
        rig.wait_phase("Inactive", "ScheduleInactive")
        deleted = select(writes(control_plane, mark, rig.namespace), verbs="delete")
        assert {e["objectRef"]["resource"] for e in deleted} == {"otherbootstraps", "othermachines"}, attempt
    # The search runs once per lost status.
    mark = control_plane.audit_log.mark()
    rig.edit(priority=7)
    generation = rig.get()["metadata"]["generation"]
    eventually(lambda: rig.status["observedGeneration"] == generation, what="the edit was seen")
    assert not select(control_plane.audit(since=mark), user=MANAGER_USER, verbs="list", namespace=rig.namespace)


# A manager that was away --------------------------------------------------------------------------------------------


class Away:
    """Machines on a server of their own, prepared while no manager runs."""

    def __init__(self, plane: ControlPlane) -> None:
        self.api: Api = plane.api
        self.provider = ProviderKind(plane.api, "Played")
        self.provider.install()

    def rig(self, what: str, *, active: bool) -> Rig:
        namespace = make_namespace(self.api, what)
        self.provider.create(namespace, active=active)
        return Rig(self.api, namespace, provider=self.provider)

    def taken_over(self, what: str, **spec: Any) -> Rig:
        """A machine that is up, with all that 5-Spot leaves of it, and no more."""
        rig = self.rig(what, active=True)
        body = machine("web", rig.namespace, schedule=self.provider.reference(), **spec)
        # Cluster API's finalizer is on the Machine, 5-Spot's is the same as ours.
        body["metadata"]["finalizers"] = ["5spot.finos.org/scheduledmachine"]
        owner = self.api.create(body)
        label = {LABEL: "web", "cluster.x-k8s.io/cluster-name": "prod"}
        for kind in OLD_CHILDREN:
            self.api.create(foreign(kind, rig.namespace, labels=label))
        made = foreign(MACHINES, rig.namespace, labels=label, ownerReferences=[controller_reference(owner)])
        for field, kind in (("configRef", BOOTSTRAP), ("infrastructureRef", INFRASTRUCTURE)):
            reference = {"apiGroup": kind[0].partition("/")[0], "kind": kind[1], "name": "web"}
            if field == "configRef":
                made["spec"]["bootstrap"] = {field: reference}
            else:
                made["spec"][field] = reference
        self.api.create(made)
        rig.hold_machine()
        places = {
            field: {"apiVersion": kind[0], "kind": kind[1], "name": "web", "namespace": rig.namespace}
            for field, kind in zip(("machineRef", "bootstrapRef", "infrastructureRef"), CHILDREN, strict=True)
        }
        resolved = {"resolved": True, "active": True, "reason": "Resolved"}
        status = {"phase": "Active", "message": "Machine is active", "spotSchedule": resolved, **places}
        self.api.patch_status(*MACHINE, "web", rig.namespace, status)
        return rig


NO_DRAIN = {
    "machine.cluster.x-k8s.io/exclude-node-draining",
    "machine.cluster.x-k8s.io/exclude-wait-for-node-volume-detach",
}


@pytest.mark.contract("B2.2", "B2.3", "B2.5")
def test_machines_of_5_spot_are_taken_over_and_lost_ones_are_cleaned_up(
    own_control_plane: Callable[..., ControlPlane],
) -> None:
    plane = own_control_plane()
    install(plane)
    away = Away(plane)
    # B2.2: ours by label and by being referred to, without our mark.
    drained = away.taken_over("drained", nodeDrainTimeout="90s", gracefulShutdownTimeout="0s")
    at_once = away.taken_over("at-once", nodeDrainTimeout="0s", gracefulShutdownTimeout="0s")
    wiped = away.taken_over("wiped", gracefulShutdownTimeout="0s")
    lose_status(wiped)
    up = away.rig("up", active=True)
    down = away.rig("down", active=True)
    with ManagerProcess(plane) as manager:
        for rig in (up, down):
            rig.create()
            rig.wait_made()
        kept = {rig.namespace: rig.machine()["metadata"]["uid"] for rig in (drained, at_once, wiped)}
        for rig in (drained, at_once, wiped):
            rig.wait_condition("UpToDate", "Unknown", "NoTemplateHash")
            status = rig.wait_phase("Active", "MachineCreated")
            for field, kind in zip(("machineRef", "bootstrapRef", "infrastructureRef"), CHILDREN, strict=True):
                child = rig.child(kind)
                assert child is not None
                assert status[field]["uid"] == child["metadata"]["uid"], "taken over as it is"
        manager.kill()
        # Status lost, Machine lost, and the template names other kinds by now.
        for rig in (up, down):
            rig.edit(**OTHER_TEMPLATES)
            lose_status(rig)
            rig.api.delete(*MACHINES, "web", rig.namespace)
        down.active(False)
        mark = plane.audit_log.mark()
        manager.start()
        wait_absent(up, *OLD_CHILDREN, timeout=30)
        wait_present(up, MACHINES, *NEW_CHILDREN)
        wait_absent(down, MACHINES, *OLD_CHILDREN, timeout=30)
        down.wait_phase("Inactive", "ScheduleInactive")
        for rig in (drained, at_once, wiped):
            assert rig.machine()["metadata"]["uid"] == kept[rig.namespace]
            assert writes(plane, mark, rig.namespace) == [], "a restart changes nothing"
            adopt(rig)
            rig.active(False)
            rig.wait_phase("ShuttingDown", "NodeDraining")
        # B2.5: drain settings are patched in before the DELETE, because 5-Spot set none.
        seconds = {drained: 90, wiped: 300}
        for rig in (drained, at_once, wiped):
            sent = select(writes(plane, mark, rig.namespace), resource="machines")
            assert [event["verb"] for event in sent] == ["patch", "delete"]
            found = rig.machine()
            annotations = set(found["metadata"].get("annotations", {}))
            limits = found["spec"].get("deletion", {})
            if rig is at_once:
                assert annotations >= NO_DRAIN
                assert "nodeDrainTimeoutSeconds" not in limits
            else:
                assert not annotations & NO_DRAIN
                limit = seconds[rig]
                assert (limits["nodeDrainTimeoutSeconds"], limits["nodeVolumeDetachTimeoutSeconds"]) == (limit, limit)
            rig.let_machine_go()
        for rig in (drained, at_once, wiped):
            rig.wait_gone(30)
            rig.wait_phase("Inactive", "ScheduleInactive")
        assert manager.exit_code is None
