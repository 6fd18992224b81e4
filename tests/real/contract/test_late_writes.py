"""B2.8: writes that arrive late. The gate holds a request of the manager while the world changes under it."""

from __future__ import annotations

import ast
import functools
import inspect
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import fivespot
from controlplane import ControlPlane
from controlplane.audit import select
from fivespot.runtime import Client
from harness import MANAGER_USER
from support import eventually
from support.children import wait_absent
from support.gate import Gate
from support.refusals import foreign
from support.rig import BOOTSTRAP, INFRASTRUCTURE, MACHINES, Rig

Json = dict[str, Any]

PLURALS = {MACHINES: "machines", BOOTSTRAP: "standinbootstraps", INFRASTRUCTURE: "standinmachines"}


def gate(plane: ControlPlane, rig: Rig, kind: tuple[str, str], operation: str) -> Gate:
    return Gate(plane, rig.namespace, [(kind[0].partition("/")[0], PLURALS[kind])], [operation])


def codes(plane: ControlPlane, mark: int, rig: Rig, kind: tuple[str, str], verb: str) -> list[int]:
    """Return the status codes of the manager's requests. While its cache lags, it may repeat one without effect."""
    found = select(plane.audit(since=mark), user=MANAGER_USER, verbs=verb, namespace=rig.namespace)
    return [event["responseStatus"]["code"] for event in select(found, resource=PLURALS[kind])]


def exchange(rig: Rig, kind: tuple[str, str]) -> Json:
    """Replace our object with a foreign one of the same name."""
    rig.api.delete(*kind, rig.name, rig.namespace)
    eventually(lambda: rig.child(kind) is None, what="ours is gone")
    return rig.api.create(foreign(kind, rig.namespace, labels={"whose": "another"}))


@pytest.mark.contract("B2.8")
def test_a_late_delete_of_the_machine_hits_no_other_of_that_name(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    with gate(control_plane, rig, MACHINES, "DELETE") as held:
        mark = control_plane.audit_log.mark()
        rig.active(False)
        assert held.held()["oldObject"]["metadata"]["name"] == "web"
        another = exchange(rig, MACHINES)
        held.release()
        rig.wait_phase("Inactive", "ScheduleInactive")
    assert set(codes(control_plane, mark, rig, MACHINES, "delete")) == {409}
    assert rig.child(MACHINES) == another
    wait_absent(rig, BOOTSTRAP, INFRASTRUCTURE)


@pytest.mark.contract("B2.8")
@pytest.mark.parametrize("kind", [BOOTSTRAP, INFRASTRUCTURE], ids=["bootstrap", "infrastructure"])
def test_a_late_delete_of_a_leftover_hits_no_other_of_that_name(
    rig: Rig, control_plane: ControlPlane, kind: tuple[str, str]
) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    with gate(control_plane, rig, kind, "DELETE") as held:
        mark = control_plane.audit_log.mark()
        rig.active(False)
        held.held()
        another = exchange(rig, kind)
        held.release()
        rig.wait_phase("Inactive", "ScheduleInactive")
    assert set(codes(control_plane, mark, rig, kind, "delete")) == {409}
    assert rig.child(kind) == another
    assert [rig.child(other) for other in PLURALS if other != kind] == [None, None]


@pytest.mark.contract("B2.8")
@pytest.mark.parametrize("kind", list(PLURALS), ids=list(PLURALS.values()))
def test_a_late_create_finds_the_name_taken_and_says_so(
    rig: Rig, control_plane: ControlPlane, kind: tuple[str, str]
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    with gate(control_plane, rig, kind, "CREATE") as held:
        mark = control_plane.audit_log.mark()
        rig.active(True)
        assert held.held()["name"] == "web", "a name of the server's choice could come twice"
        another = rig.api.create(foreign(kind, rig.namespace))
        held.release()
        status = rig.wait_phase("Error", "MachineCreationFailed")
    assert "not controlled by" in status["message"]
    assert codes(control_plane, mark, rig, kind, "create") == [409]
    assert rig.child(kind) == another
    assert kind == MACHINES or rig.child(MACHINES) is None, "it would adopt that object"


@pytest.mark.contract("B2.8")
def test_a_create_that_was_overtaken_by_the_schedule_is_taken_back(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    with gate(control_plane, rig, MACHINES, "CREATE") as held:
        rig.active(True)
        held.held()
        rig.active(False)
        rig.edit(killSwitch=True)
        held.release()
        rig.wait_phase("Terminated", "KillSwitchActivated")
    rig.wait_gone()


@pytest.mark.contract("B2.8")
@pytest.mark.parametrize("change", ["exchanged", "edited"])
def test_a_late_patch_changes_neither_another_object_nor_a_later_state(
    rig: Rig, control_plane: ControlPlane, change: str
) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    with gate(control_plane, rig, MACHINES, "UPDATE") as held:
        mark = control_plane.audit_log.mark()
        rig.edit(killSwitch=True)
        held.held()
        if change == "exchanged":
            another = exchange(rig, MACHINES)
        else:
            metadata = {"annotations": {"example.com/theirs": "kept"}, "finalizers": ["machine.cluster.x-k8s.io"]}
            rig.api.patch(*MACHINES, "web", rig.namespace, {"metadata": metadata})
        held.release()
        if change == "exchanged":
            rig.wait_phase("Terminated", "KillSwitchActivated")
            assert rig.child(MACHINES) == another
            assert set(codes(control_plane, mark, rig, MACHINES, "patch")) == {409}
        else:
            eventually(lambda: "deletionTimestamp" in rig.machine()["metadata"], what="it was tried again")
            metadata = rig.machine()["metadata"]
            assert metadata["annotations"]["example.com/theirs"] == "kept"
            assert "machine.cluster.x-k8s.io/exclude-node-draining" in metadata["annotations"]
            *late, last = codes(control_plane, mark, rig, MACHINES, "patch")
            assert (set(late), last) == ({409}, 200)
            rig.let_machine_go()
            rig.wait_gone()


@pytest.mark.contract("B2.8")
def test_a_late_report_is_not_written_over_a_later_one(rig: Rig, control_plane: ControlPlane) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    with Gate(control_plane, rig.namespace, [("5spot.finos.org", "scheduledmachines/status")], ["UPDATE"]) as held:
        mark = control_plane.audit_log.mark()
        rig.edit(enabled=False)
        held.held()
        theirs = [{"type": "Audited", "status": "True", "reason": "ByHand", "message": ""}]
        at = {"lastTransitionTime": "2026-11-01T00:00:00Z"}
        conditions = rig.status["conditions"] + [{**each, **at} for each in theirs]
        rig.api.patch_status(
            "5spot.finos.org/v1beta1", "ScheduledMachine", "web", rig.namespace, {"conditions": conditions}
        )
        held.release()
        rig.wait_phase("Disabled", "ScheduleDisabled")
        assert rig.condition("Audited")["reason"] == "ByHand"
    sent = select(control_plane.audit(since=mark), user=MANAGER_USER, verbs="patch", namespace=rig.namespace)
    *late, last = [event["responseStatus"]["code"] for event in select(sent, subresource="status")]
    assert (set(late), last) == ({409}, 200), "its cache may have been behind for more than one try"


# What the code can say at all --------------------------------------------------------------------------------------


@functools.cache
def nodes() -> list[tuple[str, ast.Call | ast.Constant]]:
    """Return the calls and constants of the in-cluster code with their files, without apiserver and testing."""
    root = Path(fivespot.__file__).parent
    return [
        (str(path.relative_to(root)), node)
        for path in sorted(root.rglob("*.py"))
        if path.relative_to(root).parts[0] not in {"apiserver", "testing"}
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Call | ast.Constant)
    ]


def calls(name: str) -> Iterator[tuple[str, ast.Call]]:
    """Calls of a function or method of that name anywhere in the product, with where."""
    for file, node in nodes():
        if isinstance(node, ast.Call):
            function = node.func
            called = function.attr if isinstance(function, ast.Attribute) else getattr(function, "id", "")
            if called == name:
                yield f"{file}:{node.lineno}", node


def constants(text: str) -> set[str]:
    """Files in which a string constant is this text."""
    return {file for file, node in nodes() if isinstance(node, ast.Constant) and node.value == text}


@pytest.mark.contract("B2.8")
def test_no_delete_without_a_uid_exists_in_the_code() -> None:
    found = list(calls("delete"))
    assert found, "the search would find one"
    for where, call in found:
        given = {keyword.arg: ast.unparse(keyword.value) for keyword in call.keywords}
        assert "uid" in given, f"{where}: {ast.unparse(call)}"
        assert given["uid"] not in {"''", "None"}, where
    # DELETE can only be sent through the method that requires a uid.
    # Webhooks only name it, as an operation that they review.
    sent = {where for where in constants("DELETE") if not where.startswith("runtime/webhooks/")}
    assert sent == {"runtime/client/requests.py"}
    assert not constants("deletecollection")
    uid = inspect.signature(Client.delete).parameters["uid"]
    assert uid.kind is inspect.Parameter.KEYWORD_ONLY
    assert uid.default is inspect.Parameter.empty


@pytest.mark.contract("B2.8")
def test_every_patch_of_an_object_that_others_write_names_uid_and_version() -> None:
    # The demo's operator acts out a person's kubectl commands on the embedded server; it is not a controller.
    operator = "cli/setup/demo/controls.py"
    # The agent may not read its Node, and its request is to count however late it arrives.
    # A person's confirmation names a Machine's uid itself, and `unhook` is meant for whichever Machine has the hook.
    exempt = ("runtime/", operator, "agent/watcher.py", "cli/daily/confirm/command.py", "cli/setup/unhook/command.py")
    found = {where: call for where, call in calls("merge_patch") if not where.startswith(exempt)}
    assert found, "the Machine's annotations, at least"
    # Every status write is built from the object that was read.
    ours = ("controllers/", "providers/", "runtime/status_writer.py")
    statuses = {where: call for where, call in calls("patch_status") if where.startswith(ours)}
    assert statuses, "that of machines and schedules"
    for where, call in statuses.items():
        assert len(call.args) == 3, where
    for where, call in found.items():
        assert len(call.args) == 2 or any(keyword.arg == "head" for keyword in call.keywords), where
    # JSON patches are only for finalizers and start with two tests. CLI commands may use apply.
    by_person = "cli/daily/override/"
    json_patches = {where.partition(":")[0] for where, _ in calls("json_patch") if not where.startswith(by_person)}
    assert json_patches == {"runtime/objects/patch.py"}
    # The library offers apply to authors of operators; none of our controllers is built on that layer.
    # Nobody else writes the ConfigMap of the messages.
    others = (by_person, operator, "testing/", "runtime/operator/", "controllers/messages/store.py")
    applies = [where for where, _ in calls("apply") if not where.startswith(others)]
    # The body of an owned target names uid and version; tests/system/simulation/test_capacities.py shows the effect.
    assert {where.partition(":")[0] for where in applies} == {"controllers/scheduledcapacity/access.py"}
    # The preview lists the fields of metadata to report unknown ones; it creates nothing.
    library = {"runtime/operator/context.py", "runtime/operator/children.py", "runtime/operator/leftovers.py"}
    assert constants("generateName") == {"forecast/spec_fields.py", *library}
