"""Many pools over weeks, against a calculation that shares no code with the product."""

from __future__ import annotations

import random
from collections import Counter
from datetime import UTC, date, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from fivespot.cli.daily.report.formats import as_json
from fivespot.controllers.scheduledcapacity import controller
from fivespot.history.record import read_history
from fivespot.history.replica_time import read_replica_time
from fivespot.lending.kinds import CAPACITIES
from fivespot.views.report.record import Record
from fivespot.views.report.rows import build_report
from system.simulation.pool_site import Steps, hours, pool_site, window

pytestmark = [pytest.mark.long, pytest.mark.virtual_time, pytest.mark.contract("E11", "E14", "E15")]

BERLIN, MINUTE, SECOND = ZoneInfo("Europe/Berlin"), timedelta(minutes=1), timedelta(seconds=1)
HOLIDAYS = (date(2027, 3, 26), date(2027, 3, 29))
"""Good Friday and Easter Monday. The clocks change between them."""
SCHEDULES = {
    "office": window("mon-fri", "08:00", "18:00") | {"holidays": {"country": "DE", "subdivision": "BY"}},
    "nights": window("mon-sun", "22:00", "06:00"),
    "noon": window("mon-sun", "11:00", "13:00"),
    "afternoon": window("thu", "13:00", "18:00"),
    "small-hours": window("sun", "01:00", "04:00"),
}
IS_ACTIVE = {
    "office": lambda at: at.weekday() < 5 and at.date() not in HOLIDAYS and 8 <= at.hour < 18,
    "nights": lambda at: at.hour >= 22 or at.hour < 6,
    "noon": lambda at: 11 <= at.hour < 13,
    "afternoon": lambda at: at.weekday() == 3 and 13 <= at.hour < 18,
    "small-hours": lambda at: at.weekday() == 6 and 1 <= at.hour < 4,
}


class Model:
    """A random pool. Each size is a pair of the least and the most replicas."""

    def __init__(self, number, start, days):
        rng = random.Random(number)
        self.name, self.ranges = f"p{number}", number % 3 == 2
        self.schedule = ("office", "nights")[number % 2]

        def size(least, most):
            low = rng.randint(least, most)
            return low, low + self.ranges * rng.randint(1, 9)

        self.active = size(3, 8)
        self.inactive = (low := rng.randint(0, 2)), low + self.ranges
        self.peaks = {name: size(5, 20) for name in ("noon", "afternoon", "small-hours") if number % 5 != 4}
        begins = sorted(rng.sample(range(1, days * 24 - 12), days // 4 + 1))
        self.overrides = [
            (begin := start + timedelta(hours=hour), begin + rng.randint(1, 20) * 30 * MINUTE, rng.random() < 0.6)
            for hour in begins
        ]

    def spec(self):
        def entry(value, limits, size):
            return {limits: {"min": size[0], "max": size[1]}} if self.ranges else {value: size[0]}

        capacity = entry("activeValue", "activeRange", self.active) | entry(
            "inactiveValue", "inactiveRange", self.inactive
        )
        peaks = [{"schedule": hours(name)} | entry("value", "range", size) for name, size in self.peaks.items()]
        overrides = [
            {"name": f"o{n}", "active": active, "from": begin.isoformat(), "until": end.isoformat()}
            for n, (begin, end, active) in enumerate(self.overrides)
        ]
        return {"capacity": capacity | {"peaks": peaks}, "schedule": self.schedule, "overrides": overrides}

    def wanted(self, instant):
        local = instant.astimezone(BERLIN)
        live = [active for begin, end, active in self.overrides if begin <= instant < end]
        if not (live[-1] if live else IS_ACTIVE[self.schedule](local)):
            return False, self.inactive
        sizes = [self.active, *(size for name, size in self.peaks.items() if IS_ACTIVE[name](local))]
        return True, tuple(map(max, zip(*sizes, strict=True)))


def steps(asked, end):
    """The sizes that were asked for, without one that a rise passes at once because a peak begins at that instant."""
    found = Steps()
    for (size, *_), at in zip(asked.values, asked.instants, strict=True):
        if at >= end:
            break
        if len(found.values) > 1 and found.values[-2] < found.values[-1] < size and at - found.instants[-1] < SECOND:
            del found.values[-1], found.instants[-1]
        found.note(at, size)
    return found.values


def reported(site, name):
    stored = site.rig.named(name).status["history"]
    record = Record(CAPACITIES, "default", name, "Kind/name", read_history(stored), replicas=read_replica_time(stored))
    return as_json(build_report([record], None, "machine", site.now))["total"]


def counter(fleet, name):
    lines = fleet.manager.context.metrics.render().decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(f"{name}{{"))


@pytest.mark.parametrize(("pools", "first", "days"), [(3, 25, 4), (30, 1, 31)])
async def test_each_size_and_the_hours_equal_an_independent_calculation(monkeypatch, pools, first, days):
    # Nobody else writes here, so the poll at rest has nothing to find.
    monkeypatch.setattr(controller, "_POLL", 6 * 3600.0)
    start = datetime(2027, 3, first, tzinfo=UTC)
    models, totals = [Model(number, start, days) for number in range(pools)], Counter()
    async with pool_site(start.isoformat()) as site:
        for name, spec in SCHEDULES.items():
            site.add_schedule(name, spec)
        for model in models:
            site.add_pool(model.name, **model.spec())
        async with site.providers(), site.fleet() as fleet:
            await site.until(start + timedelta(days=days))
            for model in models:
                site.rig.named(model.name).edit(readyTimeout="31m")
            await site.until(site.now + timedelta(seconds=1))
            counted = [
                counter(fleet, f"fivespot_capacity_{each}_seconds_total") for each in ("replica", "saved_replica")
            ]
        for model in models:
            replicas, minutes, asked = 0, Counter(), site.asked[model.name]
            expected_steps = [0]
            for minute in range(days * 24 * 60):
                instant = start + (minute + 0.5) * MINUTE
                up, (low, high) = model.wanted(instant)
                replicas = min(max(replicas, low), high)
                limits = (str(low), str(high)) if model.ranges else (None, None)
                assert asked.at(instant) == (replicas, *limits), (model.name, instant)
                expected_steps += [replicas] * (replicas != expected_steps[-1])
                minutes["replicaHours"] += replicas
                minutes["replicaHoursSaved"] += 0 if up else max(model.active[0] - replicas, 0)
            # No size was passed through between two minutes, as at a change from one peak to another.
            assert steps(asked, instant) == expected_steps, model.name
            report = reported(site, model.name)
            for figure, amount in minutes.items():
                assert report[figure] == pytest.approx(amount / 60, rel=0.005), (model.name, figure)
            assert (report["lateHandbacks"], report["lateStarts"], report["hoursWithoutManager"]) == (0, 0, 0)
            totals += minutes
    assert counted == pytest.approx([60 * totals["replicaHours"], 60 * totals["replicaHoursSaved"]], rel=0.005)
