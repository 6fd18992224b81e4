"""B1.8 and B7.1 with Cluster API's own MachineHealthCheck: a marked Machine is replaced after the delay."""

from __future__ import annotations

from typing import Any

import pytest

from support.environment import Environment
from support.rig import Rig, seconds_between

pytestmark = pytest.mark.together

BRAKE_SECONDS = 10.0
"""B7.1: before the first replacement."""


def check_health(environment: Environment, rig: Rig) -> None:
    """Create a MachineHealthCheck that treats a Node as unhealthy when it is not ready for a second."""
    condition: dict[str, Any] = {"type": "Ready", "status": "False"}
    selector = {"matchLabels": {"5spot.finos.org/scheduled-machine": rig.name}}
    if environment.core_version == "v1beta2":
        spec: dict[str, Any] = {"checks": {"unhealthyNodeConditions": [{**condition, "timeoutSeconds": 1}]}}
    else:
        spec = {"unhealthyConditions": [{**condition, "timeout": "1s"}], "maxUnhealthy": "100%"}
    environment.api.create(
        {
            "apiVersion": environment.machines[0],
            "kind": "MachineHealthCheck",
            "metadata": {"name": rig.name, "namespace": rig.namespace},
            "spec": {"clusterName": "prod", "selector": selector, **spec},
        }
    )


def wait_replacing(rig: Rig) -> None:
    """Wait until a replacement is counted; the deletion itself may fall between two polls."""
    rig.until(lambda: rig.status.get("replacements", {}).get("count") == 1, what="it is being replaced")


@pytest.mark.contract("B1.8")
def test_an_unhealthy_machine_is_replaced_after_the_delay(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("unhealthy"))
    first = rig.bring_up()
    check_health(environment, rig)
    rig.of(rig.infrastructure).edit(node={"ready": False})
    wait_replacing(rig)
    rig.wait_phase("Pending", "ReplacementDelayed")
    assert rig.find_machine() is None
    # Events are written beside the status, and may come later.
    rig.until(lambda: rig.events("Remediating"), what="people are told")
    second = rig.wait_ready(60, after=first)
    counted = rig.status["replacements"]
    assert counted["count"] == 1, "until it has been ready for long"
    waited = seconds_between(counted["lastTime"], second["metadata"]["creationTimestamp"])
    assert waited >= BRAKE_SECONDS - 1
    rig.until(
        lambda: rig.machine_condition("HealthCheckSucceeded").get("status") == "True",
        what="the new one is healthy",
    )


@pytest.mark.contract("B1.8")
def test_a_machine_with_the_skip_remediation_annotation_is_kept(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("skipped"))
    machine = rig.bring_up()
    rig.of(rig.machines).annotate({"cluster.x-k8s.io/skip-remediation": ""})
    check_health(environment, rig)
    rig.of(rig.infrastructure).edit(node={"ready": False})
    rig.wait_condition("MachineReady", "False")
    # A second machine under the same kind of check shows that the check had time to act.
    other = Rig.on(environment, environment.namespace("beside"))
    other.bring_up()
    check_health(environment, other)
    other.of(other.infrastructure).edit(node={"ready": False})
    wait_replacing(other)
    assert rig.machine()["metadata"]["uid"] == machine["metadata"]["uid"]
    assert "deletionTimestamp" not in rig.machine()["metadata"]
    assert rig.status["phase"] == "Active"
    assert "replacements" not in rig.status
