"""B2.2: which objects are ours, and that everything else is never touched."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from controlplane import ControlPlane
from controlplane.audit import select
from harness import MANAGER_USER
from support import eventually
from support.children import LABEL, OTHER_INFRASTRUCTURE, UID, controller_reference, wait_read
from support.measurements import writes
from support.refusals import foreign
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig

Json = dict[str, Any]


@pytest.mark.contract("B2.2")
@pytest.mark.parametrize("change", [None, "somebody-else"], ids=["lost", "changed"])
def test_a_label_that_was_lost_is_put_back(rig: Rig, control_plane: ControlPlane, change: str | None) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    uid = rig.machine()["metadata"]["uid"]
    mark = control_plane.audit_log.mark()
    labels = {LABEL: change, "kept": "yes"}
    rig.api.patch(*MACHINES, "web", rig.namespace, {"metadata": {"labels": labels}})
    eventually(lambda: rig.machine()["metadata"]["labels"].get(LABEL) == "web", what="the label is back")
    metadata = rig.machine()["metadata"]
    assert metadata["uid"] == uid, "a Machine is ours by its owner, whatever its labels say"
    assert metadata["labels"]["kept"] == "yes"
    patches = select(writes(control_plane, mark, rig.namespace), resource="machines")
    assert [event["verb"] for event in patches] == ["patch"]


def another(rig: Rig) -> Json:
    """An object of the namespace that can own others."""
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "other", "namespace": rig.namespace}}
    return rig.api.create(body)


def marks(rig: Rig, which: str) -> Json:
    """Metadata that looks like ours and is not enough."""
    label = {LABEL: "web", "cluster.x-k8s.io/cluster-name": "prod"}
    uid = rig.get()["metadata"]["uid"]
    found: dict[str, Json] = {
        "nothing": {},
        "our labels": {"labels": label},
        "the mark of another": {"labels": label, "annotations": {UID: "5b7c1f0e-0000-4000-8000-000000000000"}},
        "our mark but another controller": {
            "labels": label,
            "annotations": {UID: uid},
            "ownerReferences": [controller_reference(another(rig))],
        },
    }
    return found[which]


@pytest.mark.contract("B2.2")
@pytest.mark.parametrize("kind", [BOOTSTRAP, INFRASTRUCTURE], ids=["bootstrap", "infrastructure"])
@pytest.mark.parametrize("which", ["nothing", "our labels", "the mark of another", "our mark but another controller"])
def test_a_foreign_bootstrap_or_infrastructure_object_is_never_touched(
    rig: Rig, control_plane: ControlPlane, kind: tuple[str, str], which: str
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    before = rig.api.create(foreign(kind, rig.namespace, **marks(rig, which)))
    mark = control_plane.audit_log.mark()
    rig.active(True)
    rig.wait_phase("Error", "MachineCreationFailed")
    rig.edit(killSwitch=True)
    rig.wait_phase("Terminated", "KillSwitchActivated")
    rig.delete()
    eventually(lambda: rig.find() is None, what="the ScheduledMachine is gone")
    assert rig.child(kind) == before
    # If the manager sees the flip before the foreign object, it may attempt one creation.
    tried = select(writes(control_plane, mark, rig.namespace), resource=f"{kind[1].lower()}s")
    assert {(event["verb"], event["responseStatus"]["code"]) for event in tried} <= {("create", 409)}


@pytest.mark.contract("B2.2")
@pytest.mark.parametrize("which", ["nothing", "our labels", "our mark but another controller"])
def test_a_foreign_machine_is_never_touched(rig: Rig, control_plane: ControlPlane, which: str) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    before = rig.api.create(foreign(MACHINES, rig.namespace, **marks(rig, which)))
    # Where the flip is seen first, children are made before the name turns out to be taken.
    wait_read(rig, MACHINES)
    mark = control_plane.audit_log.mark()
    rig.active(True)
    status = rig.wait_phase("Error", "MachineCreationFailed")
    assert "machineRef" not in status, "it is not shown as ours"
    # A change to the foreign object triggers a reconcile, which still leaves it alone.
    before = rig.api.patch(*MACHINES, "web", rig.namespace, {"metadata": {"labels": {"seen": "yes"}}})
    rig.edit(killSwitch=True)
    rig.wait_phase("Terminated", "KillSwitchActivated")
    rig.delete()
    eventually(lambda: rig.find() is None, what="the ScheduledMachine is gone")
    assert rig.child(MACHINES) == before
    resources = {event["objectRef"]["resource"] for event in writes(control_plane, mark, rig.namespace)}
    assert resources == {"scheduledmachines"}


@pytest.mark.contract("B2.2")
def test_what_a_living_machine_uses_that_is_not_ours_is_left_alone_though_it_has_our_mark(
    rig: Rig, control_plane: ControlPlane
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    uid = rig.get()["metadata"]["uid"]
    stranger = rig.api.create(foreign(MACHINES, rig.namespace))
    mark = control_plane.audit_log.mark()
    # Controlled by a Machine that lives; the garbage collector would take it otherwise, and prove nothing.
    owners = [controller_reference(stranger)]
    rig.api.create(foreign(INFRASTRUCTURE, rig.namespace, annotations={UID: uid}, ownerReferences=owners))
    rig.api.create(foreign(BOOTSTRAP, rig.namespace, annotations={UID: uid}))
    eventually(lambda: rig.child(BOOTSTRAP) is None, what="what nothing uses is gone")
    deleted = select(writes(control_plane, mark, rig.namespace), verbs="delete", user=MANAGER_USER)
    assert {event["objectRef"]["resource"] for event in deleted} == {"standinbootstraps"}
    assert rig.child(INFRASTRUCTURE) is not None
    assert rig.child(MACHINES) == stranger


@pytest.fixture
def neighbour(rig: Rig) -> Iterator[Rig]:
    """A second ScheduledMachine of the same schedule."""
    other = rig.named("neighbour")
    other.create()
    yield other
    other.delete(missing_ok=True)


@pytest.mark.contract("B2.2")
def test_what_belongs_to_a_namesake_of_before_is_not_inherited(
    rig: Rig, neighbour: Rig, control_plane: ControlPlane
) -> None:
    rig.create()
    rig.active(True)
    for each in (rig, neighbour):
        each.wait_made()
    old = {kind: rig.child(kind) for kind in (BOOTSTRAP, INFRASTRUCTURE)}
    # Restored from a backup under the same name: a new uid, and objects that carry the old one.
    orphans = []
    for kind, child in old.items():
        assert child is not None
        metadata = {"labels": child["metadata"]["labels"], "annotations": child["metadata"]["annotations"]}
        orphans.append(foreign(kind, rig.namespace, **metadata))
    rig.delete()
    eventually(lambda: rig.find() is None, what="the ScheduledMachine is gone")
    rig.wait_gone()
    made = [rig.api.create(body) for body in orphans]
    rig.create()
    rig.wait_phase("Error", "MachineCreationFailed")
    assert rig.child(MACHINES) is None
    assert [rig.child(kind) for kind in old] == made
    assert all(neighbour.child(kind) is not None for kind in CHILDREN), "nobody else is affected"
    assert neighbour.wait_phase("Active")["machineRef"]["name"] == "neighbour"


@pytest.mark.contract("B2.2")
def test_other_kinds_under_the_name_with_our_label_alone_are_left_alone(
    rig: Rig, control_plane: ControlPlane, drop_status: Callable[[Rig], None]
) -> None:
    theirs = rig.api.create(foreign(OTHER_INFRASTRUCTURE, rig.namespace, labels={LABEL: "web"}))
    rig.create()
    rig.active(True)
    rig.wait_made()
    mark = control_plane.audit_log.mark()
    rig.active(False)
    rig.wait_gone()
    rig.wait_phase("Inactive", "ScheduleInactive")
    # Not even by the search for what is left after a loss of status.
    drop_status(rig)
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert select(control_plane.audit(since=mark), user=MANAGER_USER, verbs="list", resource="othermachines")
    assert rig.child(OTHER_INFRASTRUCTURE) == theirs


@pytest.fixture
def drop_status() -> Callable[[Rig], None]:
    """Loses the status of a ScheduledMachine, as a restore from a backup does."""

    def drop(rig: Rig) -> None:
        nothing = dict.fromkeys(rig.status)
        rig.api.patch_status("5spot.finos.org/v1beta1", "ScheduledMachine", rig.name, rig.namespace, nothing)

    return drop
