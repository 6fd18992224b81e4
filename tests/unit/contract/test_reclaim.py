"""The annotations of reclaims, and which of several decides."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from fivespot.contract.reclaim import (
    EMERGENCY_DRAIN,
    RECLAIM_PREFIX,
    Emergency,
    Reclaim,
    deciding,
    may_have_reclaims,
    read_emergency,
    read_ordinary_reclaim,
    read_reclaims,
    reclaim_in_force,
    with_emergency,
)
from fivespot.runtime.objects import rfc3339

ONE, TWO, THREE = (datetime(2027, 1, 7, hour, tzinfo=UTC) for hour in (1, 2, 3))
SECOND = timedelta(seconds=1)
UNNAMED, NAMED, EMERGENCY = "5spot.finos.org/reclaim", "5spot.finos.org/reclaim.a", "5spot.finos.org/emergency-reclaim"


def read_back(*reclaims):
    return with_emergency({each.key: each.encode() for each in reclaims})


@pytest.mark.parametrize(
    "reclaim",
    [
        Reclaim(),
        Reclaim(name="a"),
        Reclaim("ana", TWO, "why", now=True, limited=True, node="n"),
        Reclaim("oidc|ana", TWO, "a|b", now=True, limited=True, node="n", start=ONE, name="a"),
        Emergency(),
        Emergency(until_opening=True, closed=True),
        Emergency(until=TWO, since=ONE, reason="why", node="n"),
    ],
)
def test_a_reclaim_survives_its_annotation(reclaim):
    assert read_back(reclaim) == [reclaim]


@pytest.mark.parametrize(
    ("reclaim", "value"), [(Reclaim(), "{}"), (Emergency(), "{}"), (Reclaim("a", name="b"), "a|{}")]
)
def test_what_is_not_set_is_not_written(reclaim, value):
    assert reclaim.encode() == value


def test_the_unnamed_reclaim_cannot_have_a_start():
    with pytest.raises(ValueError, match="start"):
        Reclaim(start=ONE).encode()


@pytest.mark.parametrize("reclaim", [Reclaim(), Reclaim(name="a"), Emergency()])
def test_control_characters_are_not_shown(reclaim):
    [found] = read_back(replace(reclaim, by="a\x1b", reason="b\x1b", node="c\x1b"))
    assert (found.by + found.reason + found.node).isprintable()


def test_an_author_is_compared_and_rewritten_as_stored():
    [found] = read_back(*read_back(Reclaim("ana\x1b", name="a")))
    assert found.is_by("ana\x1b")
    assert not found.is_by(found.by)


@pytest.mark.parametrize(
    ("terms", "start", "until", "problem"),
    [
        ([], None, None, True),
        ({"from": "soon", "until": TWO}, None, TWO, True),
        ({"from": ONE, "until": "later"}, ONE, None, True),
        ({"from": ONE, "until": ONE}, ONE, None, True),
        ({"from": ONE, "till": TWO}, ONE, None, True),
        ({"from": "2027-01-07T01:00:00.5Z"}, ONE, None, False),
        ({"from": ONE.replace(year=1969)}, None, None, False),
        ({"from": ONE.replace(year=1970)}, ONE.replace(year=1970), None, False),
        ({"until": TWO}, None, TWO, False),
    ],
)
def test_what_cannot_be_read_is_decided_for_the_owner(terms, start, until, problem):
    [found] = read_reclaims({RECLAIM_PREFIX + "a": "ana|" + json.dumps(terms, default=rfc3339)})
    assert (found.start, found.until, bool(found.problem)) == (start, until, problem)
    assert (found.key in str(found)) is problem


def test_the_emergency_comes_first_and_bookings_last_by_their_starts():
    ordered = [Emergency(), Reclaim(), Reclaim(name="c"), Reclaim(name="b", start=ONE), Reclaim(name="a", start=TWO)]
    assert read_back(*reversed(ordered)) == ordered


@pytest.mark.parametrize(
    ("reclaims", "expected"),
    [
        ([Reclaim(until=ONE), Reclaim(start=TWO), Emergency(until=THREE)], None),
        ([Reclaim(start=ONE)], Reclaim(start=ONE)),
        ([Emergency(), Reclaim(problem="bad")], Emergency()),
        ([Reclaim(until=TWO, now=True), Reclaim(until=THREE)], Reclaim(until=THREE, now=True)),
        ([Reclaim(until=TWO), Reclaim(limited=True)], Reclaim()),
        ([Reclaim(limited=True)] * 2, Reclaim(limited=True)),
        ([], None),
        ([Reclaim(until=THREE), Reclaim(until=TWO)], Reclaim(until=THREE)),
        ([Reclaim(until=TWO), Reclaim(until=THREE)], Reclaim(until=THREE)),
        ([Reclaim("ana"), Reclaim("ben")], Reclaim("ana")),
        ([Reclaim(), Reclaim(problem="bad")], Reclaim(problem="bad")),
        ([Reclaim(until=TWO, problem="bad"), Reclaim(until=THREE)], Reclaim(until=THREE)),
        ([Emergency(until=ONE), Reclaim()], Reclaim()),
        # One that is over or has not begun sets no pace.
        (
            [Reclaim(until=ONE, now=True), Reclaim(start=TWO, now=True), *[Reclaim(limited=True)] * 2],
            Reclaim(limited=True),
        ),
    ],
)
def test_the_emergency_decides_or_else_the_longest_at_the_pace_of_the_fastest(reclaims, expected):
    assert deciding(reclaims, ONE) == expected


@pytest.mark.parametrize("begun", [Reclaim(start=ONE), Emergency(since=ONE)])
def test_the_description_has_the_times_and_the_reason(begun):
    text = str(replace(begun, until=TWO, reason="rendering"))
    assert all(fact in text for fact in (rfc3339(ONE), rfc3339(TWO), "rendering"))


@pytest.mark.parametrize(
    ("reclaim", "key", "value"),
    [
        (
            Reclaim("ana", TWO, "why", now=True, node="n"),
            UNNAMED,
            '{"by":"ana","until":"2027-01-07T02:00:00Z","reason":"why","now":true,"node":"n"}',
        ),
        (Reclaim(limited=True), UNNAMED, '{"limited":true}'),
        (
            Reclaim("ana", TWO, "why", now=True, node="n", start=ONE, name="a"),
            NAMED,
            'ana|{"from":"2027-01-07T01:00:00Z","until":"2027-01-07T02:00:00Z","reason":"why","now":true,"node":"n"}',
        ),
        (Reclaim("a|b", reason="c|d", limited=True, name="a"), NAMED, r'a|b|{"reason":"c\u007cd","limited":true}'),
        (Emergency(since=ONE, closed=True), EMERGENCY, '{"since":"2027-01-07T01:00:00Z","closed":true}'),
        (Emergency(until_opening=True), EMERGENCY, '{"until":"NextOpening"}'),
    ],
)
def test_the_annotations_have_the_form_that_people_and_admission_policies_rely_on(reclaim, key, value):
    assert (reclaim.key, reclaim.encode()) == (key, value)
    assert with_emergency({key: value}) == [reclaim]


def test_an_emergency_that_is_over_no_longer_waits_for_an_opening():
    assert read_back(Emergency(until=TWO, until_opening=True)) == [Emergency(until=TWO)]


@pytest.mark.contract("F13")
def test_an_emergency_has_no_grace_no_deletion_limit_and_a_drain_of_a_minute():
    found = read_emergency({EMERGENCY: '{"now":false,"limited":true}'})
    assert (found.now, found.limited) == (True, False)
    assert EMERGENCY_DRAIN == 60 * SECOND


@pytest.mark.contract("B13.1")
@pytest.mark.parametrize("value", ["", "true", "[]", '{"until":7}', '{"until":"later"}', '{"since":"then"}', "\ud800"])
def test_a_value_of_any_other_form_is_a_reclaim_without_an_end(value):
    found = read_ordinary_reclaim({UNNAMED: value})
    assert found == Reclaim()
    assert (found.until, found.now, found.limited, found.until_opening) == (None, False, False, False)
    assert read_emergency({EMERGENCY: value}) == Emergency()


@pytest.mark.contract("B13.4")
@pytest.mark.parametrize(("value", "by"), [("", ""), ("ana", ""), ("ana|", "ana"), ('ana|{"now":"yes"}', "ana")])
def test_a_named_reclaim_of_another_form_begins_now_and_shows_the_right_form(value, by):
    [found] = read_reclaims({NAMED: value})
    assert replace(found, problem="") == Reclaim(by, name="a")
    assert "AUTHOR|" in found.problem


@pytest.mark.parametrize(
    ("terms", "fault"),
    [
        ({"from": "soon"}, "has a time"),
        ({"until": "later", "till": ""}, "has a time"),
        ({"from": TWO, "until": ONE, "till": ""}, "after its start"),
        ({"till": ""}, "not known"),
    ],
)
def test_the_problem_names_the_gravest_fault(terms, fault):
    [found] = read_reclaims({NAMED: "ana|" + json.dumps(terms, default=rfc3339)})
    assert found.until is None
    assert fault in found.problem


def test_a_booking_may_be_as_short_as_a_second():
    booking = Reclaim(start=ONE, until=ONE + SECOND, name="a")
    assert read_back(booking) == [booking]


@pytest.mark.parametrize(("key", "author"), [(UNNAMED, ""), (NAMED, "ana|"), (EMERGENCY, "")])
@pytest.mark.parametrize(("length", "until"), [(4096, TWO), (4097, None)])
def test_a_value_of_more_than_4096_characters_is_not_read(key, author, length, until):
    [found] = with_emergency({key: author + '{"until":"2027-01-07T02:00:00Z"}'.rjust(length)})
    assert found.until == until


@pytest.mark.parametrize("name", ["", "a"])
def test_each_text_is_cut_after_256_bytes(name):
    [found] = read_back(Reclaim("b" * 300, reason="r" * 300, node="n" * 300, name=name))
    assert (found.by, found.reason, found.node) == ("b" * 256, "r" * 256, "n" * 256)


def test_a_reclaim_is_by_its_author_and_nobody_else():
    assert [Reclaim("ana").is_by(user) for user in ("ana", "ben", "")] == [True, False, False]


@pytest.mark.parametrize(
    ("now", "in_force", "expired"),
    [(ONE - SECOND, False, False), (ONE, True, False), (TWO - SECOND, True, False), (TWO, False, True)],
)
def test_a_booking_is_in_force_from_its_start_until_just_before_its_end(now, in_force, expired):
    booking = Reclaim(start=ONE, until=TWO)
    assert (booking.in_force(now), booking.expired(now)) == (in_force, expired)


@pytest.mark.parametrize("reclaim", [Reclaim(), Reclaim(name="a"), Emergency()])
def test_a_reclaim_of_any_kind_is_found_among_other_annotations(reclaim):
    annotations = {"example.org/note": "", reclaim.key: reclaim.encode()}
    assert may_have_reclaims(annotations)
    assert reclaim_in_force(annotations, ONE) == reclaim


def test_a_reclaim_is_no_longer_found_from_its_end_on():
    annotations = {UNNAMED: Reclaim(until=TWO).encode()}
    assert [reclaim_in_force(annotations, now) for now in (ONE, TWO)] == [Reclaim(until=TWO), None]


@pytest.mark.parametrize("annotations", [{}, {"example.org/note": "reclaim"}])
def test_a_machine_without_such_a_key_is_spared_the_search(annotations):
    assert not may_have_reclaims(annotations)
    assert reclaim_in_force(annotations, ONE) is None


def test_a_key_that_only_resembles_that_of_a_reclaim_is_none():
    assert with_emergency({"5spot.finos.org/reclaim-reason": "{}", f"x{NAMED}": "ana|{}"}) == []


def test_reclaims_with_the_same_start_are_in_the_order_of_their_names():
    ordered = [Reclaim(name="y"), Reclaim(name="z"), Reclaim(name="a", start=ONE), Reclaim(name="b", start=ONE)]
    assert read_back(*reversed(ordered)) == ordered


@pytest.mark.parametrize(
    ("plain", "changes", "addition"),
    [
        (Reclaim(), {"by": "ana"}, " by ana"),
        (Reclaim(start=ONE), {"by": "ana"}, " by ana"),
        (Reclaim(), {"reason": "rendering"}, ": rendering"),
        (Reclaim(name="a"), {"problem": "is bad"}, f" (annotation {NAMED} is bad)"),
        (Emergency(), {"since": ONE}, " at 2027-01-07T01:00:00Z"),
        (Emergency(), {"reason": "rendering"}, ": rendering"),
    ],
)
def test_the_description_has_no_trace_of_what_is_not_set(plain, changes, addition):
    before, found, after = str(replace(plain, **changes)).partition(addition)
    assert found
    assert before + after == str(plain)


@pytest.mark.parametrize(
    ("reclaim", "kind", "end"),
    [
        (Reclaim(), "reclaimed", "further notice"),
        (Reclaim(start=ONE, until=TWO), "booked", "2027-01-07T02:00:00Z"),
        (Emergency(), "emergency", "further notice"),
        (Emergency(until_opening=True), "emergency", "next opening"),
        (Emergency(until=TWO, until_opening=True), "emergency", "2027-01-07T02:00:00Z"),
    ],
)
def test_the_description_says_what_kind_of_reclaim_it_is_and_when_it_ends(reclaim, kind, end):
    assert kind in str(reclaim)
    assert str(reclaim).endswith(end)


@pytest.mark.parametrize("kind", [Reclaim, Emergency])
def test_a_reason_with_an_instant_is_marked_as_a_persons_words(kind):
    assert "“due 2027-01-07T17:00:00Z”" in str(kind(reason="due 2027-01-07T17:00:00Z"))
