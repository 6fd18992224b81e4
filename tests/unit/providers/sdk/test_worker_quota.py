"""The share of a controller's workers that one namespace gets."""

from __future__ import annotations

from support.schedule_kinds import Schedules, body

KIND = "ChangeFreezeSchedule"


async def test_slow_runs_of_one_namespace_leave_workers_for_others_and_all_finish(schedules: Schedules) -> None:
    slow = [body(KIND, f"hostile/s{n}", {}) for n in range(34)]
    schedules.delays = {each["metadata"]["name"]: 5 for each in slow}
    await schedules.create(*slow)
    async with schedules.manager():
        assert "active" not in await schedules.status(slow[0])
        await schedules.create(it := body(KIND, "it", {}))
        assert await schedules.state(it) == (True, "True", "NotFrozen")
        await schedules.status(it, 50)
        assert sorted(schedules.writes) == sorted([*schedules.delays, "it"])
