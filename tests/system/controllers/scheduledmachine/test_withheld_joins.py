"""B12.11: a join that the server refuses, because its owner has taken it back, is withheld and no fault."""

from __future__ import annotations

import pytest

from fivespot.history.record import read_history
from support.nights import K0SMOTRON, lent
from system.controllers.scheduledmachine.join_failures import NO_CONNECTION, exited, failing, report

pytestmark = [pytest.mark.virtual_time, pytest.mark.contract("B12.11")]

TAKEN_BACK = exited(179)
GUARD = pytest.mark.parametrize("guard", [False, True], ids=["unguarded", "guarded"])


def totals(night):
    return read_history(night.rig.status["history"]).totals(night.rig.cluster.clock.now())["2026-01"]


def faults(night):
    return [each for each in ("Late", "Stalled", "StartMissed") if night.status.condition(each).is_true]


@GUARD
@pytest.mark.parametrize("before", [TAKEN_BACK, NO_CONNECTION, exited(2)], ids=["at once", "off", "broke off"])
async def test_a_window_that_ends_during_a_take_back_is_neither_late_nor_missed(guard, before):
    async with lent(guard=guard, script=failing(before), readyTimeout="3m") as night:
        await night.until(5)
        assert bool(faults(night)) == (before != TAKEN_BACK)
        report(night, TAKEN_BACK)
        await night.until(6)
        await night.stop_manager()
        await night.start_manager()
        await night.until(12)
        assert (night.status.reason, faults(night)) == ("TakenBackOnHost", [])
        why = await night.why()
        assert ("take-back" in why.cause, why.needed) == (True, False)
        await night.until(21)
        assert (night.rig.present(), faults(night), night.rig.status.get("missedWindows")) == ([], [], None)
        counted = totals(night)
        assert (counted.late_starts, counted.missed_starts) == (0, 0)
        assert counted.offered_seconds <= (100 if before == TAKEN_BACK else 250)
        assert (night.vacated is not None) == (guard and before == exited(2))


@GUARD
async def test_the_server_joins_in_the_same_window_once_the_take_back_has_ended(guard):
    async with lent(guard=guard, script=failing(TAKEN_BACK), readyTimeout="3m") as night:
        await night.until(8)
        night.rig.of(K0SMOTRON.machine).edit(create=None)
        await night.until(9)
        assert (night.host.running, night.status.ready, faults(night)) == (True, True, [])
        await night.until(21)
        counted = totals(night)
        assert (counted.late_starts, counted.missed_starts, counted.longest_start < 60) == (0, 0, True)
        assert night.returns == {"on time": 1}


@GUARD
async def test_another_failure_after_the_take_back_has_its_own_timeout_and_is_missed(guard):
    async with lent(guard=guard, script=failing(TAKEN_BACK), readyTimeout="3m") as night:
        await night.until(6)
        report(night, NO_CONNECTION)
        await night.until(8)
        assert faults(night) == ["Stalled"]
        await night.until(10)
        assert faults(night) == ["Late", "Stalled"]
        await night.until(21)
        assert (faults(night), totals(night).missed_starts) == (["StartMissed"], 1)


async def test_the_grace_period_of_a_refused_join_needs_no_attention():
    async with lent(script=failing(TAKEN_BACK), handback=None, gracefulShutdownTimeout="5m") as night:
        await night.until(22)
        assert night.status.reason == "GracePeriodActive"
        assert not (await night.why()).needed
        await night.until(27)
        assert (faults(night), totals(night).missed_starts) == ([], 0)
