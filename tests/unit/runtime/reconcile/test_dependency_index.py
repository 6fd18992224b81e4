"""The index of who read what."""

from __future__ import annotations

from itertools import product

from fivespot.runtime import GroupKind, Key
from fivespot.runtime.reconcile.dependency_index import Dependency, DependencyIndex

KIND, OTHER = GroupKind("g", "Kind"), GroupKind("g", "Other")


def dependency(name: str, kind: GroupKind = KIND) -> Dependency:
    return Dependency(kind, Key("ns", name))


def test_objects_whose_run_read_something_are_found_and_others_are_not() -> None:
    index = DependencyIndex()
    one, two = Key("ns", "one"), Key("ns", "two")
    for dependent, names in ((one, ["a", "b"]), (two, ["b"])):
        index.begin(dependent)
        for name in names:
            index.add(dependent, dependency(name))
        index.end(dependent)
    assert set(index.dependents(dependency("b"))) == {one, two}
    assert set(index.dependents(dependency("a"))) == {one}
    assert index.dependents(dependency("c")) == ()
    assert set(index.dependents_of_kind(KIND)) == {one, two}
    assert set(index.dependents_of_kind(OTHER)) == set()
    index.begin(one)
    index.add(one, dependency("c", OTHER))
    assert set(index.dependents(dependency("a"))) == {one}, "until the new run is complete"
    index.end(one)
    assert index.dependents(dependency("a")) == ()
    assert index.kinds() == {KIND, OTHER}
    index.forget(one)
    assert index.kinds() == {KIND}
    index.forget(two)
    index.forget(two)
    assert (index.kinds(), index.dependents(dependency("b"))) == (frozenset(), ())


def test_reads_of_an_interrupted_run_are_dropped_by_the_next() -> None:
    index, one = DependencyIndex(), Key("ns", "one")
    index.begin(one)
    index.add(one, dependency("a"))
    index.begin(one)
    index.end(one)
    assert not index.kinds()


def test_an_object_that_is_forgotten_leaves_nothing_behind_whatever_its_runs_did() -> None:
    one = Key("ns", "one")
    calls = [
        lambda index: index.begin(one),
        lambda index: index.add(one, dependency("a")),
        lambda index: index.add(one, dependency("b", OTHER)),
        lambda index: index.narrow(one, [Key("ns", "a")]),
        lambda index: index.end(one),
    ]
    for history in product(calls, repeat=4):
        index = DependencyIndex()
        for call in history:
            call(index)
        index.forget(one)
        assert vars(index) == vars(DependencyIndex())
