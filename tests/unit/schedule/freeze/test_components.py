"""Flaws in the syntax of a feed are tolerated unless they could change the times of an event."""

from __future__ import annotations

import pytest

from fivespot.schedule.freeze.components import printable, read_calendars
from fivespot.schedule.freeze.events import FeedError
from fivespot.schedule.work import Work
from unit.schedule.freeze.steps import result_of


def event(*lines):
    """Read an event whose lines begin at line 3."""
    text = "\n".join(["BEGIN:VCALENDAR", "BEGIN:VEVENT", *lines, "END:VEVENT", "END:VCALENDAR"])
    return result_of(read_calendars(text, Work()))[0].children[0]


@pytest.mark.parametrize(
    "lines",
    [
        ["BEGIN:VEVENT"],
        ["BEGIN:VCALENDAR"],
        ["END:VALARM"],
        ["END:VEVENT", "END:VCALENDAR", "BEGIN:VEVENT"],
        ["RRULE;FREQ=DAILY"],
        ["RRULE:FREQ=DAILY", "=3"],
        ["SUMMARY:a", "DTEND 20270104"],
        ["RRULE:FREQ=DAILY", "RRULE:FREQ=WEEKLY"],
        ["RRULE:".ljust(16_385, "x")],
        ["CATEGORIES:" + "," * 79_999, "UID:a"],
    ],
)
def test_a_flaw_that_could_change_times_is_refused_with_its_line(lines):
    with pytest.raises(FeedError) as caught:
        event(*lines).get("RRULE")
    assert caught.value.field == f"line {2 + len(lines)}"


@pytest.mark.parametrize(
    ("lines", "values"),
    [
        (["RRULE:a", "RRULE:a", "RRULE:"], {"RRULE": "a"}),
        (["SUMMARY:a", "SUMMARY:b"], {"SUMMARY": "a"}),
        (["SUMMARY:a", "and b"], {"SUMMARY": "a and b"}),
        (["SUMMARY:", "and b"], {}),
        (["SUMMARY;a"], {}),
        (["UID:a", "and b"], {"UID": "a"}),
        (['SUMMARY;ALTREP="cid:1":a', "\tb"], {"SUMMARY": "ab"}),
        (["DESCRIPTION:a", "Owner: b", "Status: cancelled"], {}),
        (["DESCRIPTION:a", "CLASS:b", "Status: cancelled"], {"STATUS": "cancelled"}),
        (["DESCRIPTION:a", "Uid:b", "Status: cancelled"], {"UID": "b", "STATUS": "cancelled"}),
        (["description:a", "Status: cancelled"], {}),
        (["BEGIN:VALARM", "DURATION:PT1H", "END:VALARM"], {}),
        (["RRULE:".ljust(16_384, "x")], {"RRULE": "x" * 16_378}),
    ],
)
def test_repetitions_prose_and_other_components_do_no_harm(lines, values):
    found = event(*lines)
    assert ({name: found.value(name) for name in found.properties}, found.children) == (values, [])


def test_nesting_is_limited():
    with pytest.raises(FeedError):
        event(*["BEGIN:X"] * 50, *["END:X"] * 50)


def test_a_text_for_a_message_is_cut_and_has_no_control_characters():
    assert [printable(text, 3) for text in ("a\x1bb", "abcd")] == ["a b", "abc..."]
