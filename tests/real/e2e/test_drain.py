"""B2.5: Cluster API drains the node, for as long as the ScheduledMachine says, and not at all when it says so.

Cluster API looks at a drain again every 20 seconds, which is why all of these run at once.
"""

from __future__ import annotations

import pytest

from real.e2e.cases import drain
from real.e2e.cases.drain import (
    TICKS,
    attach_volume,
)
from support.drains import add_budget, add_pod, pod_phase
from support.environment import Environment
from support.rig import Rig

pytestmark = pytest.mark.together

POD = "work"
"""The name of the Pod and of its budget."""


def cordoned(rig: Rig, node: str) -> bool:
    found = rig.node(node)
    return found is not None and found["spec"].get("unschedulable") is True


@pytest.mark.contract("B2.5")
def test_a_disruption_budget_holds_the_drain_until_the_timeout(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("budget"))
    rig.bring_up(nodeDrainTimeout="15s")
    add_pod(rig)
    add_budget(rig)
    node = rig.node_name
    rig.active(False)
    rig.wait_deleting("DrainingNode")
    # The message names the Pod and the budget.
    rig.wait_message(f"Pod {rig.namespace}/{POD}.*disruption budget {POD}")
    assert rig.status["phase"] == "ShuttingDown"
    assert cordoned(rig, node)
    infrastructure = rig.child(rig.infrastructure)
    assert infrastructure is not None
    assert "deletionTimestamp" not in infrastructure["metadata"], "still needed by what runs on it"
    rig.wait_phase("Inactive", timeout=TICKS)
    rig.wait_gone()
    assert pod_phase(rig) in {"Running", "gone"}, "never evicted: it went down with its node"


@pytest.mark.contract("B2.5")
def test_a_drain_continues_once_the_budget_allows_it(environment: Environment) -> None:
    drain.a_drain_continues_once_the_budget_allows_it(environment)


@pytest.mark.contract("B2.5")
def test_pods_without_a_budget_are_evicted(environment: Environment) -> None:
    drain.pods_without_a_budget_are_evicted(environment)


@pytest.mark.contract("B2.5")
def test_a_pod_that_does_not_end_is_named(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("endless"))
    rig.bring_up(nodeDrainTimeout="15s")
    add_pod(rig, ends="never")
    rig.active(False)
    rig.wait_message(f"Pod {rig.namespace}/{POD}.*deletionTimestamp", TICKS)
    rig.wait_phase("Inactive", timeout=TICKS)
    rig.wait_gone()


@pytest.mark.contract("B2.5")
def test_a_drain_timeout_of_zero_skips_the_drain_and_the_wait_for_volumes(environment: Environment) -> None:
    drain.a_drain_timeout_of_zero_skips_the_drain_and_the_wait_for_volumes(environment)


@pytest.mark.contract("B2.5")
def test_an_attached_volume_is_waited_for_until_the_timeout(environment: Environment) -> None:
    """The counterpart of the test of `0s`, which would otherwise pass without any wait for volumes."""
    rig = Rig.on(environment, environment.namespace("volume"))
    rig.bring_up(nodeDrainTimeout="15s")
    attach_volume(rig)
    rig.active(False)
    rig.wait_deleting("WaitingForVolumeDetach")
    rig.wait_message("[Vv]olume")
    rig.wait_phase("Inactive", timeout=TICKS)
    rig.wait_gone()
