"""The lifecycle of a machine with the real Cluster API: created, adopted, running, ready, deleted in order."""

from __future__ import annotations

from typing import Any

import pytest

from controlplane import select, tally
from fivespot.testing.clusterapi import SIMULATED, SIMULATED_EARLIER, KindFamily
from harness import MANAGER_USER
from real.e2e.cases import lifecycle
from support.environment import Environment
from support.rig import Rig

pytestmark = pytest.mark.together

CORE_USER = "cluster-api-core"


@pytest.mark.contract("B1.1", "B4.2")
@pytest.mark.parametrize("family", [SIMULATED, SIMULATED_EARLIER], ids=lambda family: family.contract)
def test_a_wanted_machine_is_adopted_runs_and_is_mirrored(environment: Environment, family: KindFamily) -> None:
    lifecycle.a_wanted_machine_is_adopted_runs_and_is_mirrored(environment, family)


@pytest.mark.contract("B4.2")
def test_running_needs_a_registered_node_and_ready_a_ready_one(environment: Environment) -> None:
    lifecycle.running_needs_a_registered_node_and_ready_a_ready_one(environment)


@pytest.mark.contract("B4.1")
def test_the_message_includes_the_failure_that_the_provider_reports(environment: Environment) -> None:
    lifecycle.the_message_includes_the_failure_that_the_provider_reports(environment)


@pytest.mark.contract("B1.10", "B2.1")
def test_cluster_api_deletes_the_others_after_the_machine(environment: Environment) -> None:
    """B5.2 as well: the manager requests one deletion."""
    rig = Rig.on(environment, environment.namespace("order"))
    rig.bring_up()
    mark = environment.plane.audit_log.mark()
    rig.active(False)
    rig.wait_phase("Inactive")
    events = environment.plane.audit(since=mark)
    asked = select(events, user=MANAGER_USER, verbs="delete", namespace=rig.namespace)
    # A child that Cluster API deleted may stay cached longer than the Machine, causing a redundant DELETE.
    ours = [event for event in asked if event["responseStatus"]["code"] not in {404, 409}]
    # A deletion conflicts at most once for each change that Cluster API makes to the Machine.
    changes = select(events, user=CORE_USER, verbs=("patch", "update"), resource="machines", namespace=rig.namespace)
    for number, refused in enumerate((event for event in asked if event["responseStatus"]["code"] == 409), 1):
        before = [c for c in changes if c["requestReceivedTimestamp"] < refused["stageTimestamp"]]
        assert len(before) >= number, refused
    assert tally(ours) == {"delete cluster.x-k8s.io/machines": 1}
    theirs = select(events, user=CORE_USER, verbs="delete", namespace=rig.namespace)
    assert [event["objectRef"]["resource"] for event in _first_of_each(theirs)] == [
        rig.family.machine.plural,
        rig.family.bootstrap.plural,
    ]
    assert ours[0]["requestReceivedTimestamp"] < theirs[0]["requestReceivedTimestamp"]


@pytest.mark.contract("B1.10")
def test_slow_infrastructure_keeps_the_other_objects_until_it_is_deleted(environment: Environment) -> None:
    lifecycle.slow_infrastructure_keeps_the_other_objects_until_it_is_deleted(environment)


@pytest.mark.contract("B1.3", "B1.21")
def test_flips_in_quick_succession_converge_with_one_machine_at_a_time(environment: Environment) -> None:
    lifecycle.flips_in_quick_succession_converge_with_one_machine_at_a_time(environment)


def _first_of_each(events: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Requests are repeated while their effect is not seen; the first of each kind tells the order."""
    seen: dict[str, dict[str, Any]] = {}
    for event in events:
        seen.setdefault(event["objectRef"]["resource"], event)
    return list(seen.values())
