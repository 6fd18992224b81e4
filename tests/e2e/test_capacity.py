"""A MachineDeployment of the real Cluster API follows a schedule, under the fleet's shipped rights and policies."""

from __future__ import annotations

from functools import partial

import pytest

from controlplane import select
from fivespot.runtime import Resource, find_condition
from harness import FLEET_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess
from support import eventually
from support.capacities import CAPACITY, MAX_SIZE, MIN_SIZE, pool_crd, scaling
from support.environment import POLL, Environment

SHIPPED = ("--controllers=scheduledcapacity", "--require-admission-policy", "--enable-leader-election")


def add_templates(environment: Environment, namespace: str, request: pytest.FixtureRequest) -> list[dict]:
    """Create templates of the simulated kinds, until the test ends; return the references to them."""
    references = []
    for made in (environment.family.bootstrap, environment.family.machine):
        resource = Resource(made.group, made.version, f"{made.kind.lower()}templates", f"{made.kind}Template")
        definition = pool_crd(resource, scale=False)
        definition["metadata"]["labels"] = {f"cluster.x-k8s.io/{environment.family.contract}": made.version}
        environment.plane.install_crds([definition])
        request.addfinalizer(
            partial(environment.api.delete, definition["apiVersion"], definition["kind"], resource.qualified)
        )
        type_ = {"apiVersion": resource.api_version, "kind": resource.kind}
        metadata = {"name": "pool", "namespace": namespace}
        environment.api.create({**type_, "metadata": metadata, "spec": {"template": {"spec": {}}}})
        by_group = environment.core_version == "v1beta2"
        references.append({**({"apiGroup": made.group, "kind": resource.kind} if by_group else type_), "name": "pool"})
    return references


@pytest.mark.contract("E1", "E3", "E6")
def test_a_machine_deployment_goes_from_0_to_5_and_back_drained(
    environment: Environment, request: pytest.FixtureRequest
) -> None:
    api, namespace = environment.api, environment.namespace("capacity")
    deployments = Resource("cluster.x-k8s.io", environment.core_version, "machinedeployments", "MachineDeployment")
    deployment = (deployments.api_version, deployments.kind, "pool", namespace)
    bootstrap, infrastructure = add_templates(environment, namespace, request)
    machine = {"clusterName": "prod", "bootstrap": {"configRef": bootstrap}, "infrastructureRef": infrastructure}
    spec = {"clusterName": "prod", "replicas": 0, "selector": {"matchLabels": {"pool": "a"}}}
    spec["template"] = {"metadata": {"labels": {"pool": "a"}}, "spec": machine}
    metadata = {"name": "pool", "namespace": namespace}
    api.create({"apiVersion": deployment[0], "kind": deployment[1], "metadata": metadata, "spec": spec})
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
