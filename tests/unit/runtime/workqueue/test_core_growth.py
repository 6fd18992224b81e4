"""A queue's memory follows its keys, not its history, and tidying up does not make requests slow."""

from __future__ import annotations

import pickle
from collections.abc import Callable
from operator import itemgetter

import pytest

from fivespot.runtime.workqueue.core import QueueCore


@pytest.fixture
def core() -> QueueCore[str]:
    return QueueCore(itemgetter(0))


def short_lived_flow(core: QueueCore[str], step: int) -> None:
    key = chr(1000 + step)
    core.delay(key, 1, None)
    core.promote(1, 9)
    core.take(1)
    core.done(key, 1)


def replaced_delay(core: QueueCore[str], step: int) -> None:
    core.delay(f"a{step}", 3600, None)
    core.add(f"a{step}", 0, None)
    core.take(0)
    core.done(f"a{step}", 0)


def event_during_a_back_off(core: QueueCore[str], step: int) -> None:
    core.add("a", 0, None)
    core.take(0)
    core.delay("a", 3600, None)
    core.done("a", 0)


def delay_shortened_until_it_ends(core: QueueCore[str], step: int) -> None:
    core.delay("a", 3600, None)
    core.delay("a", 1, None)
    core.delay("b", 1800, None)
    core.promote(1, 9)
    core.take(1)
    core.done("a", 1)


def raised_priority(core: QueueCore[str], step: int) -> None:
    core.add("a", 0, step)


@pytest.mark.parametrize(
    "churn", [short_lived_flow, replaced_delay, event_during_a_back_off, delay_shortened_until_it_ends, raised_priority]
)
def test_a_queue_of_few_keys_stays_small(core: QueueCore[str], churn: Callable[[QueueCore[str], int], None]) -> None:
    for step in range(1000):
        churn(core, step)
    assert len(pickle.dumps(core)) < 2000


def test_a_long_queue_is_not_searched_at_every_request(core: QueueCore[str]) -> None:
    comparisons = 0

    class Counted(int):
        __hash__ = int.__hash__

        def __eq__(self, other: object) -> bool:
            nonlocal comparisons
            comparisons += 1
            return int(self) == other

    for step in range(300):
        short_lived_flow(core, step)
    for step in range(300):
        core.delay(f"a{step}", Counted(10 + step), None)
        core.delay(f"b{step}", Counted(10 + step), None)
        core.add(f"b{step}", 0, Counted(1))
        core.add(f"b{step}", 0, Counted(2))
        core.delay(f"c{step}", 1, None)
        core.promote(1, 9)
    assert comparisons < 15_000
