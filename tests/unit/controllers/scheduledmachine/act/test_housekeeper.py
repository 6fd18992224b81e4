"""The periodic work: the wall clock, broken watches, unused caches and orphans."""

from __future__ import annotations

from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from fivespot.controllers.scheduledmachine.act import housekeeper
from fivespot.controllers.scheduledmachine.limits.restrictions import Restrictions
from fivespot.controllers.scheduledmachine.timings import Timings
from unit.controllers.scheduledmachine.act.contexts import still_context


@pytest.fixture
def house(monkeypatch):
    house = SimpleNamespace(context=still_context(), informers=Mock(), orphans=AsyncMock(), restrictions=Restrictions())
    monkeypatch.setattr(housekeeper, "OrphanSearch", Mock(return_value=house.orphans))
    timings = Timings(orphan_age=20, orphan_search=100, outage_limit=40, clock_check=7)
    house.keeper = housekeeper.Housekeeper(house.context, house.informers, timings, house.restrictions)
    house.keeper.begin_term()
    return house


async def run_after(house, seconds, jump=0):
    house.context.seconds += seconds
    house.context.wall += timedelta(seconds=seconds + jump)
    return await house.keeper.run()


@pytest.mark.parametrize(("jump", "wakes"), [(0, 0), (2, 0), (2.5, 1), (-2.5, 1)])
async def test_a_wall_clock_that_is_set_wakes_every_machine_once(house, jump, wakes):
    for each in (0, jump, 0):
        await run_after(house, 10, each)
    assert house.informers.enqueue_all.call_count == wakes


async def test_a_clock_that_was_set_between_terms_wakes_nothing(house):
    await run_after(house, 0)
    house.keeper.begin_term()
    await run_after(house, 10, jump=60)
    house.informers.enqueue_all.assert_not_called()


async def test_orphans_are_searched_at_intervals_and_not_during_the_stop(house):
    for seconds, stopped, searches in [(19, "", 0), (1, "", 1), (99, "", 1), (1, "audit", 1), (0, "", 2)]:
        house.restrictions.stopped = stopped
        await run_after(house, seconds)
        assert house.orphans.remove.await_count == searches


async def test_each_run_notes_lasting_outages_closes_unused_caches_and_asks_for_the_next(house):
    house.informers.note_outages.assert_called_with(1000 - 40)
    assert (await run_after(house, 10)).requeue_after == 7
    house.informers.note_outages.assert_called_with(1010 - 40)
    house.informers.close_unnamed.assert_called_once()
