"""Run a computation without its pauses."""

from __future__ import annotations

from fivespot.schedule.work import Steps, T


def result_of(steps: Steps[T]) -> T:
    try:
        while True:
            next(steps)
    except StopIteration as end:
        result: T = end.value
        return result
