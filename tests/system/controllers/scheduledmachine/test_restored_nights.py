"""B16.6: a lending whose objects come back from a backup after its close, without uids, owners and status."""

from __future__ import annotations

import pytest

from fivespot.api import names
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Resource
from fivespot.testing.clusterapi.core import MACHINES
from support.moves import as_restored
from support.nights import K0SMOTRON, SCHEDULES, at, lent

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("B16.6")]

SCHEDULE = Resource(names.PROVIDER_GROUP, "v1alpha1", "timebasedspotschedules", SCHEDULES[1])
LENDING = (K0SMOTRON.bootstrap, K0SMOTRON.machine, MACHINES, SCHEDULED_MACHINES)
TERMS = {"handback": {"deadline": "1m"}, "gracefulShutdownTimeout": "1m", "nodeDrainTimeout": "1m"}


def take_away(night, kinds):
    """Remove objects as the loss of a management cluster does, and return their backup."""
    backup = [as_restored(night.rig.of(kind).get()) for kind in kinds]
    store = night.rig.cluster.server.cluster.store
    for kind in kinds:
        for entry in list(store.collection(kind.group, kind.plural).entries.values()):
            store.remove(kind.group, kind.plural, entry.key)
    return backup


async def restore(night, backup, minute):
    """Bring the objects back. A finalizer keeps the Machine, so that its deadline stays in status."""
    await night.until(minute)
    for body in backup:
        if body["kind"] == "Machine":
            body["metadata"]["finalizers"].append("example.com/slow")
        night.rig.api.create(body)
    await night.until(minute + 0.2)


def assert_overdue(night, close):
    assert (night.status.handback_close, night.status.handback_deadline) == (at(close), at(close + 1))
    assert night.rig.state("Late") == ("True", "HandbackOverdue")
    assert "deletionTimestamp" in night.rig.machine()["metadata"], "it gets no new grace period"


@pytest.mark.parametrize("kinds", [LENDING, (SCHEDULE, *LENDING)], ids=["the machine", "with its schedule"])
@pytest.mark.parametrize("close", [17, 20, 23], ids=["moved earlier", "as announced", "moved later"])
async def test_the_deadline_counts_from_the_close_and_not_from_the_restore(kinds, close):
    async with lent(**TERMS) as night:
        night.move_close(close)
        await night.until(5)
        await restore(night, take_away(night, kinds), 27)
        assert_overdue(night, close)


async def test_a_close_without_notice_is_dated_by_the_schedule():
    async with lent(**TERMS) as night:
        backup = take_away(night, LENDING)
        await night.until(6)
        night.rig.of(SCHEDULES).edit(enabled=False)
        await restore(night, backup, 10)
        assert_overdue(night, 6)


async def test_a_restore_in_a_later_window_keeps_the_machine_until_that_one_closes():
    async with lent(**TERMS) as night:
        await restore(night, take_away(night, (SCHEDULE, *LENDING)), 33)
        await night.until(40)
        assert (night.status.phase, night.status.handback_close) == ("Active", at(50))
        await restore(night, take_away(night, (SCHEDULE, *LENDING)), 55)
        assert_overdue(night, 50)


async def test_a_restored_machine_that_is_given_a_closed_schedule_is_not_late_for_that_one():
    async with lent(**TERMS) as night:
        night.rig.of(SCHEDULES, "closed").add({"windows": [{"days": ["tue"], "start": "01:00", "end": "02:00"}]})
        await restore(night, take_away(night, LENDING), 5)
        await night.until(10)
        night.rig.edit(schedule={"name": "closed"})
        await night.until(10.1)
        assert night.status.handback_close == at(10)
