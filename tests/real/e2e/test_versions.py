"""B2.1: each version of Machines that Cluster API serves can be chosen, and one serves for everything."""

from __future__ import annotations

import pytest

from controlplane import select
from harness import MANAGER_USER
from support.environment import Environment
from support.rig import Rig

pytestmark = pytest.mark.long


@pytest.mark.contract("B2.1")
def test_the_older_api_version_works_throughout_with_its_own_form_of_references(environment: Environment) -> None:
    """Cluster API converts what was sent: a reference in the form of the other version would be refused or lost.

    The newer version, which the manager takes by itself, serves in all other tests.
    """
    version = "v1beta1"
    namespace = environment.namespace("version")
    rig = Rig.on(environment, namespace)
    with environment.other_manager(environment={"CAPI_MACHINE_API_VERSION": version}):
        mark = environment.plane.audit_log.mark()
        machine = rig.bring_up(nodeDrainTimeout="90s")
        assert rig.status["machineRef"]["apiVersion"] == f"cluster.x-k8s.io/{version}"
        assert rig.condition("MachineReady")["status"] == "True"
        rig.of(rig.infrastructure).edit(node={"ready": False})
        # At v1beta1, the v1beta2 Ready condition is in another field.
        rig.wait_condition("MachineReady", "False")
        rig.active(False)
        rig.wait_phase("Inactive")
        rig.wait_gone()
        events = environment.plane.audit(since=mark)
    sent = select(events, user=MANAGER_USER, resource="machines", namespace=namespace)
    assert {event["objectRef"]["apiVersion"] for event in sent} == {version}
    # A read of the Machine is sent only where a cache is behind, and a patch only if Cluster API has looked for the
    # infrastructure object before it was there.
    assert {event["verb"] for event in sent} - {"get", "patch"} == {"create", "delete"}
    if environment.core_version == "v1beta2":
        group = rig.family.machine.group
        reference = {"apiGroup": group, "kind": rig.family.machine.kind, "name": rig.name}
        assert machine["spec"]["infrastructureRef"] == reference
        assert machine["spec"]["deletion"]["nodeDrainTimeoutSeconds"] == 90
