"""A deletion is stated in status before it is sent, and a refused one is tried again. In virtual time."""

from __future__ import annotations

import asyncio

import pytest

from fivespot.controllers.scheduledmachine.timings import Timings
from fivespot.testing.faults import Fail
from support.rig import one_machine

CONFLICT_LIMIT = Timings().conflict_limit
STATUS = "scheduledmachines/status"


@pytest.fixture
async def rig(fivespot_cluster):
    async with one_machine(fivespot_cluster, gracefulShutdownTimeout="0s") as made:
        yield made


@pytest.mark.contract("B5.5")
async def test_status_shows_the_shutdown_by_the_time_the_machine_is_deleted(rig):
    phases = []
    rig.before("delete", "machines", lambda: phases.append(rig.status["phase"]))
    rig.active(False)
    await asyncio.sleep(5)
    assert phases == ["ShuttingDown"]


@pytest.mark.parametrize(
    "remove", [lambda rig: rig.edit(killSwitch=True), lambda rig: rig.delete()], ids=["kill switch", "deletion"]
)
async def test_a_removal_that_no_edit_is_to_prevent_waits_for_no_status_write(rig, remove):
    rig.fail(Fail(500), "patch", STATUS)
    remove(rig)
    await asyncio.sleep(1)
    assert not rig.is_up


async def test_a_status_write_that_is_forbidden_does_not_delay_the_deletion(rig):
    rig.fail(Fail(403), "patch", STATUS)
    rig.active(False)
    await asyncio.sleep(1)
    assert not rig.is_up


@pytest.mark.parametrize("readable", [True, False])
@pytest.mark.parametrize("code", [409, 500])
async def test_a_status_write_that_keeps_failing_delays_the_deletion_until_a_read_confirms_the_spec(
    rig, code, readable
):
    rig.fail(Fail(code), "patch", STATUS)
    # The manager's role has no get on ScheduledMachines.
    rig.fail(Fail(403), "get", "scheduledmachines")
    if not readable:
        rig.fail(Fail(500), "list", "scheduledmachines")
    rig.active(False)
    await asyncio.sleep(CONFLICT_LIMIT - 1)
    assert rig.is_up
    await asyncio.sleep(120)
    assert rig.is_up is not readable


async def test_a_refused_deletion_is_an_error_and_is_tried_again_after_half_a_minute(rig):
    deletions = rig.fail(Fail(403), "delete", "machines")
    rig.active(False)
    await asyncio.sleep(20)
    assert rig.status["phase"] == "Error"
    assert deletions.count == 1
    await asyncio.sleep(20)
    assert deletions.count == 2
