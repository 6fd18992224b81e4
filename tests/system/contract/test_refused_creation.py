"""B1.7: refused creations: the reported cause, the remedy, and the retries."""

from __future__ import annotations

import copy
import secrets
from collections.abc import Iterator
from typing import Any

import pytest

from controlplane import Api, ControlPlane, stand_in_crds
from controlplane.audit import select
from harness import MANAGER_USER
from support import eventually
from support.children import wait_read
from support.machines import bootstrap
from support.measurements import writes
from support.refusals import foreign, machine_quota, machines_refused
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig

CRD = ("apiextensions.k8s.io/v1", "CustomResourceDefinition")


def attempts(plane: ControlPlane, since: int, namespace: str, resource: str = "machines") -> int:
    """Count the manager's attempts to create an object."""
    made = select(plane.audit(since=since), user=MANAGER_USER, verbs="create", namespace=namespace)
    return len(select(made, resource=resource))


@pytest.mark.contract("B1.7")
@pytest.mark.parametrize("kind", CHILDREN, ids=[kind[1] for kind in CHILDREN])
def test_a_name_that_a_foreign_object_has_is_an_error_until_that_is_gone(
    rig: Rig, control_plane: ControlPlane, kind: tuple[str, str]
) -> None:
    # Our label alone makes nothing ours.
    body = foreign(kind, rig.namespace, labels={"5spot.finos.org/scheduled-machine": "web"})
    theirs = rig.api.create(body)
    # Where the flip is seen first, a creation is tried before the name turns out to be taken.
    wait_read(rig, kind)
    mark = control_plane.audit_log.mark()
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.active(True)
    status = rig.wait_phase("Error", "MachineCreationFailed")
    assert kind[1] in status["message"], "the object"
    assert "not controlled by" in status["message"], "the cause"
    assert "delete it, or create the ScheduledMachine under another name" in status["message"], "the remedy"
    assert rig.condition("Stalled")["status"] == "True"
    assert rig.condition("Reconciling") == {}
    assert [rig.child(other) for other in CHILDREN if other != kind] == [None, None]
    # Once the machine is not wanted, the foreign object no longer matters.
    rig.active(False)
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert rig.condition("Stalled") == {}
    rig.active(True)
    rig.wait_phase("Error", "MachineCreationFailed")
    found = rig.child(kind)
    assert found is not None
    assert found["metadata"]["resourceVersion"] == theirs["metadata"]["resourceVersion"], "never touched"
    written = [event["verb"] for event in writes(control_plane, mark, rig.namespace)]
    assert set(written) == {"patch"}, "reports, and not one try"
    rig.api.delete(*kind, rig.name, rig.namespace)
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")
    assert rig.condition("Stalled") == {}


@pytest.mark.contract("B1.7")
def test_a_foreign_object_that_comes_while_the_machine_is_up_changes_nothing(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    # Somebody takes the bootstrap object away and puts one of their own there.
    rig.api.delete(*BOOTSTRAP, rig.name, rig.namespace)
    theirs = rig.api.create(foreign(BOOTSTRAP, rig.namespace))
    rig.active(False)
    eventually(lambda: rig.child(MACHINES) is None and rig.child(INFRASTRUCTURE) is None, what="ours are gone")
    rig.wait_phase("Inactive", "ScheduleInactive")
    found = rig.child(BOOTSTRAP)
    assert found is not None
    assert found["metadata"]["resourceVersion"] == theirs["metadata"]["resourceVersion"]


@pytest.mark.contract("B1.7")
def test_an_admission_rule_in_the_way_is_quoted_and_asked_again_only_on_a_relevant_change(
    rig: Rig, control_plane: ControlPlane
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    words = "machines need a cost centre"
    mark = control_plane.audit_log.mark()
    with machines_refused(rig.api, rig.namespace, "CREATE", words):
        rig.active(True)
        status = rig.wait_phase("Error", "MachineCreationFailed")
        assert words in status["message"], "the cause"
        assert f"create machines.cluster.x-k8s.io {rig.namespace}/web" in status["message"], "the object"
        assert status["message"].endswith("; contact the owner of that admission rule"), "the remedy"
        assert rig.condition("Stalled")["status"] == "True"
        assert eventually(lambda: rig.events("MachineCreationFailed"), what="an event")[0]["type"] == "Warning"
        made = rig.child(BOOTSTRAP)
        assert made is not None, "what was made before the refusal stays for the next try"
        assert status["bootstrapRef"]["uid"] == made["metadata"]["uid"]
        # An unrelated change, such as the provider's message, causes a reconcile but no retry.
        generation = rig.get()["metadata"]["generation"]
        rig.provider.status(rig.namespace, observedGeneration=7)
        rig.api.patch(*BOOTSTRAP, rig.name, rig.namespace, {"metadata": {"labels": {"seen": "yes"}}})
        # A spec change causes an immediate retry.
        rig.edit(priority=51)
        eventually(lambda: attempts(control_plane, mark, rig.namespace) == 2, what="a second try")
        eventually(lambda: rig.status["observedGeneration"] == generation + 1, what="the second answer is told")
        # Not wanted: what was made goes away. Wanted again: tried again.
        rig.active(False)
        rig.wait_gone()
        rig.wait_phase("Inactive", "ScheduleInactive")
        rig.active(True)
        rig.wait_phase("Error", "MachineCreationFailed")
        assert attempts(control_plane, mark, rig.namespace) == 3
    rig.edit(priority=52)
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")
    assert rig.condition("Stalled") == {}
    assert attempts(control_plane, mark, rig.namespace) == 4
    assert attempts(control_plane, mark, rig.namespace, "standinbootstraps") == 2, "once for each time it was wanted"


@pytest.mark.contract("B1.7")
def test_a_quota_in_the_way_may_pass_by_itself_and_does_not_stall(rig: Rig) -> None:
    machine_quota(rig.api, rig.namespace, 0)
    rig.create()
    rig.active(True)
    status = rig.wait_phase("Error", "MachineCreationFailed")
    assert "exceeded quota: machines" in status["message"], "the cause"
    assert f"create machines.cluster.x-k8s.io {rig.namespace}/web" in status["message"], "the object"
    assert "raise the quota" in status["message"], "the remedy"
    assert rig.condition("Reconciling")["status"] == "True"
    assert rig.condition("Stalled") == {}
    machine_quota(rig.api, rig.namespace, 1)
    rig.edit(priority=51)
    rig.wait_made()
    rig.wait_phase("Active", "MachineCreated")


@pytest.fixture
def late_kind(api: Api) -> Iterator[dict[str, Any]]:
    """The definition of a bootstrap kind that is not installed yet; it is removed at the end."""
    definition = copy.deepcopy(next(c for c in stand_in_crds() if c["spec"]["names"]["kind"] == "StandInBootstrap"))
    kind = f"Late{secrets.token_hex(3).capitalize()}"
    plural = f"{kind.lower()}s"
    definition["metadata"]["name"] = f"{plural}.{definition['spec']['group']}"
    names = {"kind": kind, "listKind": f"{kind}List", "plural": plural, "singular": kind.lower()}
    definition["spec"]["names"] = names
    yield definition
    api.delete(*CRD, definition["metadata"]["name"], missing_ok=True)


@pytest.mark.contract("B1.7")
def test_a_kind_that_is_not_installed_is_an_error_until_it_is(
    rig: Rig, late_kind: dict[str, Any], control_plane: ControlPlane
) -> None:
    kind = late_kind["spec"]["names"]["kind"]
    mark = control_plane.audit_log.mark()
    rig.create(bootstrapSpec=bootstrap(kind=kind))
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.active(True)
    status = rig.wait_phase("Error", "MachineCreationFailed")
    assert f"kind {kind} of group bootstrap.cluster.x-k8s.io is not installed" in status["message"]
    assert "install its provider, or correct the spec" in status["message"]
    assert rig.condition("Stalled")["status"] == "True"
    assert rig.child(INFRASTRUCTURE) is None, "nothing is created before all can be"
    assert attempts(control_plane, mark, rig.namespace) == 0
    rig.api.create(late_kind)
    eventually(lambda: rig.child(MACHINES), what="the Machine, as soon as the kind is there")
    rig.wait_phase("Active", "MachineCreated")
    assert rig.condition("Stalled") == {}
    assert rig.machine()["spec"]["bootstrap"]["configRef"]["kind"] == kind
    rig.active(False)
    late = ("bootstrap.cluster.x-k8s.io/v1beta1", kind)
    eventually(lambda: rig.child(late) is None and rig.child(MACHINES) is None, what="all of it is gone")
