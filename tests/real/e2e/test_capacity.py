"""A MachineDeployment of the real Cluster API follows a schedule, under the fleet's shipped rights and policies."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest

from controlplane import select
from fivespot.runtime import Resource, find_condition
from harness import FLEET_ACCOUNT, MANIFESTS, SYSTEM_NAMESPACE, ManagerProcess
from support import eventually
from support.capacities import CAPACITY, MAX_SIZE, MIN_SIZE, scaling
from support.deployments import add_templates, machine_deployment
from support.doc_pages import blocks_run_by
from support.environment import POLL, Environment

SHIPPED = ("--controllers=scheduledcapacity", "--require-admission-policy", "--enable-leader-election")


def run_from_page(environment: Environment, page: str, namespace: str, folder: Path) -> None:
    """Run the block of a page that names this file."""
    [block] = blocks_run_by(MANIFESTS.parent / "docs" / page, "tests/real/e2e/test_capacity.py")
    kubeconfig = environment.plane.kubeconfig(folder / "kubeconfig", namespace=namespace)
    path = f"{environment.plane.binaries.kubectl.parent}:{os.environ['PATH']}"
    block.run(folder, {"PATH": path, "HOME": str(folder), "KUBECONFIG": str(kubeconfig)}, 180)


@pytest.mark.contract("E1", "E10")
def test_a_pool_that_others_apply_is_handed_over_without_the_loss_of_a_machine(
    environment: Environment, tmp_path: Path
) -> None:
    api, namespace = environment.api, environment.namespace("handover")
    deployments = Resource("cluster.x-k8s.io", environment.core_version, "machinedeployments", "MachineDeployment")
    references = add_templates(environment, namespace)
    managers = {"batch": "kustomize-controller", "argo": "argocd-controller", "early": "kustomize-controller"}
    by_hand = {"same": 2, "grown": 3, "client": 2}

    def apply(name: str, *flags: str, **spec: int) -> int:
        body = json.dumps(machine_deployment(environment, name, namespace, references, **spec))
        tool = () if name in by_hand else (f"--field-manager={managers[name]}",)
        given = ("apply", "-f-", "-o=jsonpath={.spec.replicas}", *tool, *flags)
        return int(environment.plane.kubectl(*given, stdin=body))

    def says(name: str, type_: str, status: str) -> None:
        def check() -> bool:
            conditions = api.get(*CAPACITY, name, namespace)["status"].get("conditions")
            return (find_condition(conditions, type_) or {}).get("status") == status

        # Spares the minute until the target is read again.
        api.patch(*CAPACITY, name, namespace, {"metadata": {"annotations": {"read": type_ + status}}})
        eventually(check, 120, what=f"{name} has {type_}={status}", poll=POLL)

    def machines() -> set[str]:
        found = (each["metadata"] for each in api.list(*environment.machines, namespace))
        return {each["uid"] for each in found if each["labels"]["pool"] != "early" and "deletionTimestamp" not in each}

    apply("early", "--server-side", replicas=2)
    assert apply("early", "--server-side") == 1, "without a capacity Cluster API defaults the number"
    apply("batch", "--server-side", replicas=4)
    apply("argo", replicas=2)
    apply("same", "--server-side", replicas=2)
    apply("grown", "--server-side", replicas=2)
    apply("client", replicas=2)
    eventually(lambda: len(machines()) == 12, 120, what="the Machines exist", poll=POLL)
    before = machines()
    environment.schedules.create(namespace, active=True)
    for name, size in (("batch", 4), ("argo", 2), *by_hand.items()):
        spec = {"schedule": environment.schedules.reference(), "capacity": {"activeValue": size}}
        api.create(scaling(name, namespace, of=deployments, **spec))
    with ManagerProcess(environment.plane, *SHIPPED, "--lease-name=5spot-fleet-leader", account=FLEET_ACCOUNT):
        run_from_page(environment, "reference/scheduledcapacity.md", namespace, tmp_path)
        assert apply("batch", "--server-side") == 4
        says("argo", "SizeKept", "False")
        apply("argo", "--server-side", "--force-conflicts", replicas=2)
        says("argo", "SizeKept", "True")
        assert apply("argo", "--server-side", "--force-conflicts") == 2
        apply("client", "--server-side", "--force-conflicts", replicas=2)
        for name, size in by_hand.items():
            # A person's kubectl does not keep the capacity from scaling.
            says(name, "CapacityWritten", "True")
            says(name, "SizeKept", "True")
            assert apply(name, "--server-side") == size
        for name in ("batch", "argo"):
            says(name, "CapacityWritten", "True")
        eventually(lambda: len(machines()) == 13, 120, what="the pool has grown", poll=POLL)
        assert machines() > before

        run_from_page(environment, "operate/install.md", namespace, tmp_path)
        assert machines() == set()
    environment.delete_namespace(namespace)


@pytest.mark.contract("E1", "E3", "E6")
def test_a_machine_deployment_goes_from_0_to_5_and_back_drained(environment: Environment) -> None:
    api, namespace = environment.api, environment.namespace("capacity")
    deployments = Resource("cluster.x-k8s.io", environment.core_version, "machinedeployments", "MachineDeployment")
    deployment = (deployments.api_version, deployments.kind, "pool", namespace)
    references, metadata = add_templates(environment, namespace), {"name": "pool", "namespace": namespace}
    api.create(machine_deployment(environment, "pool", namespace, references, replicas=0))
    environment.schedules.create(namespace, active=False)
    api.create(scaling("pool", namespace, of=deployments, schedule=environment.schedules.reference()))

    def reports(**expected: object) -> dict:
        def check() -> dict:
            status = api.get(*CAPACITY, "pool", namespace)["status"]
            assert {name: status.get(name) for name in expected} == expected, status
            return status

        return eventually(check, 120, what=f"the capacity reports {expected}", poll=POLL)

    with ManagerProcess(environment.plane, *SHIPPED, "--lease-name=5spot-fleet-leader", account=FLEET_ACCOUNT):
        reports(phase="Inactive", writtenValue=0)
        environment.schedules.status(namespace, active=True)
        reports(phase="Active", writtenValue=5, readyReplicas=5)
        nodes = [each["status"]["nodeRef"]["name"] for each in api.list(*environment.machines, namespace)]
        assert len(nodes) == 5
        work = {"nodeName": nodes[0], "containers": [{"name": "main", "image": "none"}]}
        api.create({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": work})
        eventually(lambda: api.get("v1", "Pod", "pool", namespace)["status"]["phase"] == "Running", what="the Pod runs")

        environment.schedules.status(namespace, active=False)
        reports(phase="HandingBack", writtenValue=0)
        status = reports(phase="Inactive", observedDrainedValue=0)
        assert api.list(*environment.machines, namespace) == []
        assert find_condition(status["conditions"], "HandbackComplete")["reason"] == "Drained"
        assert any(f"{namespace}/pods/pool/eviction" in each["requestURI"] for each in environment.plane.audit())

        # The account's policy has to admit the annotations after Cluster API's webhook has had the object.
        ranges = {"activeValue": None, "activeRange": {"min": 1, "max": 9}, "inactiveRange": {"min": 0, "max": 2}}
        api.patch(*CAPACITY, "pool", namespace, {"spec": {"capacity": ranges}})
        reports(phase="Inactive", observedGeneration=2)
        annotations = api.get(*deployment)["metadata"]["annotations"]
        assert (annotations[MIN_SIZE], annotations[MAX_SIZE]) == ("0", "2")
    user = f"system:serviceaccount:{SYSTEM_NAMESPACE}:{FLEET_ACCOUNT}"
    assert not select(environment.plane.audit(), user=user, code=403)
    environment.delete_namespace(namespace)
