"""B2.4: which templates are taken, and when a change of one counts."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from typing import Any

import pytest

from controlplane import ApiError, ControlPlane
from controlplane.audit import select
from support import eventually
from support.children import CRD, InfrastructureKind, wait_absent, wait_present
from support.machines import bootstrap, infrastructure
from support.measurements import writes
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig

Json = dict[str, Any]


@pytest.fixture
def own_kind(rig: Rig) -> Iterator[InfrastructureKind]:
    """An infrastructure kind of this test's own, not installed yet."""
    kind = InfrastructureKind(rig.api, f"Own{secrets.token_hex(3).capitalize()}Machine")
    yield kind
    kind.remove()


def nothing_created(plane: ControlPlane, mark: int, namespace: str) -> bool:
    return not select(writes(plane, mark, namespace), verbs="create")


def refused(rig: Rig, *words: str) -> Json:
    """Wait until the refusal to create says all these words; the status."""

    def told() -> Json:
        status = rig.wait_phase("Error", "MachineCreationFailed")
        for word in words:
            assert word in status["message"], status["message"]
        return status

    return eventually(told, what=f"refused because of {words}")


@pytest.mark.contract("B2.4")
def test_a_kind_without_the_contract_label_is_refused_before_anything_is_created(
    rig: Rig, control_plane: ControlPlane
) -> None:
    mark = control_plane.audit_log.mark()
    rig.create(infrastructureSpec=infrastructure(kind="UnlabelledMachine"))
    rig.active(True)
    name = "unlabelledmachines.infrastructure.cluster.x-k8s.io"
    refused(rig, name, "no Cluster API contract label", "cluster.x-k8s.io/v1beta2")
    assert rig.condition("Stalled")["status"] == "True"
    assert nothing_created(control_plane, mark, rig.namespace)
    # The cure is another kind, and it works at once.
    rig.edit(infrastructureSpec=infrastructure())
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")
    assert rig.condition("Stalled") == {}


@pytest.mark.contract("B2.4")
def test_kinds_that_are_installed_and_labelled_later_are_used_at_once(
    rig: Rig, control_plane: ControlPlane, own_kind: InfrastructureKind
) -> None:
    mark = control_plane.audit_log.mark()
    rig.create(infrastructureSpec=own_kind.spec)
    rig.active(True)
    refused(rig, own_kind.kind, "not installed")
    assert rig.condition("Stalled")["status"] == "True"
    own_kind.install(labelled=False)
    refused(rig, own_kind.name, "no Cluster API contract label")
    assert nothing_created(control_plane, mark, rig.namespace)
    own_kind.label()
    wait_present(rig, MACHINES, BOOTSTRAP, own_kind.resource)
    rig.wait_phase("Active", "MachineCreated")
    rig.active(False)
    wait_absent(rig, MACHINES, BOOTSTRAP, own_kind.resource)
    rig.wait_phase("Inactive", "ScheduleInactive")
    # Removed with its objects while the machine is not there, it is missed again when it is wanted.
    own_kind.remove()
    eventually(lambda: rig.api.find(*CRD, own_kind.name) is None, what="it is not served")
    rig.active(True)
    refused(rig, own_kind.kind)


@pytest.mark.contract("B2.4")
@pytest.mark.parametrize(
    ("templates", "words"),
    [
        (
            {"infrastructureSpec": infrastructure("infrastructure.cluster.x-k8s.io/v9")},
            ("StandInMachine (infrastructure.cluster.x-k8s.io/v9)", "version v9 is not served", "v1beta1"),
        ),
        (
            {"bootstrapSpec": bootstrap("bootstrap.cluster.x-k8s.io/v9")},
            ("StandInBootstrap (bootstrap.cluster.x-k8s.io/v9)", "version v9 is not served", "v1beta1"),
        ),
        ({"bootstrapSpec": bootstrap(kind="NoSuchBootstrap")}, ("NoSuchBootstrap", "not installed")),
    ],
    ids=["infrastructure version", "bootstrap version", "bootstrap kind"],
)
def test_what_is_not_served_is_named_with_what_is(
    rig: Rig, control_plane: ControlPlane, templates: Json, words: tuple[str, ...]
) -> None:
    mark = control_plane.audit_log.mark()
    rig.create(**templates)
    rig.active(True)
    refused(rig, *words)
    assert rig.condition("Stalled")["status"] == "True"
    assert nothing_created(control_plane, mark, rig.namespace)
    rig.edit(bootstrapSpec=bootstrap(), infrastructureSpec=infrastructure())
    rig.wait_made()


RESERVED = ("kubernetes.io/x", "k8s.io/x", "cluster.x-k8s.io/cluster-name", "5spot.finos.org/scheduled-machine")


@pytest.mark.contract("B2.4")
@pytest.mark.parametrize(
    "changes",
    [
        *({"machineTemplate": {"labels": {key: "x"}}} for key in RESERVED),
        {"machineTemplate": {"annotations": {"5spot.finos.org/template-hash": "x"}}},
        {"bootstrapSpec": bootstrap(metadata={"labels": {"cluster.x-k8s.io/x": "x"}})},
        {"infrastructureSpec": infrastructure(metadata={"annotations": {"k8s.io/x": "x"}})},
        {"infrastructureSpec": infrastructure(metadata={"name": "mine"})},
        {"bootstrapSpec": bootstrap(metadata={"namespace": "kube-system"})},
    ],
    ids=str,
)
def test_templates_may_neither_use_reserved_prefixes_nor_name_their_objects(rig: Rig, changes: Json) -> None:
    with pytest.raises(ApiError) as caught:
        rig.create(**changes)
    assert caught.value.status in {403, 422}
    [field] = changes
    assert "reserved" in str(caught.value) or f"{field}.metadata" in str(caught.value)
    assert rig.find() is None


@pytest.mark.contract("B2.4")
def test_version_and_failure_domain_are_copied_to_the_machine(rig: Rig) -> None:
    rig.create(machineTemplate={"version": "v1.34.2", "failureDomain": "zone-b"})
    rig.active(True)
    rig.wait_made()
    spec = rig.machine()["spec"]
    assert (spec["version"], spec["failureDomain"]) == ("v1.34.2", "zone-b")


@pytest.mark.contract("B2.10")
@pytest.mark.parametrize(
    "edit",
    [
        {"infrastructureSpec": infrastructure(spec={"size": "small"})},
        {"bootstrapSpec": bootstrap(spec={"script": "new"})},
        {"machineTemplate": {"labels": {"team": "new"}}},
        {"nodeDrainTimeout": "7m"},
    ],
    ids=["infrastructure", "bootstrap", "machine", "drain timeout"],
)
def test_an_edit_while_active_waits_for_the_next_activation(rig: Rig, control_plane: ControlPlane, edit: Json) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_condition("UpToDate", "True")
    before = {kind: rig.child(kind) for kind in CHILDREN}
    mark = control_plane.audit_log.mark()
    rig.edit(**edit)
    condition = rig.wait_condition("UpToDate", "False", "TemplateChanged")
    assert "next activation" in condition["message"]
    assert {kind: rig.child(kind) for kind in CHILDREN} == before
    # Reverting the edit leaves the machine untouched.
    assert {e["objectRef"]["resource"] for e in writes(control_plane, mark, rig.namespace)} == {"scheduledmachines"}
    rig.active(False)
    rig.wait_gone()
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert rig.condition("UpToDate") == {}, "nothing is there to compare"
    rig.active(True)
    rig.wait_made()
    rig.wait_condition("UpToDate", "True")
    made = {kind: rig.child(kind) or {} for kind in CHILDREN}
    assert made[INFRASTRUCTURE]["spec"].get("size") == ("small" if "infrastructureSpec" in edit else "large")
    assert made[BOOTSTRAP]["spec"].get("script") == ("new" if "bootstrapSpec" in edit else None)
    assert made[MACHINES]["metadata"]["labels"].get("team") == ("new" if "machineTemplate" in edit else None)
    drain = made[MACHINES]["spec"]["deletion"]["nodeDrainTimeoutSeconds"]
    assert drain == (420 if "nodeDrainTimeout" in edit else 300)
