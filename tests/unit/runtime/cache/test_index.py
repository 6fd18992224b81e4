"""One index: what its function may return or raise, and how it is filled."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable, Iterator

import pytest

from fivespot.runtime.cache.index import StoreIndex
from fivespot.runtime.objects import Change, ChangeType, Key, Object

from .stores import quiet

KEY = Key("ns", "web")
A, B, C = Key("ns", "a"), Key("ns", "b"), Key("ns", "c")


def obj(version: int, team: str) -> Object:
    generation = 1 if version < 10 else 2
    meta = {"namespace": "ns", "name": "web", "uid": "u", "resourceVersion": str(version), "generation": generation}
    return Object.parse(json.dumps({"metadata": meta | {"labels": {"t": team}}}).encode())


class ByTeam:
    """Looks again only if the generation changed."""

    def __init__(self) -> None:
        self.looked = 0

    def __call__(self, change: Change) -> Iterable[str] | None:
        if change.old is not None and change.old.head.generation == change.head.generation:
            return None
        self.looked += 1
        return [change.head.labels["t"]]


def test_values_stay_when_the_function_says_that_they_are_those_of_before() -> None:
    by_team = ByTeam()
    index = StoreIndex("team", by_team, lambda what, error, key: None)
    first, second, third = obj(1, "red"), obj(2, "blue"), obj(10, "blue")
    index.put(KEY, Change(ChangeType.ADDED, first))
    index.put(KEY, Change(ChangeType.MODIFIED, second, first))
    assert (index.keys("red", {}), index.keys("blue", {}), by_team.looked) == ([KEY], [], 1)
    index.put(KEY, Change(ChangeType.MODIFIED, third, second))
    assert (index.keys("red", {}), index.keys("blue", {}), by_team.looked) == ([], [KEY], 2)


def test_an_index_that_is_still_being_filled_looks_at_what_it_never_saw() -> None:
    by_team = ByTeam()
    first, second = obj(1, "red"), obj(2, "blue")
    index = StoreIndex("team", by_team, lambda what, error, key: None, todo=[KEY])
    index.put(KEY, Change(ChangeType.MODIFIED, second, first))
    assert index.keys("blue", {KEY: second}) == [KEY]
    assert by_team.looked == 1


def test_a_function_that_returns_none_for_a_new_object_is_no_error() -> None:
    errors: list[BaseException] = []
    index = StoreIndex("team", lambda change: None, lambda what, error, key: errors.append(error), todo=[])
    index.put(KEY, Change(ChangeType.ADDED, obj(1, "red")))
    assert not errors


def added(team: str) -> Change:
    return Change(ChangeType.ADDED, obj(1, team))


def by_teams(change: Change) -> list[str]:
    return change.head.labels["t"].split()


@pytest.mark.parametrize(
    ("found", "values"),
    [
        ("ab", ["ab"]),
        ("", [""]),
        (["a", "b"], ["a", "b"]),
        (["a", "b", "a"], ["a", "b"]),
        ({"a": "b"}, ["a"]),
        ([], []),
    ],
)
def test_an_object_is_found_once_under_each_value_until_it_is_dropped(found: Iterable[str], values: list[str]) -> None:
    """A string is one value, not its letters."""
    index = StoreIndex("team", lambda change: found, quiet)
    index.put(KEY, added("red"))
    for value in ("", "a", "b", "ab"):
        assert index.keys(value, {}) == ([KEY] if value in values else [])
    index.drop(KEY)
    assert [index.count(value, {}) for value in ("", "a", "b", "ab")] == [0, 0, 0, 0]


def test_a_change_moves_only_its_own_object_between_values() -> None:
    index = StoreIndex("team", by_teams, quiet)
    index.put(A, added("red blue"))
    index.put(B, added("red"))
    index.put(A, added("blue green"))
    assert [index.keys(team, {}) for team in ("red", "blue", "green")] == [[B], [A], [A]]
    index.put(A, added(""))
    assert [index.keys(team, {}) for team in ("red", "blue", "green")] == [[B], [], []]


def test_keys_stay_in_the_order_of_their_arrival_while_their_values_stay() -> None:
    index = StoreIndex("team", by_teams, quiet)
    for key in (C, A, B, C):
        index.put(key, added("red"))
    assert (index.keys("red", {}), index.count("red", {})) == ([C, A, B], 3)


def test_a_dropped_object_may_return_with_the_same_values() -> None:
    index = StoreIndex("team", by_teams, quiet)
    index.drop(A)
    for key in (A, B):
        index.put(key, added("red"))
    index.drop(A)
    index.drop(A)
    assert index.keys("red", {}) == [B]
    index.put(A, added("red"))
    assert index.keys("red", {}) == [B, A]


def test_an_object_without_values_keeps_none_without_being_looked_at_again() -> None:
    asked: list[ChangeType] = []

    def nowhere(change: Change) -> list[str] | None:
        asked.append(change.type)
        return None if change.old else []

    index = StoreIndex("team", nowhere, quiet)
    index.put(KEY, added("red"))
    index.put(KEY, Change(ChangeType.MODIFIED, obj(2, "red"), obj(1, "red")))
    assert asked == [ChangeType.ADDED, ChangeType.MODIFIED]


@pytest.mark.parametrize("error", [KeyError("t"), asyncio.CancelledError()])
def test_an_error_of_the_function_is_reported_and_takes_all_values_from_the_object(error: BaseException) -> None:
    def fails_halfway(change: Change) -> Iterator[str]:
        yield change.head.labels["t"]
        if change.head.labels["t"] == "blue":
            raise error

    reports: list[object] = []
    index = StoreIndex("team", fails_halfway, lambda *report: reports.append(report)).fork()
    index.put(KEY, added("red"))
    index.put(KEY, added("blue"))
    assert reports == [("index team", error, KEY)]
    assert (index.keys("red", {}), index.keys("blue", {})) == ([], [])


def test_an_exit_of_the_process_passes_through_an_index() -> None:
    def exits(change: Change) -> None:
        raise SystemExit

    with pytest.raises(SystemExit):
        StoreIndex("team", exits, quiet).put(KEY, added("red"))


def test_an_index_is_filled_in_slices_and_in_the_order_of_the_objects() -> None:
    by_team, objects = ByTeam(), dict.fromkeys((C, A, B), obj(1, "red"))
    index = StoreIndex("team", by_team, quiet, objects)
    assert (index.complete, by_team.looked) == (False, 0)
    assert (index.fill(objects, 0), index.complete, by_team.looked) == (False, False, 0)
    assert (index.fill(objects, 2), index.complete, by_team.looked) == (False, False, 2)
    assert (index.fill(objects, 2), index.complete, by_team.looked) == (True, True, 3)
    assert index.keys("red", objects) == [C, A, B]


def test_a_reader_who_comes_before_the_index_is_filled_gets_a_complete_answer() -> None:
    objects = {A: obj(1, "red"), B: obj(1, "blue"), C: obj(1, "red")}
    assert StoreIndex("team", by_teams, quiet, objects).keys("red", objects) == [A, C]
    assert StoreIndex("team", by_teams, quiet, objects).count("red", objects) == 2


def test_filling_passes_over_objects_that_are_gone_or_were_indexed_meanwhile() -> None:
    by_team = ByTeam()
    index = StoreIndex("team", by_team, quiet, [A, B, C])
    index.put(B, added("red"))
    assert index.fill({B: obj(1, "red"), C: obj(1, "red")})
    assert (index.keys("red", {}), by_team.looked) == ([B, C], 2)


def test_a_fork_is_empty_complete_and_independent() -> None:
    index = StoreIndex("team", by_teams, quiet, [C])
    index.put(A, added("red"))
    fork = index.fork()
    assert (fork.name, fork.fn, fork.complete) == ("team", by_teams, True)
    fork.put(B, added("red"))
    assert (index.keys("red", {}), fork.keys("red", {})) == ([A], [B])


def test_a_fork_looks_only_at_adopted_objects_that_the_other_index_has_not_seen() -> None:
    looked: list[str] = []

    def recording(change: Change) -> list[str]:
        looked.append(change.head.labels["t"])
        return by_teams(change)

    index = StoreIndex("team", recording, quiet)
    index.put(A, added("red"))
    index.put(B, added(""))
    looked.clear()
    fork = index.fork()
    for key, teams in ((A, "red"), (B, ""), (C, "red blue")):
        fork.adopt(key, obj(1, teams), index)
    assert (fork.keys("red", {}), fork.keys("blue", {}), looked) == ([A, C], [C], ["red blue"])


def test_an_object_that_the_index_has_not_seen_is_shown_to_the_function_as_added() -> None:
    index = StoreIndex("type", lambda change: None if change.old else change.type.value, quiet, [C])
    index.put(A, Change(ChangeType.MODIFIED, obj(2, "red"), obj(1, "blue")))
    index.adopt(B, obj(1, "red"), index.fork())
    assert index.keys("ADDED", {C: obj(1, "red")}) == [A, B, C]
