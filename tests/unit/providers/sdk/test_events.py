"""The events of schedules wait while statuses are written, and none is lost."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fivespot.providers.sdk.events import ScheduleEvents
from fivespot.runtime import Head, Object, Resource
from fivespot.runtime.telemetry import EventNote

KIND = Resource("spotschedules.5spot.finos.org", "v1alpha1", "tides", "Tide")
TIDE = Object(b"{}", Head("ns", "x", "u", 1))
NOTE = EventNote(reason="Sample", message="m", warning=False)


@pytest.fixture
def reporters():
    return []


@pytest.fixture
def events(reporters):
    return ScheduleEvents(KIND, SimpleNamespace(note=lambda *_, controller: reporters.append(controller)), "tide")


def test_an_event_without_a_write_is_recorded_at_once(events, reporters):
    events.record(TIDE, NOTE)
    assert reporters == ["tide"]


def test_events_come_after_the_last_write(events, reporters):
    with events.kept_back():
        with events.kept_back():
            events.record(TIDE, NOTE)
        assert not reporters
    assert len(reporters) == 1


def test_a_write_that_fails_holds_no_event_back(events, reporters):
    def fail():
        with events.kept_back():
            events.record(TIDE, NOTE)
            raise TimeoutError

    with pytest.raises(TimeoutError):
        fail()
    assert len(reporters) == 1


def test_under_endless_writes_events_beyond_a_limit_are_recorded_all_the_same(events, reporters):
    with events.kept_back():
        for _ in range(5000):
            events.record(TIDE, NOTE)
        assert 0 < len(reporters) < 5000
    assert len(reporters) == 5000
