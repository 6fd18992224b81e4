"""The metrics of how long Machines take to start and to go."""

from __future__ import annotations

import pytest

from fivespot.controllers.scheduledmachine.observe.record import Record
from fivespot.controllers.scheduledmachine.report.transition_times import TransitionTimes
from fivespot.lending.cluster_api import Known
from fivespot.runtime import Metrics, Object, Records
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import NOW, at, machine, ready_machine, snapshot
from unit.controllers.scheduledmachine.decide.deadlines import minute

STARTING, GOING = snapshot(machine=machine()), snapshot(machine=machine(deleting=True))
"""Created an hour before NOW; deleted five seconds before it."""
READY, GONE = snapshot(machine=ready_machine()), snapshot()


def samples(*snapshots):
    metrics, records = Metrics(process=False), Records(Record)
    times = TransitionTimes(metrics, records)
    for s in snapshots:
        times.observe(records.of(Object(b"{}", s.head)), s)
    lines = (line.split() for line in metrics.render().decode().splitlines() if line[0] != "#")
    return {name.removeprefix("fivespot_machine_"): float(value) for name, value in lines}


@pytest.mark.parametrize(
    ("seen", "lead", "drain"),
    [
        ([STARTING, STARTING, READY, READY], [600], []),
        ([STARTING, snapshot(machine=ready_machine(ready_since=None))], [3600], []),
        ([STARTING, snapshot(machine=ready_machine(ready_since=minute(-61)))], [0], []),
        ([snapshot(machine=machine(node="node-1")), READY], [], []),
        ([snapshot(machine=machine(ready=True)), READY], [], []),
        ([STARTING, GONE], [], []),
        ([STARTING, GOING, GOING, GONE, GONE], [], [5]),
        ([GOING, snapshot(machine=machine(uid="m-2"))], [], [5]),
        ([GOING, snapshot(machine_known=Known.UNKNOWN)], [], []),
    ],
)
def test_each_finished_transition_is_timed_once_by_the_machines_timestamps(seen, lead, drain):
    found = samples(*seen)
    for name, times in (("lead", lead), ("drain", drain)):
        assert (found[f"{name}_time_seconds_count"], found[f"{name}_time_seconds_sum"]) == (len(times), sum(times))


def test_the_oldest_unfinished_transition_of_each_direction_is_shown():
    younger = snapshot(machine=machine(head=replace(machine().head, creation_timestamp=at(minutes=1))))
    fleet = [younger, STARTING, younger, GOING, READY]
    found = samples(*(replace(s, head=replace(s.head, name=f"web-{n}")) for n, s in enumerate(fleet)))
    ages = [NOW.timestamp() - since for name, since in found.items() if name.startswith("transition_start")]
    assert sorted(ages) == [5, 3600]
