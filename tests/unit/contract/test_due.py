"""The wait for a change that a schedule announced."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from fivespot.contract import Display, Resolved, Unreadable, Unresolved, due_wait

pytestmark = pytest.mark.contract("A3.1")

NOON = datetime(2026, 1, 5, 12, tzinfo=UTC)
DUE = Resolved(True, Display(last_transition_time="2026-01-05T08:00:00Z"), NOON)


@pytest.mark.parametrize(
    ("after", "given", "wait"),
    [
        (-0.001, {}, 0),
        (0, {}, 30),
        (12, {}, 18),
        (29.5, {}, 0.5),
        (30, {}, 0),
        (86_400, {}, 0),
        (12, {"running": 20, "waited": 5}, 18),
        (86_400, {"running": 10}, 20),
        (86_400, {"running": 30}, 0),
        (1, {"waited": 25}, 5),
        (1, {"waited": 31}, 0),
        (60, {"patience": 120}, 60),
    ],
)
def test_the_wait_counts_from_the_announced_instant_or_the_start_and_is_bounded(after, given, wait):
    assert due_wait(DUE, NOON + timedelta(seconds=after), **given) == wait


@pytest.mark.parametrize(
    "resolution",
    [
        Resolved(True),
        Resolved(False, Display(last_transition_time="2026-01-05T13:00:00+01:00"), NOON),
        Resolved(False, Display(last_transition_time="2026-01-05T12:00:01Z"), NOON),
        Unresolved("ProviderNotReady", ""),
        Unresolved("ProviderNotReady", "", close=NOON),
        Unreadable(""),
    ],
)
def test_nothing_is_awaited_without_an_announcement_that_is_still_to_be_kept(resolution):
    assert due_wait(resolution, NOON) == 0


@pytest.mark.parametrize("active", [True, False])
@pytest.mark.parametrize("last_change", ["", "2026-01-05T11:59:59Z", "2026-01-05T12:30:00+01:00"])
def test_an_opening_or_a_close_is_awaited_unless_the_last_change_is_known_to_be_that_one(active, last_change):
    assert due_wait(Resolved(active, Display(last_transition_time=last_change), NOON), NOON) == 30
