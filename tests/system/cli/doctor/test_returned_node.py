"""``fivespot doctor`` at night, while a Node that no Machine has taken over has the label of a host."""

import pytest

from fivespot.runtime.resources import NODES
from system.cli.why.lab_answers import lent
from system.controllers.scheduledmachine.join_failures import exited

ADDRESS = "192.0.2.53"


@pytest.mark.parametrize(
    ("join", "is_reported"), [({"create": "Never"}, False), ({"create": "Fail", "failure": exited(175)}, True)]
)
def test_it_is_a_leftover_only_if_the_server_refuses_the_join(lab, join, is_reported):
    lent(lab, {"address": ADDRESS, **join})
    metadata = {"name": "ws-3", "labels": {"k0smotron.io/machine-name": "lab-1"}}
    status = {
        "addresses": [{"type": "InternalIP", "address": ADDRESS}],
        "conditions": [{"type": "Ready", "status": "True"}],
    }
    lab.rig.do(lab.rig.client.create(NODES, {"metadata": metadata, "status": status}))

    [result] = lab.rig.json("doctor --check hosts")["checks"]
    assert ("AlreadyANode" in [each["code"] for each in result["findings"]]) == is_reported
