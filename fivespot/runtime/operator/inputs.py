"""What the last run of each object read, so that a change of it runs that object again."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TypeAlias

from fivespot.runtime.objects import Change, Key, Resource
from fivespot.runtime.reconcile import Records

Input: TypeAlias = tuple[Resource, str, str, str]
"""A resource, and ``"key"`` with namespace and name, ``"label"`` with name and value, or ``"all"`` with a namespace."""


@dataclass(slots=True)
class Memory:
    """What is kept of one object between runs.

    :param applied: for each child, the digest of the body that was last applied, and the version that it gave.
    :param failing_since: when the first of the runs failed that have failed in a row, on the monotonic clock.
    """

    inputs: set[Input] = field(default_factory=set)
    applied: dict[tuple[Resource, Key], tuple[bytes, int]] = field(default_factory=dict)
    failing_since: float | None = None


class Inputs:
    """The readers of each input."""

    def __init__(self) -> None:
        self.records = Records(Memory, dropped=self.forget)
        # Dictionaries as ordered sets, so that a seeded test runs the keys in the same order.
        self._readers: dict[Input, dict[Key, None]] = {}

    def note(self, key: Key, memory: Memory, read: Input) -> None:
        memory.inputs.add(read)
        self._readers.setdefault(read, {})[key] = None

    def forget(self, key: Key, memory: Memory) -> None:
        for read in memory.inputs:
            readers = self._readers[read]
            del readers[key]
            if not readers:
                del self._readers[read]
        memory.inputs.clear()

    def readers(self, resource: Resource, change: Change) -> Iterable[Key]:
        """Return the keys whose last run read the object that changed, or a list that it was or is in."""
        head = change.head
        labels = [*head.labels.items(), *(change.old.head.labels.items() if change.old is not None else ())]
        touched = [("key", head.namespace, head.name), ("all", head.namespace, ""), ("all", "", "")]
        touched += [("label", *label) for label in labels]
        return {key: None for each in touched for key in self._readers.get((resource, *each), ())}
