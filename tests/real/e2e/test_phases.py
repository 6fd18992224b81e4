"""B1 where Cluster API takes part: replacement, loss, grace, disabling, a change of kind."""

from __future__ import annotations

import pytest

from fivespot.testing.clusterapi import SIMULATED_EARLIER
from real.e2e.cases import phases
from real.e2e.cases.phases import (
    BRAKE,
)
from support.environment import Environment
from support.rig import Rig

pytestmark = pytest.mark.together


@pytest.mark.contract("B1.3", "B7.1")
def test_a_machine_that_someone_deletes_is_drained_and_replaced_after_a_delay(environment: Environment) -> None:
    phases.a_machine_that_someone_deletes_is_drained_and_replaced_after_a_delay(environment)


@pytest.mark.contract("B1.6", "B7.1")
def test_a_lost_machine_is_reported_and_replaced_once_its_objects_are_deleted(environment: Environment) -> None:
    phases.a_lost_machine_is_reported_and_replaced_once_its_objects_are_deleted(environment)


@pytest.mark.contract("B1.24", "B7.1")
def test_a_machine_whose_objects_are_deleted_before_provisioning_is_replaced(environment: Environment) -> None:
    """Cluster API waits for them for ever, and nobody else recreates them."""
    rig = Rig.on(environment, environment.namespace("unbegun"))
    rig.create(script={"create": "Never"})
    rig.until(lambda: _phase(rig) == "Provisioning", what="the Machine waits for its infrastructure")
    rig.until(lambda: rig.status["infrastructureRef"], what="the creation is complete")
    before = rig.machine()
    rig.api.delete(*rig.infrastructure, rig.name, rig.namespace)
    rig.until(lambda: _uid(rig) not in {"", before["metadata"]["uid"]}, BRAKE, what="another Machine")
    assert rig.status["replacements"]["count"] == 1
    rig.of(rig.infrastructure).edit(create="Succeed")
    rig.wait_ready()


def _phase(rig: Rig) -> str:
    phase: str = (rig.find_machine() or {}).get("status", {}).get("phase", "")
    return phase


def _uid(rig: Rig) -> str:
    uid: str = (rig.find_machine() or {}).get("metadata", {}).get("uid", "")
    return uid


@pytest.mark.contract("B1.9", "B1.13", "B1.20")
def test_disabling_includes_a_grace_period_in_which_nothing_changes(environment: Environment) -> None:
    rig = Rig.on(environment, environment.namespace("grace"))
    machine = rig.bring_up(gracefulShutdownTimeout="1h")
    rig.edit(enabled=False)
    status = rig.wait_phase("ShuttingDown", "GracePeriodActive")
    assert status["nextCleanup"] > status["shutdownRequestedTime"]
    rig.edit(enabled=True)
    rig.wait_phase("Active", "MachineReady")
    assert rig.machine()["metadata"]["uid"] == machine["metadata"]["uid"]
    assert "deletionTimestamp" not in rig.machine()["metadata"]
    rig.edit(enabled=False, gracefulShutdownTimeout="1s")
    rig.wait_phase("Disabled", "ScheduleDisabled")
    rig.wait_gone()


@pytest.mark.contract("B1.5", "B2.3")
def test_after_a_change_of_kind_the_next_machine_uses_it_and_nothing_of_the_old_kind_is_left(
    environment: Environment,
) -> None:
    rig = Rig.on(environment, environment.namespace("kinds"), family=environment.families[0])
    if environment.family is SIMULATED_EARLIER:
        pytest.skip("this release of Cluster API knows one contract only")
    before = rig.bring_up()
    later = Rig.on(environment, rig.namespace, family=SIMULATED_EARLIER)
    body = later.body()["spec"]
    rig.edit(bootstrapSpec=body["bootstrapSpec"], infrastructureSpec=body["infrastructureSpec"])
    rig.wait_condition("UpToDate", "False", "TemplateChanged")
    assert rig.machine()["metadata"]["uid"] == before["metadata"]["uid"], "nothing changes before the next activation"
    rig.active(False)
    rig.wait_phase("Inactive")
    rig.wait_gone()
    rig.active(True)
    later.wait_ready()
    assert later.condition("UpToDate")["status"] == "True"
    assert len(later.present()) == 3
    assert rig.present() == ["Machine"], "none of the old kinds"
