"""Reading a store by key, by namespace and by index."""

from __future__ import annotations

import msgspec
import pytest

from fivespot.runtime.cache.index import IndexFunction
from fivespot.runtime.cache.store import Store
from fivespot.runtime.objects import Change, Key, Object

from .stores import Fixture, key, obj, quiet


@pytest.fixture
def f() -> Fixture:
    fixture = Fixture()
    fixture.listed(10, obj("a", 5, color="red"), obj("b", 6, "u2", color="blue"), obj("c", 7, "u3", color="red"))
    return fixture


def by_color(change: Change) -> str:
    return change.head.labels["color"]


def in_namespace(namespace: str, name: str, version: int) -> Object:
    metadata = {"name": name, "namespace": namespace, "uid": name, "resourceVersion": str(version)}
    return Object.parse(msgspec.json.encode({"metadata": metadata}))


def names(objects: list[Object]) -> list[str]:
    return [each.key.name for each in objects]


def test_a_new_store_is_empty_and_has_reached_no_version() -> None:
    store = Store(quiet)
    assert (len(store), store.list(), store.objects, store.version, store.rewound) == (0, [], {}, 0, False)


def test_objects_are_listed_and_counted_by_namespace(f: Fixture) -> None:
    f.event(in_namespace("other", "d", 11))
    f.event(in_namespace("", "global", 12))
    assert [f.store.count(namespace) for namespace in ("ns", "other", "", "unknown")] == [3, 1, 1, 0]
    assert names(f.store.list()) == ["a", "b", "c", "d", "global"]
    assert names(f.store.list("")) == ["global"]
    f.event(in_namespace("other", "e", 13))
    f.store.remove(obj("b", 14, "u2"))
    assert (names(f.store.list("ns")), names(f.store.list("other"))) == (["a", "c"], ["d", "e"])


def test_an_index_named_namespace_does_not_disturb_lists_by_namespace(f: Fixture) -> None:
    f.store.add_index("namespace", by_color)
    assert names(f.store.list("ns")) == ["a", "b", "c"]


def test_every_way_to_read_an_index_is_complete_before_the_index_is_filled(f: Fixture) -> None:
    for name in ("count", "keys", "objects"):
        f.store.add_index(name, by_color)
    assert f.store.count_by_index("count", "red") == 2
    assert f.store.keys_by_index("keys", "red") == [key("a"), key("c")]
    assert names(f.store.by_index("objects", "red")) == ["a", "c"]


def test_reading_an_index_that_was_not_added_is_an_error(f: Fixture) -> None:
    for read in (f.store.count_by_index, f.store.keys_by_index, f.store.by_index):
        with pytest.raises(KeyError):
            read("color", "red")


def test_a_new_index_is_returned_only_if_it_has_objects_to_fill_in(f: Fixture) -> None:
    assert Store(quiet).add_index("color", by_color) is None
    index = f.store.add_index("color", by_color)
    assert index is not None
    assert index.fill(f.store.objects)
    assert f.store.fill_indexes(1)


def test_an_index_may_be_added_again_only_with_the_same_function(f: Fixture) -> None:
    def by_label(label: str) -> IndexFunction:
        return lambda change: change.head.labels[label]

    f.store.add_index("color", by_label("color"))
    assert f.store.add_index("color", by_label("color")) is None
    with pytest.raises(ValueError, match="color"):
        f.store.add_index("color", by_label("size"))
    assert f.store.count_by_index("color", "red") == 2


def test_indexes_are_filled_one_slice_of_one_index_at_a_time(f: Fixture) -> None:
    looked: list[str] = []
    f.store.add_index("first", lambda change: looked.append(change.key.name) or ())
    f.store.add_index("second", lambda change: looked.append(change.key.name.upper()) or ())
    steps = [(f.store.fill_indexes(2), "".join(looked)) for _ in range(5)]
    assert steps == [(False, "ab"), (False, "abc"), (False, "abcAB"), (False, "abcABC"), (True, "abcABC")]


def test_an_index_added_during_a_list_covers_the_objects_that_were_staged_before(f: Fixture) -> None:
    f.store.begin().put(key("d"), obj("d", 11, "u4", color="red"))
    f.store.add_index("color", by_color)
    f.committed(12)
    assert f.store.keys_by_index("color", "red") == [key("d")]


def test_an_index_added_during_a_list_reports_errors_before_and_after_the_swap() -> None:
    reports: list[tuple[str, Key | None]] = []
    store = Store(lambda what, error, key: reports.append((what, key)))
    store.begin()
    store.add_index("color", by_color)
    store.wrote(obj("a", 5))
    store.commit(10)
    store.wrote(obj("b", 11, "u2"))
    assert reports == [("index color", key("a")), ("index color", key("b"))]


def test_every_index_follows_events_and_own_writes_in_the_same_step(f: Fixture) -> None:
    for name in ("first", "second"):
        f.store.add_index(name, by_color)
        f.store.count_by_index(name, "red")
    f.store.wrote(obj("b", 15, "u2", color="red"))
    f.store.wrote(obj("c", 16, "u3", color="red"), selected=False)
    f.store.remove(obj("a", 11))
    f.event(obj("d", 12, "u4", color="blue"))
    for name in ("first", "second"):
        assert [f.store.keys_by_index(name, color) for color in ("red", "blue")] == [[key("b")], [key("d")]]


def test_an_index_function_is_shown_the_old_state_only_of_the_same_object(f: Fixture) -> None:
    f.store.add_index("first color", lambda change: None if change.old else by_color(change))
    f.store.fill_indexes(3)
    f.event(obj("a", 11, color="green"))
    f.event(obj("c", 12, "recreated", color="green"))
    assert [f.store.keys_by_index("first color", color) for color in ("red", "green")] == [[key("a")], [key("c")]]
