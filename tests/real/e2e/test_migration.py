"""A cluster with the state that 5-Spot leaves: a dry run, then the take-over, which keeps wanted machines unchanged.

Its ScheduledMachines were written for it, its Machines are adopted and run, its status is as it writes it: without a
reference in `spotSchedule`, with an Error that never ended and a Terminated whose switch was cleared long ago. Its
objects carry a label, and none of our annotations.
"""

from __future__ import annotations

from typing import Any

from controlplane import select
from harness import MANAGER_USER, ManagerProcess
from harness.wait import eventually
from support.environment import Environment, at_once
from support.machines import MACHINE
from support.rig import Rig

Json = dict[str, Any]

CREATED = "2026-06-01T06:00:00Z"
READS = {"get", "list", "watch"}
FINALIZER = "5spot.finos.org/scheduledmachine"
LABELS = {"cluster.x-k8s.io/cluster-name": "prod"}
KATA = {"kind": "ConfigMap", "name": "kata-settings"}


def leave(rig: Rig, phase: str, *, active: bool, running: bool, **spec: Any) -> None:
    """A ScheduledMachine with the finalizer, status and, if ``running``, the objects that 5-Spot leaves."""
    rig.provider.create(rig.namespace, rig.name, active=active)
    body = rig.body(**spec)
    body["metadata"]["finalizers"] = [FINALIZER]
    owner = rig.api.create(body)["metadata"]
    ready = {"type": "Ready", "status": "True", "reason": "ReconcileSucceeded", "message": ""}
    status: Json = {
        "phase": phase,
        "message": "as it was",
        "inSchedule": active,
        "ready": running,
        "conditions": [{**ready, "lastTransitionTime": CREATED}],
        "observedGeneration": owner["generation"],
        "spotSchedule": {"resolved": True, "active": active, "reason": "Resolved"},
    }
    if running:
        make_children(rig, owner)
        status["machineRef"] = {"apiVersion": rig.machines[0], "kind": "Machine", "name": rig.name}
        status["lastScheduledTime"] = CREATED
    rig.api.patch_status(*MACHINE, rig.name, rig.namespace, status)


def make_children(rig: Rig, owner: Json) -> None:
    metadata = {
        "name": rig.name,
        "namespace": rig.namespace,
        "labels": {**LABELS, "5spot.finos.org/scheduled-machine": rig.name},
    }
    for api_version, kind in (rig.bootstraps, rig.infrastructure):
        rig.api.create({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": {}})
    reference = {"apiVersion": MACHINE[0], "kind": MACHINE[1], "name": rig.name, "uid": owner["uid"]}
    owners = [{**reference, "controller": True, "blockOwnerDeletion": True}]
    bootstrap, infrastructure = (_reference(rig, kind) for kind in (rig.bootstraps, rig.infrastructure))
    rig.api.create(
        {
            "apiVersion": rig.machines[0],
            "kind": "Machine",
            "metadata": {**metadata, "ownerReferences": owners},
            "spec": {
                "clusterName": "prod",
                "bootstrap": {"configRef": bootstrap},
                "infrastructureRef": infrastructure,
            },
        }
    )


def _reference(rig: Rig, kind: tuple[str, str]) -> Json:
    if rig.machines[0].endswith("/v1beta1"):
        return {"apiVersion": kind[0], "kind": kind[1], "name": rig.name, "namespace": rig.namespace}
    return {"apiGroup": kind[0].partition("/")[0], "kind": kind[1], "name": rig.name}


def runs(rig: Rig) -> bool:
    machine = rig.machine()
    return bool(machine.get("status", {}).get("phase") == "Running")


def uids(rig: Rig) -> list[str]:
    found = (rig.child(kind) for kind in rig.children)
    return [child["metadata"]["uid"] for child in found if child and "deletionTimestamp" not in child["metadata"]]


def test_a_dry_run_lists_the_steps_and_the_take_over_keeps_wanted_machines(
    environment: Environment,
) -> None:
    namespace = environment.namespace("takeover")
    environment.manager.stop()
    up, sticky, kata, over, wanted, cleared = (
        Rig.on(environment, namespace, name) for name in ("up", "sticky", "kata", "over", "wanted", "cleared")
    )
    leave(up, "Active", active=True, running=True)
    leave(sticky, "Error", active=True, running=True)
    leave(kata, "Active", active=True, running=True, kata=KATA, killIfCommands=["java"])
    leave(over, "Active", active=False, running=True, nodeDrainTimeout="2m")
    leave(wanted, "Error", active=True, running=False)
    leave(cleared, "Terminated", active=False, running=False)
    for rig in (up, sticky, kata, over):
        rig.until(lambda rig=rig: runs(rig), what=f"{rig.name} runs")  # type: ignore[misc]
    staying = {rig.name: uids(rig) for rig in (up, sticky, kata)}
    before = {rig.name: rig.get() for rig in (up, sticky, kata, over, wanted, cleared)}

    mark = environment.plane.audit_log.mark()
    # The usual manager starts when the dry run is over.
    with environment.other_manager("--dry-run") as manager:
        assert planned(manager, namespace) == {
            "up": [],
            "sticky": [],
            "kata": [],
            # The Machine has no drain timeout, which is set before it is deleted.
            "over": ["PatchMachine", "DeleteMachine"],
            "wanted": ["CreateChildren"],
            "cleared": [],
        }
        assert [event for event in requests(environment, mark) if event["verb"] not in READS] == []
        assert {name: environment.api.get(*MACHINE, name, namespace) for name in before} == before

    at_once(
        lambda: up.wait_phase("Active", "MachineReady"),
        lambda: sticky.wait_phase("Active", "MachineReady"),
        lambda: kata.wait_phase("Active", "MachineReady"),
        lambda: over.wait_phase("Inactive", "ScheduleInactive", 60),
        wanted.wait_ready,
        lambda: cleared.wait_phase("Inactive", "ScheduleInactive"),
    )
    assert {rig.name: uids(rig) for rig in (up, sticky, kata)} == staying
    for rig in (up, sticky, kata):
        assert rig.condition("UpToDate")["reason"] == "NoTemplateHash"
        assert rig.status["machineRef"]["uid"] == rig.machine()["metadata"]["uid"]
        assert rig.status["spotSchedule"]["reference"] == {"kind": rig.provider.kind, "name": rig.name}
    unsupported = kata.condition("UnsupportedFields")
    assert unsupported["status"] == "True"
    assert {"kata", "killIfCommands"} <= set(unsupported["message"].replace(",", " ").replace("spec.", " ").split())
    over.wait_gone()
    touched = {
        (event["verb"], event["objectRef"]["name"])
        for event in requests(environment, mark)
        if event["verb"] in {"patch", "delete"}
        # Objects from other tests are still reconciled in their namespaces.
        and (event["objectRef"]["resource"], event["objectRef"].get("namespace")) == ("machines", namespace)
    }
    assert touched == {("patch", "over"), ("delete", "over")}


def planned(manager: ManagerProcess, namespace: str) -> dict[str, list[str]]:
    """Return the steps that a dry run plans, by object, once it waits for nothing."""

    def check() -> dict[str, list[str]]:
        plans = {
            entry["object"].partition("/")[2]: entry["plan"]
            for entry in manager.debug("plans")
            if entry["controller"] == "scheduledmachine" and entry["object"].startswith(f"{namespace}/")
        }
        unread = ("cannot be read", "not listed yet")
        assert not any(words in plan["message"] for words in unread for plan in plans.values()), plans
        assert len(plans) == 6, plans
        return {name: plan["steps"] for name, plan in plans.items()}

    return eventually(check, 30, what="all plans are made")


def requests(environment: Environment, mark: int) -> list[Json]:
    """Return the manager's requests in all namespaces."""
    found: list[Json] = select(environment.plane.audit(since=mark), user=MANAGER_USER)
    return found
