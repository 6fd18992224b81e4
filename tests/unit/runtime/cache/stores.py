"""A store, and objects to put into it, for tests."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from fivespot.runtime.cache.store import Store
from fivespot.runtime.objects import Change, Key, Object

from .fakes import Recorder


def obj(name: str, version: int, uid: str = "u1", **labels: str) -> Object:
    metadata = {"name": name, "namespace": "ns", "uid": uid, "resourceVersion": str(version), "labels": labels}
    return Object.parse(msgspec.json.encode({"metadata": metadata}))


def key(name: str) -> Key:
    return Key("ns", name)


def quiet(what: str, error: BaseException, key: Key | None) -> None:
    raise AssertionError(what) from error


class Fixture:
    """A store whose changes are passed to a recorder."""

    def __init__(self) -> None:
        self.store = Store(quiet)
        self.seen = Recorder()

    def tell(self, changes: Iterable[Change]) -> list[str]:
        start = len(self.seen.told)
        for change in changes:
            self.seen(change)
        return self.seen.lines[start:]

    def event(self, state: Object) -> list[str]:
        admitted = self.store.admit(state.head)
        return self.tell(self.store.put(admitted, state)) if admitted else []

    def listed(self, version: int, *states: Object) -> list[str]:
        self.store.begin()
        return self.committed(version, *states)

    def committed(self, version: int, *states: Object) -> list[str]:
        """Complete the list that was begun."""
        staging = self.store.staging
        for state in states:
            if not staging.reuse(state.head):
                staging.put(state.key, state)
        return self.tell(change for changes in self.store.commit(version) for change in changes)
