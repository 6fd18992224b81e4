"""B9 with the real Cluster API, under the shipped policies: an unforgiving provider releases every object."""

from __future__ import annotations

import pytest

from fivespot.api import names
from support.rig import Rig

pytestmark = pytest.mark.together


@pytest.mark.contract("B9.1")
def test_a_machine_that_never_had_bootstrap_data_is_released(environment):
    rig = Rig.on(environment, environment.namespace("no-data"))
    rig.create(script={"unforgiving": True}, bootstrap={"create": "Never"})
    rig.wait_made()
    rig.until(lambda: rig.machine_condition("InfrastructureReady").get("reason") == "NotReady")
    rig.active(False)
    rig.wait_gone()
    rig.wait_phase("Inactive")


@pytest.mark.contract("B9.2")
def test_an_infrastructure_object_that_never_had_a_machine_is_released(environment):
    rig = Rig.on(environment, environment.namespace("no-machine"))
    rig.create(active=False, script={"unforgiving": True})
    rig.wait_phase("Inactive")
    owner = rig.get()
    template = owner["spec"]["infrastructureSpec"]
    metadata = {
        "name": rig.name,
        "namespace": rig.namespace,
        "labels": {names.LABEL_MACHINE: rig.name},
        "annotations": {names.ANNOTATION_UID: owner["metadata"]["uid"]},
        "finalizers": [f"{template['kind'].lower()}s.infrastructure.cluster.x-k8s.io/simulated"],
    }
    environment.api.create({**template, "metadata": metadata})
    rig.wait_phase("ShuttingDown", "DeletingLeftovers")
    rig.wait_gone()
    rig.wait_phase("Inactive")
