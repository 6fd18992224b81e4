"""The steps of the page convert a cluster that stores v1alpha1, and its machine keeps running."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from controlplane import ControlPlane
from harness import MANIFESTS, ManagerProcess
from harness.providers import ProviderKind, provider_crd
from support import eventually
from support.cluster import make_namespace
from support.doc_pages import read_page
from support.machines import machine
from support.rig import BOOTSTRAP, INFRASTRUCTURE, MACHINES, Rig
from support.sandbox import shell_in

pytestmark = pytest.mark.long

PAGE = MANIFESTS.parent / "docs" / "guides" / "migrating-from-5-spot.md"
OLD = {"apiVersion": "5spot.finos.org/v1alpha1", "kind": "ScheduledMachine"}


def test_a_running_machine_survives_the_conversion(
    own_control_plane: Callable[..., ControlPlane], tmp_path: Path
) -> None:
    definition = provider_crd("ScheduledMachine")
    definition["metadata"]["name"] = "scheduledmachines.5spot.finos.org"
    definition["spec"]["group"] = "5spot.finos.org"
    plane = own_control_plane(crds=[definition])
    api, namespace = plane.api, make_namespace(plane.api, "old")
    old = machine("web", namespace, gracefulShutdownTimeout="0s") | OLD
    old["spec"]["schedule"] = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"], "enabled": True}
    old["metadata"]["finalizers"] = ["5spot.finos.org/scheduledmachine"]
    owner = {**OLD, "name": "web", "uid": api.create(old)["metadata"]["uid"], "controller": True}
    api.patch_status(OLD["apiVersion"], OLD["kind"], "web", namespace, {"phase": "Active", "inSchedule": True})
    metadata = {"name": "web", "namespace": namespace, "labels": {"5spot.finos.org/scheduled-machine": "web"}}
    references = []
    for api_version, kind in (BOOTSTRAP, INFRASTRUCTURE):
        api.create({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": {}})
        references.append({"apiGroup": api_version.partition("/")[0], "kind": kind, "name": "web"})
    running = api.create(
        {
            "apiVersion": MACHINES[0],
            "kind": "Machine",
            "metadata": {**metadata, "ownerReferences": [owner]},
            "spec": {
                "clusterName": "prod",
                "bootstrap": {"configRef": references[0]},
                "infrastructureRef": references[1],
            },
        }
    )

    read_page(PAGE, section="From v1alpha1").run(tmp_path, shell_in(tmp_path, plane, namespace), 200)

    rig = Rig(api, namespace, provider=ProviderKind(api, "TimeBasedSpotSchedule"))
    with ManagerProcess(plane):
        status = rig.wait_phase("Active", "MachineCreated", 60)
        assert status["machineRef"]["uid"] == running["metadata"]["uid"]
        assert rig.machine()["metadata"]["ownerReferences"][0]["apiVersion"] == "5spot.finos.org/v1beta1"
        plane.kubectl("apply", "--server-side", "-f", str(tmp_path / "new.yaml"))
        plane.kubectl("patch", "-n", namespace, "tbss/web", "--type=merge", "-p", '{"spec":{"enabled":false}}')
        eventually(lambda: not rig.is_up, 60, what="the machine follows its new schedule")
