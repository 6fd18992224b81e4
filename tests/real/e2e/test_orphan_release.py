"""B9.6 with the real Cluster API and garbage collector, under the shipped rights and policies."""

from __future__ import annotations

import pytest

from fivespot.api import names
from support import eventually
from support.cluster import CLUSTER_NAME
from support.rig import Rig

pytestmark = pytest.mark.long


@pytest.mark.timeout(900)
@pytest.mark.contract("B9.6")
def test_an_orphan_is_released_and_the_machine_for_that_is_removed(own_environment):
    environment = own_environment()
    api = environment.api
    namespace = environment.namespace("orphan")
    # A manager's first search covers only the API groups that some ScheduledMachine names.
    Rig.on(environment, namespace).create(active=False)
    resource = environment.family.machine
    metadata = {
        "name": "late",
        "namespace": namespace,
        "labels": {names.LABEL_MACHINE: "late", names.LABEL_CLUSTER: CLUSTER_NAME},
        "annotations": {names.ANNOTATION_UID: "00000000-aaaa-bbbb-cccc-000000000000"},
        "finalizers": [f"{resource.plural}.{resource.group}/simulated"],
    }
    script = {"unforgiving": True}
    api.create({"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, "spec": script})
    orphan = (resource.api_version, resource.kind, "late", namespace)
    machine = (*environment.machines, "late", namespace)
    api.delete(*orphan)
    # A new leader searches for orphans after two minutes, and then only every ten.
    with environment.other_manager():
        eventually(lambda: api.find(*machine), 200, what="the Machine is created", poll=1)
    eventually(lambda: not api.find(*orphan) and not api.find(*machine), 240, what="both are gone", poll=1)
    assert environment.forbidden() == []
