"""The feed and the histories stay bounded and in order, whatever objects hold."""

from __future__ import annotations

import json
import re
from importlib.resources import files
from typing import Any, get_args

import pytest

from fivespot.runtime import Object
from fivespot.ui.feed import TOMBSTONES, Feed, Scope
from fivespot.ui.history import LENGTH, State, record, tail
from fivespot.ui.rows import STATUS_ONLY, machine_row, schedule_row

SCOPE = Scope("a", "things")


def stored(name: str = "m", **fields: Any) -> Object:
    metadata = {"namespace": "a", "name": name, "uid": name, "resourceVersion": "1"}
    return Object.parse(json.dumps({"metadata": metadata, **fields}).encode())


def test_a_long_message_keeps_its_cause() -> None:
    status = {"phase": "Error", "message": f"creating the machine failed: {'and so on, ' * 80}the quota is used up"}
    message = machine_row(stored(status=status)).message
    assert (message[:8], message[-20:], len(message)) == ("creating", "the quota is used up", 320)


def test_an_emergency_is_drawn_as_a_drain_and_a_reclaim() -> None:
    annotations = {"5spot.finos.org/emergency-reclaim": '{"until": "NextOpening", "reason": "java"}'}
    metadata = {"namespace": "a", "name": "m", "uid": "m", "resourceVersion": "1", "annotations": annotations}
    scheduled = {"type": "Scheduled", "status": "False", "reason": "Reclaimed"}
    row = machine_row(stored(metadata=metadata, status={"phase": "EmergencyRemove", "conditions": [scheduled]}))
    assert (row.state, row.pinned, row.reclaim_end) == ("draining", "Reclaimed", "opening")
    assert "java" in row.reclaim


def test_a_history_keeps_the_latest_changes() -> None:
    history = b""
    for at in range(1, 1001):
        history = record(history, at, "up" if at % 2 else "down")
    assert tail(history, 0)[::2] == list(range(1001 - LENGTH, 1001))
    assert tail(history, 999)[::2] == [999, 1000]
    assert tail(history, 2000)[::2] == [1000]


def test_a_history_stays_in_order_when_the_clock_is_set_back() -> None:
    history = record(record(record(b"", 10, "down"), 50, "starting"), 30, "up")
    assert tail(history, 0)[::2] == [10, 30]


def test_the_page_knows_the_states_by_the_same_codes() -> None:
    script = files("fivespot.ui").joinpath("static/segments.js").read_text()
    assert re.findall(r'STATES =\s*"(.*?)"', script) == [" ".join(get_args(State))]


def test_a_reader_gets_each_changed_row_once() -> None:
    feed = Feed()
    for name in "abc":
        feed.put(SCOPE, machine_row(stored(name)))
    seen = feed.revision
    for phase in ("Pending", "Active"):
        feed.put(SCOPE, machine_row(stored("a", status={"phase": phase})))
    feed.put(SCOPE, machine_row(stored("b")))
    assert [entry.row.id for entry in feed.after(seen)] == ["a/a"]


def test_objects_that_come_and_go_leave_a_bounded_trace() -> None:
    feed = Feed()
    for number in range(TOMBSTONES + 10):
        feed.put(Scope(f"n{number}", "things"), machine_row(stored(f"m{number}")))
        feed.remove(f"a/m{number}")
    assert (len(feed.after(0)), len(feed.scopes), feed.floor) == (TOMBSTONES, TOMBSTONES, 20)


@pytest.mark.parametrize(
    "junk", [None, 7, "\u202e\x00" * 10_000, [[]], {"a": []}], ids=lambda junk: type(junk).__name__
)
def test_fields_of_any_type_give_a_small_row(junk: Any) -> None:
    fields = (
        "phase",
        "conditions",
        "message",
        "nextCleanup",
        "active",
        "nextTransitionTime",
        "schedule",
        "clusterName",
    )
    for part in (junk, dict.fromkeys(fields, junk), dict.fromkeys(fields, junk) | {"phase": "ShuttingDown"}):
        obj = stored(spec=part, status=part)
        assert len(repr(machine_row(obj))) < 400
        assert len(STATUS_ONLY.project(obj.raw)) < 400
        assert schedule_row("Kind", obj).state == "unresolved"
