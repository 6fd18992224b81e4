"""The annotations of reclaims, and which of several decides."""

import json
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from fivespot.contract.reclaim import RECLAIM_PREFIX, Emergency, Reclaim, deciding, read_reclaims, with_emergency
from fivespot.runtime.objects import rfc3339

ONE, TWO, THREE = (datetime(2027, 1, 7, hour, tzinfo=UTC) for hour in (1, 2, 3))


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
    ],
)
def test_the_emergency_decides_or_else_the_longest_at_the_pace_of_the_fastest(reclaims, expected):
    assert deciding(reclaims, ONE) == expected


@pytest.mark.parametrize("begun", [Reclaim(start=ONE), Emergency(since=ONE)])
def test_the_description_has_the_times_and_the_reason(begun):
    text = str(replace(begun, until=TWO, reason="rendering"))
    assert all(fact in text for fact in (rfc3339(ONE), rfc3339(TWO), "rendering"))
