"""B3: the deletion of a ScheduledMachine, of its namespace, and in the foreground."""

from __future__ import annotations

from typing import Any

import pytest

from controlplane import Api, ApiError, ControlPlane
from controlplane.audit import select
from harness import MANAGER_USER, ManagerProcess
from harness.providers import ProviderKind
from support import eventually, make_namespace
from support.children import adopt, let_deleting_machines_go
from support.gate import Gate
from support.machines import MACHINE, machine
from support.measurements import caught_up, received, writes
from support.rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, Rig

Json = dict[str, Any]

OURS = "5spot.finos.org/scheduledmachine"
OWN_RESOURCE = ("5spot.finos.org", "scheduledmachines")


def gone(rig: Rig, timeout: float = 15) -> None:
    eventually(lambda: rig.find() is None, timeout, what="the ScheduledMachine is gone")


def finalizers(rig: Rig) -> list[str]:
    found: list[str] = rig.get()["metadata"].get("finalizers", [])
    return found


def deleting(rig: Rig, kind: tuple[str, str]) -> bool:
    child = rig.child(kind)
    return child is not None and "deletionTimestamp" in child["metadata"]


def sent(plane: ControlPlane, mark: int, namespace: str) -> list[str]:
    """Return the manager's writes in order, status writes and Events excepted."""
    return [
        f"{event['verb']} {event['objectRef']['resource']}"
        # A long answer is sent before the log has its line, and what follows from it may be logged first.
        for event in sorted(writes(plane, mark, namespace), key=received)
        if event["objectRef"].get("subresource") != "status"
    ]


@pytest.mark.contract("B3.1")
def test_nothing_is_created_before_the_finalizer_is_on_it(rig: Rig, control_plane: ControlPlane) -> None:
    mark = control_plane.audit_log.mark()
    rig.active(True)
    with Gate(control_plane, rig.namespace, [OWN_RESOURCE], ["UPDATE"]) as gate:
        rig.create()
        assert gate.held()["object"]["metadata"]["finalizers"] == [OURS]
        # Something else goes on meanwhile: the manager is not stuck, it waits.
        other = rig.named("other")
        other.create()
        gate.held(2)
        assert [rig.child(kind) for kind in CHILDREN] == [None, None, None]
        assert select(writes(control_plane, mark, rig.namespace), verbs="create") == []
        gate.release()
        rig.wait_made()
        other.wait_made()
    order = [event for event in sent(control_plane, mark, rig.namespace) if "web" not in event]
    assert order.index("patch scheduledmachines") < order.index("create standinbootstraps")


@pytest.mark.contract("B3.1")
def test_a_machine_that_is_down_has_the_finalizer_too(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    assert finalizers(rig) == [OURS]
    # A finalizer that is removed by hand is restored.
    rig.api.patch(*MACHINE, "web", rig.namespace, {"metadata": {"finalizers": None}})
    eventually(lambda: finalizers(rig) == [OURS], what="it is back")


@pytest.mark.contract("B3.2")
@pytest.mark.parametrize("state", ["up", "in grace", "down"])
def test_deletion_skips_grace_keeps_the_drain_and_lets_go_last(
    rig: Rig, control_plane: ControlPlane, state: str
) -> None:
    rig.create(gracefulShutdownTimeout="1h")
    if state == "down":
        rig.wait_phase("Inactive", "ScheduleInactive")
    else:
        rig.active(True)
        rig.wait_made()
        rig.hold_machine()
    if state == "in grace":
        rig.active(False)
        rig.wait_phase("ShuttingDown", "GracePeriodActive")
    mark = control_plane.audit_log.mark()
    rig.delete()
    if state == "down":
        gone(rig)
        assert sent(control_plane, mark, rig.namespace) == ["patch scheduledmachines"]
        return
    rig.wait_phase("ShuttingDown", "NodeDraining")
    eventually(lambda: deleting(rig, MACHINES), what="the Machine is deleted")
    assert not any("exclude" in name for name in rig.machine()["metadata"].get("annotations", {})), "drained"
    for kind in (BOOTSTRAP, INFRASTRUCTURE):
        assert not deleting(rig, kind)
        assert rig.child(kind) is not None
    assert OURS in finalizers(rig)
    assert sent(control_plane, mark, rig.namespace) == ["delete machines"]
    rig.let_machine_go()
    gone(rig)
    rig.wait_gone()
    order = sent(control_plane, mark, rig.namespace)
    assert order[0] == "delete machines"
    assert sorted(order[1:3]) == ["delete standinbootstraps", "delete standinmachines"]
    assert order[3:] == ["patch scheduledmachines"], "the finalizer last"


@pytest.mark.contract("B3.2")
def test_what_is_left_after_the_machine_is_waited_for(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    held = {"metadata": {"finalizers": ["example.com/cloud"]}}
    rig.api.patch(*INFRASTRUCTURE, "web", rig.namespace, held)
    rig.delete()
    eventually(lambda: rig.child(BOOTSTRAP) is None and deleting(rig, INFRASTRUCTURE), what="one is held")
    status = rig.wait_phase("ShuttingDown", "DeletingLeftovers")
    assert "StandInMachine" in status["message"]
    assert OURS in finalizers(rig)
    rig.api.patch(*INFRASTRUCTURE, "web", rig.namespace, {"metadata": {"finalizers": None}})
    gone(rig)


@pytest.mark.contract("B3.2")
def test_a_deleted_one_is_not_started_whatever_its_schedule_says(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.api.patch(*MACHINE, "web", rig.namespace, {"metadata": {"finalizers": [OURS, "example.com/keep"]}})
    rig.delete()
    eventually(lambda: finalizers(rig) == ["example.com/keep"], what="ours is off")
    rig.active(True)
    # A later event that is handled proves that this one was.
    other = rig.named("other")
    other.create()
    other.wait_made()
    assert [rig.child(kind) for kind in CHILDREN] == [None, None, None]
    rig.api.patch(*MACHINE, "web", rig.namespace, {"metadata": {"finalizers": None}})


# B3.5 ---------------------------------------------------------------------------------------------------------------


def set_finalizers(rig: Rig, *names: str) -> Json:
    return rig.api.patch(*MACHINE, "web", rig.namespace, {"metadata": {"finalizers": list(names)}})


@pytest.mark.contract("B3.5")
def test_a_finalizer_that_comes_while_ours_is_being_added_is_kept(
    rig: Rig, control_plane: ControlPlane, manager: ManagerProcess
) -> None:
    with Gate(control_plane, rig.namespace, [OWN_RESOURCE], ["UPDATE"]) as gate:
        mark = control_plane.audit_log.mark()
        rig.create()
        gate.held()
        # The cache must be current before the conflict, or the retry would conflict too.
        caught_up(manager, set_finalizers(rig, "example.com/theirs"))
        gate.release()
        eventually(lambda: set(finalizers(rig)) == {OURS, "example.com/theirs"}, what="both are there")
    own = select(control_plane.audit(since=mark), user=MANAGER_USER, resource="scheduledmachines", subresource="")
    patches = select(own, verbs="patch", namespace=rig.namespace)
    assert [event["responseStatus"]["code"] for event in patches] == [422, 200], "the first came too late"


@pytest.mark.contract("B3.5")
def test_the_finalizers_of_others_survive_although_they_change_while_ours_is_removed(
    rig: Rig, control_plane: ControlPlane, manager: ManagerProcess
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    set_finalizers(rig, "example.com/before", OURS, "example.com/after", "example.com/last")
    with Gate(control_plane, rig.namespace, [OWN_RESOURCE], ["UPDATE"]) as gate:
        mark = control_plane.audit_log.mark()
        rig.delete()
        gate.held()
        # Our finalizer moves to the front, and a foreign one takes its index.
        caught_up(manager, set_finalizers(rig, OURS, "example.com/after", "example.com/last"))
        gate.release()
        eventually(lambda: OURS not in finalizers(rig), what="ours is off")
    assert finalizers(rig) == ["example.com/after", "example.com/last"]
    own = select(control_plane.audit(since=mark), user=MANAGER_USER, resource="scheduledmachines", subresource="")
    patches = select(own, verbs="patch", namespace=rig.namespace)
    assert [event["responseStatus"]["code"] for event in patches] == [422, 200]
    # Only foreign finalizers remain, so the manager writes nothing more.
    mark = control_plane.audit_log.mark()
    set_finalizers(rig, "example.com/last")
    other = rig.named("other")
    other.create()
    other.wait_phase("Inactive", "ScheduleInactive")
    assert not select(writes(control_plane, mark, rig.namespace), resource="scheduledmachines", name="web")
    set_finalizers(rig)
    gone(rig)


# B3.6 ---------------------------------------------------------------------------------------------------------------


@pytest.mark.contract("B3.6")
def test_a_namespace_with_ten_live_machines_goes_by_itself(
    api: Api, provider: ProviderKind, manager: ManagerProcess, control_plane: ControlPlane
) -> None:
    namespace = make_namespace(api, "b3-6")
    provider.create(namespace, active=True)
    given = {"schedule": provider.reference(), "gracefulShutdownTimeout": "1h"}
    rigs = [Rig(api, namespace, f"m{number}", provider=provider) for number in range(10)]
    api.create_many(machine(rig.name, namespace, **given) for rig in rigs)
    for rig in rigs:
        rig.wait_made(30)
        rig.hold_machine()
    for rig in rigs[:5]:
        adopt(rig)
    api.delete("v1", "Namespace", namespace)

    def ended() -> bool:
        # Cluster API lets a Machine go once it has done its part.
        let_deleting_machines_go(api, namespace)
        return api.find("v1", "Namespace", namespace) is None

    eventually(ended, 120, what="the namespace is gone", poll=0.5)
    assert manager.exit_code is None
    # There is no object left to report on, and nothing is retried.
    mark = control_plane.audit_log.mark()
    other = make_namespace(api, "b3-6-after")
    provider.create(other, active=True)
    after = Rig(api, other, provider=provider)
    after.create()
    after.wait_made()
    assert writes(control_plane, mark, namespace) == []
    api.delete("v1", "Namespace", other)


# B3.7 ---------------------------------------------------------------------------------------------------------------


def release(rig: Rig) -> bool:
    """Takes Cluster API's finalizer off the Machine, and no other: the collector puts its own on and off meanwhile."""
    held = rig.machine()["metadata"]["finalizers"]
    index = held.index("machine.cluster.x-k8s.io")
    path = f"/metadata/finalizers/{index}"
    patch = [{"op": "test", "path": path, "value": held[index]}, {"op": "remove", "path": path}]
    try:
        rig.api.patch(*MACHINES, "web", rig.namespace, patch, how="json")
    except ApiError as error:
        raise AssertionError(f"the finalizers changed meanwhile: {error}") from error
    return True


@pytest.mark.contract("B3.7")
def test_deletion_in_the_foreground_ends_after_the_machine(rig: Rig) -> None:
    rig.create()
    rig.active(True)
    rig.wait_made()
    rig.hold_machine()
    adopt(rig)
    rig.delete(propagation="Foreground")
    eventually(lambda: deleting(rig, MACHINES), 60, what="the Machine is being deleted")
    assert set(finalizers(rig)) == {OURS, "foregroundDeletion"}
    rig.wait_phase("ShuttingDown", "NodeDraining")
    eventually(lambda: release(rig), what="Cluster API lets the Machine go")
    gone(rig, 60)
    rig.wait_gone()


@pytest.mark.contract("B3.7")
def test_a_machine_that_is_down_goes_in_the_foreground_too(rig: Rig) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.delete(propagation="Foreground")
    gone(rig, 60)
