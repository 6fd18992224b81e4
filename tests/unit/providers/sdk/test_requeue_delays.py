"""A schedule is reconciled again at the earliest instant at which something is due."""

from __future__ import annotations

from typing import Any
from unittest.mock import Mock

import pytest

from fivespot.providers.sdk import OverrideOutcome, Verdict
from fivespot.providers.sdk.decider import DecisionFailure
from fivespot.providers.sdk.object_state import ObjectState
from fivespot.providers.sdk.requeue_delays import LONGEST_SLEEP, RequeueDelays

from .stage import START, at

CLOCK = Mock(now=lambda: START, monotonic=lambda: 100.0)
NO_JITTER = Mock(uniform=lambda low, high: (low + high) / 2, random=lambda: 0.5)
DELAYS = RequeueDelays(CLOCK, NO_JITTER, None)
SOON, QUIET = at(seconds=7), Verdict(True)
PLAIN, OVERRIDDEN = OverrideOutcome(None, False, (), (), None), OverrideOutcome(QUIET, True, (), (), None)
STARTING = OverrideOutcome(None, False, (), (), SOON)


def state(write_due: float | None = None, failures: int = 1) -> ObjectState:
    """Return the state of an object that began to fail ten seconds ago."""
    return ObjectState(failing=(("Down", "False"), 90.0), failures=failures, status=Mock(due=write_due))


def failure(retry: float | None = 50, patience: float = 0) -> DecisionFailure:
    return DecisionFailure("Down", "", retry=retry, patience=patience)


@pytest.mark.parametrize(
    "due",
    [
        {"verdict": Verdict(True, SOON)},
        {"outcome": STARTING},
        {"base": Verdict(True, again=SOON)},
        {"base": Verdict(False, SOON), "outcome": OVERRIDDEN},
        {"state": state(write_due=107)},
    ],
    ids=["change", "override", "second look", "change under an override", "write"],
)
def test_a_verdict_is_renewed_just_after_the_first_thing_that_is_due(due: dict[str, Any]) -> None:
    usual = {"state": state(), "verdict": Verdict(True, at(hours=1)), "outcome": PLAIN, "base": QUIET}
    assert 7 < DELAYS.after_verdict(**usual | due) < 7.1


def test_what_is_overdue_is_done_at_once() -> None:
    assert 0 < DELAYS.after_verdict(state(), Verdict(True, at(seconds=-5)), PLAIN, QUIET) < 0.1
    assert 0 < DELAYS.after_failure(state(write_due=95), failure(), PLAIN, START) < 0.1
    assert 0 < DELAYS.after_failure(state(), failure(retry=0), PLAIN, START) < 0.1


def test_a_quiet_schedule_sleeps_for_hours_unless_it_polls_or_fails() -> None:
    assert 3600 < DELAYS.after_verdict(state(), QUIET, PLAIN, QUIET) <= LONGEST_SLEEP
    assert RequeueDelays(CLOCK, NO_JITTER, 20).after_verdict(state(), QUIET, PLAIN, QUIET) == 20
    assert DELAYS.after_verdict(state(), QUIET, OVERRIDDEN, failure()) == 50


@pytest.mark.parametrize(
    ("patience", "longest", "outcome", "delay"),
    [
        (30, 99, PLAIN, 20),
        (99, 30, PLAIN, 20),
        (99, 99, PLAIN, 50),
        (99, 99, STARTING, 7),
        (10.5, 99, PLAIN, 0.5),
        (10, 99, PLAIN, None),
        (99, 10, PLAIN, None),
    ],
)
def test_a_report_waits_for_the_rest_of_the_patience(
    patience: float, longest: float, outcome: OverrideOutcome, delay: float | None
) -> None:
    found = DELAYS.before_report(state(), failure(patience=patience), outcome, START, longest)
    assert found == pytest.approx(delay, abs=0.01)


def test_a_retry_does_not_delay_an_override() -> None:
    assert DELAYS.after_failure(state(), failure(), PLAIN, START) == 50
    assert 7 < DELAYS.after_failure(state(), failure(), STARTING, START) < 7.1


def test_retries_slow_down_and_further_for_a_provider_that_polls_rarely() -> None:
    first, late, rare = (
        RequeueDelays(CLOCK, NO_JITTER, poll).after_failure(state(failures=count), failure(None), PLAIN, START)
        for count, poll in ((1, None), (30, None), (30, 3600))
    )
    assert first < late < rare <= 3600


@pytest.mark.parametrize("poll", [0.25, 12, 90])
@pytest.mark.parametrize("failures", [1, 8, 500])
def test_a_failing_source_is_asked_at_least_as_often_as_a_sound_one(poll: float, failures: int) -> None:
    delays = RequeueDelays(CLOCK, NO_JITTER, poll)
    assert 0 < delays.after_failure(state(failures=failures), failure(None), PLAIN, START) <= poll
