"""Releases that Helm installs. Nothing runs their pods, so the tests start managers with the Deployments' arguments."""

import json
import os
import sys
from contextlib import ExitStack

import pytest

from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from harness import SYSTEM_NAMESPACE, ManagerProcess
from release.chart import CHART
from release.programs import HELM, run
from support import eventually, make_namespace
from support.capacities import CAPACITY, pool_crd
from support.machines import MACHINE, machine, schedule

pytestmark = pytest.mark.long

CRD = ("apiextensions.k8s.io/v1", "CustomResourceDefinition")
DEPLOYMENT = ("apps/v1", "Deployment")
SET = ("5spot.finos.org/v1alpha1", "ScheduledMachineSet")
TAKE_OVER = ("--take-ownership",) if HELM.version.startswith("3.") else ("--take-ownership", "--force-conflicts")
"""Helm 3 does not apply on the server, so it has no conflicts to force."""


def upgrade(plane, *options, chart=CHART, **values):
    where = (f"--namespace={SYSTEM_NAMESPACE}", "--create-namespace", f"--kubeconfig={plane.admin_kubeconfig}")
    command = ("upgrade", "--install", "fivespot", chart, *where, "--values=-", *options)
    return run(HELM.find(), *command, stdin=json.dumps(values))


def findings(plane, *checks):
    """The codes that `fivespot doctor` reports."""
    command = f'"$0" -m fivespot.cli doctor -o json --check {" --check ".join(checks)} || true'
    report = run("sh", "-c", command, sys.executable, env={"KUBECONFIG": os.fspath(plane.admin_kubeconfig)})
    return [finding["code"] for check in json.loads(report)["checks"] for finding in check["findings"]]


def test_a_release_leaves_5_spots_capacities_alone_until_it_is_told_to_take_them_over(own_control_plane):
    plane = own_control_plane(audit=False, controller_manager=False, crds=[pool_crd(SCHEDULED_CAPACITIES, scale=False)])
    api, checks = plane.api, ("crds", "machines", "namespaces", "takeover")
    theirs = api.get(*CRD, SCHEDULED_CAPACITIES.qualified)
    assert "left to 5-Spot" in upgrade(plane)
    labels = {"app": "5spot-capacity-controller"}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "controller", "image": "5spot"}]}}
    head = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": labels["app"]}}
    head["metadata"]["namespace"] = SYSTEM_NAMESPACE
    api.create({**head, "spec": {"selector": {"matchLabels": labels}, "template": pod}})
    metadata = {"name": "pool", "namespace": "default"}
    api.create({"apiVersion": CAPACITY[0], "kind": CAPACITY[1], "metadata": metadata, "spec": {"targetRef": {}}})

    upgrade(plane)
    assert api.get(*CRD, SCHEDULED_CAPACITIES.qualified) == theirs
    assert api.find(*DEPLOYMENT, "5spot-fleet", SYSTEM_NAMESPACE) is None
    # Nothing checks the authors of 5-Spot's kind, so no user may get a right on it.
    assert "capacit" not in plane.kubectl("get", "clusterroles,validatingadmissionpolicies", "-o", "json").replace(
        "csistoragecapacities", ""
    )
    assert findings(plane, *checks) == []

    upgrade(plane, *TAKE_OVER, fleet={"enabled": True})
    assert findings(plane, "crds", "takeover") == ["FiveSpotRuns"]
    upgrade(plane)
    assert api.find(*DEPLOYMENT, "5spot-fleet", SYSTEM_NAMESPACE) is not None


def test_an_extra_manager_serves_its_namespaces_with_the_rights_that_the_chart_gives_it(own_control_plane):
    plane = own_control_plane(audit=False, crds=[])
    api = plane.api
    west, east = make_namespace(api, "west"), make_namespace(api, "east")
    upgrade(plane, namespaces=[west], extraManagers={"east": [east]})
    for namespace in (west, east):
        api.create(schedule("hours", namespace, {"enabled": False}))
        spec = {"template": {"spec": machine("a", namespace)["spec"]}, "hosts": [{"name": "a"}]}
        metadata = {"name": "lab", "namespace": namespace}
        api.create({"apiVersion": SET[0], "kind": SET[1], "metadata": metadata, "spec": spec})

    with ExitStack() as stack:
        for name in ("5spot-east-controller", "5spot-east-fleet"):
            pod = api.get(*DEPLOYMENT, name, SYSTEM_NAMESPACE)["spec"]["template"]["spec"]
            arguments = pod["containers"][0]["args"][1:]
            environment = {"POD_NAMESPACE": SYSTEM_NAMESPACE}
            stack.enter_context(
                ManagerProcess(plane, *arguments, account=pod["serviceAccountName"], environment=environment)
            )
        eventually(
            lambda: api.get(*SET, "lab", east)["status"].get("conditions", [{}])[0].get("reason") == "HostsSettled",
            60,
            what="the fleet has created the member, and the machine controller has reported on it",
        )
    assert api.list(*MACHINE, west) == []
    leases = {each["metadata"]["name"] for each in api.list("coordination.k8s.io/v1", "Lease", SYSTEM_NAMESPACE)}
    assert leases == {"5spot-east-leader", "5spot-east-fleet-leader"}
    assert findings(plane, "namespaces", "rights", "surplus") == []
