"""Counted work pauses once per slice."""

from __future__ import annotations

from fivespot.schedule.work import SLICE, Work, is_slice_over, work_slice


def test_a_pause_is_due_a_whole_slice_after_the_last_one():
    work = Work()
    assert [work.pause_due(units) for units in (SLICE - 1, 1) * 2] == [False, True] * 2
    assert (work.spent, work.instants) == (2 * SLICE, 0)


def test_work_is_interrupted_only_inside_a_slice():
    with work_slice():
        assert [is_slice_over(SLICE - 1), is_slice_over(1)] == [False, True]
    assert not is_slice_over(SLICE)
