"""The delay between attempts to create a machine that status has not recorded."""

from datetime import timedelta

import pytest

from fivespot.controllers.scheduledmachine.limits.creations import (
    await_restore,
    begin_attempt,
    confirm_attempt,
    next_attempt,
)
from fivespot.controllers.scheduledmachine.observe.record import Attempt, Record
from fivespot.controllers.scheduledmachine.timings import Timings
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import NOW, at, head, machine, machine_ref, snapshot, stored_status


@pytest.mark.parametrize(
    ("in_burst", "created", "delay"),
    [(1, "m-1", Timings().replacement_delay(1).total_seconds()), (9, "", 0), (10, "", Timings().refusal_base)],
)
@pytest.mark.parametrize("share", [0, 0.5, 1, 2])
def test_a_lost_machine_or_a_burst_delays_the_next_attempt_until_the_delay_is_over(in_burst, created, delay, share):
    s, record = snapshot(), Record()
    record.attempt = Attempt(s.monotonic - share * delay, in_burst, created)
    held, left = next_attempt(record, s), (1 - share) * delay
    assert (held and held.until) == (NOW + timedelta(seconds=left) if left > 0 else None)


@pytest.mark.parametrize(("recorded", "delayed"), [("m-0", True), ("m-1", False)])
def test_a_created_machine_delays_the_next_until_status_has_named_it_once(recorded, delayed):
    record = Record()
    begin_attempt(record, snapshot())
    confirm_attempt(record, "m-1")
    for s in (snapshot(stored=stored_status(machineRef=machine_ref(recorded))), snapshot()):
        assert (next_attempt(record, s) is not None) is delayed


@pytest.mark.parametrize(
    ("count", "gap", "found", "delayed"),
    [(10, 0.5, None, True), (9, 0.5, None, False), (10, 1, None, False), (10, 0.5, machine(), False)],
)
def test_only_rapid_attempts_without_a_machine_are_a_burst(count, gap, found, delayed):
    record = Record()
    for number in range(count):
        s = snapshot(monotonic=number * gap, machine=found)
        begin_attempt(record, s)
    assert (next_attempt(record, s) is not None) is delayed


@pytest.mark.contract("B16.2")
@pytest.mark.parametrize(
    ("metadata", "changes", "waits"),
    [
        ({}, {}, True),
        ({}, {"leading_for": 9.5}, False),
        ({"generation": 2}, {}, False),
        ({"finalizers": ()}, {}, False),
        ({}, {"stored": stored_status()}, False),
        ({}, {"machine": machine()}, False),
    ],
)
def test_only_a_copy_that_has_just_arrived_waits_two_minutes_for_its_machine(metadata, changes, waits):
    copy, record = replace(head(), **{"generation": 1, "creation_timestamp": at(seconds=11)} | metadata), Record()
    s = snapshot(**{"head": copy, "stored": stored_status({}), "leading_for": 10.0} | changes)
    held = await_restore(record, s)
    assert (held and held.until) == (NOW + timedelta(minutes=2) if waits else None)
    assert (await_restore(record, snapshot(monotonic=s.monotonic + 119)) is not None) is waits
    assert await_restore(record, snapshot(monotonic=s.monotonic + 120)) is None
