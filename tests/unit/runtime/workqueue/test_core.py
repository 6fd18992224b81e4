"""The state of a queue at exact instants."""

from __future__ import annotations

import math

import pytest

from fivespot.runtime.workqueue.core import EntryState, QueueCore, QueueEntry


@pytest.fixture
def core() -> QueueCore[str]:
    return QueueCore(lambda key: key[0])


def test_every_view_tells_running_ready_and_delayed_keys_apart(core: QueueCore[str]) -> None:
    for key, due in (("never", math.inf), ("late", 30), ("overdue", 9)):
        core.delay(key, due, None)
    core.add("again", 1, None)
    core.add("busy", 1, 7)
    assert [core.take(2), core.take(3)] == [("again", 1), ("busy", 2)]
    core.add("again", 4, None)
    core.add("ready", 1, None)
    assert core.ready_keys() == ["ready"]
    assert sorted(core.unfinished(10)) == [7, 8]
    assert core.snapshot(10) == [
        QueueEntry("again", EntryState.RUNNING_AGAIN, None, 0, 0, 8),
        QueueEntry("busy", EntryState.RUNNING, None, 0, 7, 7),
        QueueEntry("ready", EntryState.READY, None, 0, 0, 9),
        QueueEntry("overdue", EntryState.DELAYED, 0, 0, 0, 0),
        QueueEntry("late", EntryState.DELAYED, 20, 0, 0, 0),
    ]
    assert [core.done("again", 10), core.done("busy", 10)] == [8, 7]
    assert sorted(core.ready_keys()) == ["again", "ready"]


def test_due_keys_are_promoted_earliest_first_up_to_the_limit(core: QueueCore[str]) -> None:
    for key, due in (("d", 4), ("c", 3), ("b", 2), ("a", 1)):
        core.delay(key, due, None)
    assert (core.promote(3, 1), core.ready_keys()) == (1, ["a"])
    assert (core.promote(3, 9), core.next_due()) == (2, 4)


def test_failures_count_from_the_end_of_the_back_off_and_outages_apart(core: QueueCore[str]) -> None:
    # The instant, whether the server was not reached, the end of the back-off, and the failures.
    steps = [(0, False, 10, 1), (9, False, 10, 1), (10, True, 20, 2), (20, True, 40, 3), (40, False, 60, 2)]
    for now, unreached, until, failures in steps:
        assert core.fail("a", now, lambda count: 10 * count, unreached=unreached) == until
        assert core.failures("a") == failures
