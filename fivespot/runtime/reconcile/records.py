"""What a reconciler remembers about its objects between runs."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Generic, TypeVar

import structlog

from fivespot.runtime.cancellation import CALLBACK_ERRORS
from fivespot.runtime.objects import Key, Object
from fivespot.runtime.telemetry.logs import traceback_text

R = TypeVar("R")

_log = structlog.get_logger(__name__)


class Records(Generic[R]):
    """One record of your own type for each object that a controller reconciles, kept by that controller.

    ::

        @dataclass
        class Probes:
            failed: int = 0

        records = Records(Probes)
        controller = context.controller("probes", reconciler, records=records)
        ...
        records.of(obj).failed += 1  # in reconcile

    A record is dropped when a source of the controller reports its object as deleted, whatever the predicate, but
    not before a run of its key has ended. An object that is created again under the same name gets a new record. All
    records are dropped when the controller starts to run, because another leader may have acted since. Put what has to
    survive that into the object's status.

    :param make: returns a new record.
    :param dropped: called with each record that is dropped, for example to remove the object's metrics.
    """

    def __init__(self, make: Callable[[], R], *, dropped: Callable[[Key, R], None] | None = None) -> None:
        self._make = make
        self._dropped = dropped
        self._records: dict[Key, tuple[str, R]] = {}

    def of(self, obj: Object) -> R:
        """Return the record of an object, which the first call makes."""
        key = obj.key
        found = self._records.get(key)
        if found is None or found[0] != obj.head.uid:
            if found is not None:
                self.drop(key, found[0])
            found = self._records[key] = (obj.head.uid, self._make())
        return found[1]

    def get(self, key: Key) -> R | None:
        """Return the record under a key, if there is one."""
        found = self._records.get(key)
        return found[1] if found is not None else None

    def items(self) -> Iterator[tuple[Key, R]]:
        """Yield the keys and their records."""
        return ((key, record) for key, (_, record) in self._records.items())

    def drop(self, key: Key, uid: str) -> None:
        """Drop the record of the object with that uid, if it has one."""
        found = self._records.get(key)
        if found is not None and found[0] == uid:
            del self._records[key]
            self._tell(key, found[1])

    def clear(self) -> None:
        """Drop all records."""
        records, self._records = self._records, {}
        for key, (_, record) in records.items():
            self._tell(key, record)

    def _tell(self, key: Key, record: R) -> None:
        try:
            if self._dropped is not None:
                self._dropped(key, record)
        except CALLBACK_ERRORS as error:
            _log.error("the callback for a dropped record failed", object=str(key), exception=traceback_text(error))
