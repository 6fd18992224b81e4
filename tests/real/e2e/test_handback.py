"""Deadlines, sets and the guard's messages under the real Cluster API, without test hosts."""

import json
from datetime import UTC, datetime

import pytest

from fivespot.api import names
from fivespot.contract.guard import STOP_NEVER, STOP_NOW, Receipt, StopCause
from fivespot.testing.clusterapi import KindFamily
from harness import FLEET_ACCOUNT, ManagerProcess
from support.drains import add_budget, add_pod, pod_phase
from support.environment import Environment
from support.rig import Rig, is_deleting

pytestmark = [pytest.mark.together, pytest.mark.long]

SET = ("5spot.finos.org/v1alpha1", names.SET_KIND)
K0S = KindFamily(contract="v1beta1", bootstrap_kind="K0sWorkerConfig")


def test_a_deadline_ends_a_drain_that_a_budget_would_hold_for_an_hour(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("deadline"))
    rig.bring_up(nodeDrainTimeout="1h", handback={"deadline": "75s", "reserve": "60s", "minDrain": "10s"})
    add_pod(rig)
    add_budget(rig)
    rig.active(False)
    rig.wait_deleting("DrainingNode")
    rig.wait_gone(timeout=75)
    rig.wait_phase("Inactive")


def test_the_hosts_of_a_set_join_and_are_handed_back(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("set"), "lab")
    members = [rig.named("desk-1"), rig.named("desk-2")]
    environment.schedules.create(rig.namespace, rig.name, active=True)
    lab = rig.of(SET)
    flags = ("--controllers=scheduledmachineset", "--require-admission-policy")
    with ManagerProcess(environment.plane, *flags, account=FLEET_ACCOUNT):
        hosts = [{"name": member.name} for member in members]
        lab.add({"template": {"spec": rig.body()["spec"]}, "hosts": hosts, "maxStarting": 1})
        for member in members:
            member.wait_ready()
        lab.until(lambda: lab.status.get("ready") == 2, what="both hosts are counted")
        rig.active(False)
        for member in members:
            member.wait_gone()
        lab.delete()
        lab.until(lambda: lab.find() is None, what="the set is gone")


@pytest.mark.contract("B18.5", "B18.6")
def test_the_label_reaches_the_node_and_the_receipt_releases_the_hook(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("guarded"))
    bring_up_guarded(environment, rig)

    def guard_stop_time() -> str:
        return rig.node()["metadata"]["labels"].get(names.LABEL_STOP_AT, "")

    rig.until(lambda: guard_stop_time() == STOP_NEVER, what="the Node has the label")
    add_pod(rig, ends="never")
    rig.active(False)
    rig.until(lambda: pod_phase(rig) == "ending", what="the drain has begun")
    rig.until(lambda: guard_stop_time().isdecimal(), what="the Node has the time of the deadline")

    environment.plane.kubectl("delete", "pod", "work", f"--namespace={rig.namespace}", "--force")
    rig.wait_deleting("WaitingForPreTerminateHook")
    rig.until(lambda: guard_stop_time() == STOP_NOW, what="the Node says that the drain is over")
    assert not is_deleting(rig.child(rig.infrastructure))

    send_receipt(rig)
    # Without a receipt, the hook would be removed after a minute.
    rig.wait_gone(timeout=40)
    rig.wait_condition("HostVacated", "True", "ReceiptReceived")


def bring_up_guarded(environment: Environment, rig: Rig) -> None:
    """The simulated bootstrap kinds cannot be guarded, so play the provider of one that can."""
    kind = K0S.bootstrap
    environment.plane.install_crds([crd for crd in K0S.definitions() if crd["metadata"]["name"] == kind.qualified])
    rig.create(
        bootstrapSpec={"apiVersion": kind.api_version, "kind": kind.kind, "spec": {}},
        handback={"deadline": "10m", "onScheduleFailure": "HandBack", "enforceOnHost": True},
    )
    bootstrap = rig.of(kind)
    bootstrap.until(bootstrap.find, what="the bootstrap object exists")
    bootstrap.patch(status={"ready": True, "dataSecretName": "join"})
    rig.wait_ready()


def send_receipt(rig: Rig) -> None:
    """Write into the Node what a guard writes once its server is free."""
    mark = json.loads(rig.machine()["metadata"]["annotations"][names.ANNOTATION_GUARD])
    receipt = Receipt(at=datetime.now(UTC), cause=StopCause.DRAINED, lending=mark["lending"])
    conditions = rig.node()["status"]["conditions"]
    [ready] = [condition for condition in conditions if condition["type"] == "Ready"]
    ready.update(status="False", reason="HostVacated", message=receipt.encode())
    rig.patch_node(status={"conditions": conditions})
