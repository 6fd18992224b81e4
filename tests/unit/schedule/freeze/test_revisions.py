"""The current revisions of an event, by RFC 5546."""

from __future__ import annotations

import pytest

from fivespot.schedule.freeze.components import Component, Property
from fivespot.schedule.freeze.revisions import Revision, current

EARLY, LATE = "20270101T000000Z", "20270102T000000Z"


def revision(method="request", **values):
    event, calendar = Component(2, "VEVENT"), Component(1, "VCALENDAR")
    calendar.add(Property(1, "METHOD", method))
    for name, value in values.items():
        event.add(Property(2, name.upper(), value))
    return Revision(event, calendar)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (revision(dtstamp=LATE), revision(sequence="1", dtstamp=EARLY)),
        (revision(sequence="9"), revision(sequence="10")),
        (revision("cancel", dtstamp=EARLY), revision(dtstamp=LATE)),
    ],
)
def test_the_higher_sequence_wins_and_then_the_later_message(old, new):
    assert (old.precedes(new), new.precedes(old)) == (True, False)
    assert current([old, new]) == current([new, old]) == [new]


@pytest.mark.parametrize(
    "one", [revision(), revision(dtstamp="1"), revision(dtstamp=LATE[:-1]), revision("publish", dtstamp=EARLY)]
)
def test_revisions_without_a_known_order_all_count(one):
    other = revision(dtstamp=LATE)
    assert (one.precedes(other), other.precedes(one)) == (False, False)
    assert current([one, other]) == [one, other]


def test_only_a_message_of_cancellation_withdraws_equal_revisions_before_it():
    kept, message, marked = revision(), revision("cancel"), revision(status="cancelled")
    assert [each.cancelled for each in (kept, message, marked)] == [False, True, True]
    assert current([kept, message]) == []
    assert current([message, kept, marked]) == [kept]
