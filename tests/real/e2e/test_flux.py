"""Flux's own build, apply and wait on the real API server, with Cluster API and the shipped rights and policies."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from controlplane import select
from fivespot.api import names
from fivespot.runtime import Resource, find_condition
from harness import FLEET_ACCOUNT, ManagerProcess
from support import eventually, flux
from support.capacities import CAPACITY, scaling
from support.deployments import add_templates, machine_deployment
from support.environment import POLL, Environment
from support.rig import Rig
from support.transcript import DOCS

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("newest_kubernetes")]

FLEET = ("--controllers=scheduledcapacity,scheduledmachineset", "--require-admission-policy")
PATIENT = "3m"


@pytest.fixture(scope="module")
def fleet(environment: Environment) -> Iterator[None]:
    with ManagerProcess(environment.plane, *FLEET, account=FLEET_ACCOUNT):
        yield


@pytest.fixture
def git(environment: Environment, tmp_path: Path) -> flux.Repository:
    return flux.Repository(tmp_path, environment.plane.admin_kubeconfig, flux.documented(tmp_path)[1])


def deployments(environment: Environment) -> Resource:
    return Resource("cluster.x-k8s.io", environment.core_version, "machinedeployments", "MachineDeployment")


@pytest.mark.contract("E10")
@pytest.mark.usefixtures("fleet")
def test_a_capacity_takes_over_a_machine_deployment_of_four_and_no_machine_is_deleted(
    environment: Environment, rig: Rig, git: flux.Repository
) -> None:
    api, namespace, mark = environment.api, rig.namespace, environment.plane.audit_log.mark()
    templates = add_templates(environment, namespace)
    resource, deployment = (
        deployments(environment),
        machine_deployment(environment, "pool", namespace, templates, replicas=4),
    )

    def machines() -> set[str]:
        listed = api.list(*environment.machines, namespace)
        return {each["metadata"]["uid"] for each in listed if each.get("status", {}).get("phase") == "Running"}

    git.sync([deployment])
    eventually(lambda: len(machines()) == 4, 120, what="four Machines run", poll=POLL)
    before = machines()
    environment.schedules.create(namespace, active=True)
    schedule = environment.schedules.reference()
    capacity = scaling("pool", namespace, of=resource, schedule=schedule, capacity={"activeValue": 4})
    assert "ScheduledCapacity" in git.sync([deployment, capacity], wait=PATIENT), "Flux still sets the replicas"
    status = api.get(*CAPACITY, "pool", namespace)["status"]
    assert find_condition(status["conditions"], "SizeKept")["status"] == "True"

    deployment["metadata"]["annotations"] = dict(re.findall(r"annotation (\S+)=(\S+)", status["message"]))
    del deployment["spec"]["replicas"]
    git.sync([deployment, capacity])
    # A target is polled, and until then Flux would fail on the old status.
    eventually(lambda: api.get(*CAPACITY, "pool", namespace)["status"]["phase"] == "Active", 120, poll=POLL)
    assert git.sync([deployment, capacity], wait=PATIENT) == ""
    assert machines() == before
    assert select(environment.plane.audit(since=mark), namespace=namespace, verbs="delete", resource="machines") == []

    environment.schedules.status(namespace, active=False)
    eventually(lambda: api.get(*CAPACITY, "pool", namespace)["status"]["writtenValue"] == 0, 60, poll=POLL)
    git.sync([deployment, capacity])
    assert api.get(resource.api_version, resource.kind, "pool", namespace)["spec"]["replicas"] == 0


@pytest.mark.contract("B4.9")
@pytest.mark.usefixtures("fleet")
def test_flux_passes_waits_and_fails_alike_on_a_machine_a_set_and_a_capacity(
    environment: Environment, rig: Rig, git: flux.Repository
) -> None:
    api, namespace = environment.api, rig.namespace
    templates = add_templates(environment, namespace, create="Never")
    resource = deployments(environment)
    api.create(machine_deployment(environment, "pool", namespace, templates, replicas=0))
    environment.schedules.create(namespace, rig.name, active=False)

    def objects(ready_timeout: str) -> list[dict]:
        alone = rig.body(script={"create": "Never"}, readyTimeout=ready_timeout)
        spec = {"template": {"spec": alone["spec"]}, "hosts": [{"name": "member"}]}
        together = {**alone, "apiVersion": f"{names.GROUP}/v1alpha1", "kind": names.SET_KIND, "spec": spec}
        given = {"schedule": alone["spec"]["schedule"], "capacity": {"activeValue": 1}, "readyTimeout": ready_timeout}
        return [alone, together, scaling("pool", namespace, of=resource, **given)]

    def says(type_: str) -> bool:
        found = [api.get(obj["apiVersion"], obj["kind"], obj["metadata"]["name"], namespace) for obj in objects("1h")]
        return all(find_condition(obj["status"]["conditions"], type_) for obj in found)

    assert git.sync(objects("1h"), wait=PATIENT) == ""
    rig.active(True)
    eventually(lambda: says("Reconciling"), 60, what="all three are starting", poll=POLL)
    assert git.sync(objects("1h"), wait="10s").count("'InProgress'") == 3
    for obj in objects("1s"):
        assert git.sync([obj], wait=PATIENT).endswith("status: 'Failed']")


def test_the_emergency_command_outlasts_a_sync_unless_the_manifest_has_the_field(
    environment: Environment, rig: Rig, git: flux.Repository
) -> None:
    [command] = re.findall(r"`kubectl ([^`]*killSwitch[^`]*)`", (DOCS / "operate" / "runbooks.md").read_text())
    *plain, flag = shlex.split(command.replace("NAMESPACE", rig.namespace).replace("NAME", rig.name))
    manifest = rig.body()

    def outlasts(*arguments: str) -> bool:
        git.sync([manifest])
        environment.plane.kubectl(*arguments)
        assert rig.get()["spec"]["killSwitch"]
        git.sync([manifest])
        return bool(rig.get()["spec"]["killSwitch"])

    assert not outlasts(*plain)
    assert outlasts(*plain, flag)
    manifest["spec"]["killSwitch"] = False
    assert not outlasts(*plain, flag)
