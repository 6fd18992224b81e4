"""Random days on which time goes backwards: etcd is restored from a backup, and the managers' clock is stepped."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from fivespot.api import names
from fivespot.apiserver.state.store import Entry, ObjectStore
from fivespot.runtime.clock import LoopClock

from .answers import FALSE_NOT_FOUND
from .hostile_day import HostileDay
from .invariants import Invariant
from .random_day import LEASES, MACHINES, Step

__all__ = ["Backup", "DisasterDay"]

_CLOCK_OFFSETS: Final = (0.0, 0.0, 90.0, -90.0, 5400.0, -5400.0, 40 * 86_400.0, -40 * 86_400.0)


class Backup:
    """A copy of all stored objects."""

    def __init__(self, store: ObjectStore) -> None:
        self._store = store
        self._entries = self._read()

    def restore(self) -> None:
        """Restore as ``etcdutl snapshot restore --bump-revision --mark-compacted`` does.

        Objects get their old resourceVersion back, the revision of the store goes on, and watches cannot resume.
        """
        current = self._read()
        for place, entry in current.items():
            if place not in self._entries:
                self._store.remove(*place[:2], entry.key)
        for place, entry in self._entries.items():
            if current.get(place) is not entry:
                self._store.put(*place[:2], entry)
        self._store.compact(self._store.next_version())

    def _read(self) -> dict[tuple[str, str, str], Entry]:
        return {
            (group, plural, entry.uid): entry
            for group, plural, collection in self._store.all()
            for entry in collection.entries.values()
        }


class _SteppedClock(LoopClock):
    offset = 0.0

    def now(self) -> datetime:
        return super().now() + timedelta(seconds=self.offset)


class DisasterDay(HostileDay):
    """A hostile day that also has restored backups, clock steps, a deleted Lease and false answers of NotFound.

    A restore or a wrong clock invalidates the history that timing is judged by. The checks are therefore those that
    need none: no foreign object or spec is touched, and the system converges and then stops writing.
    """

    answers = (*HostileDay.answers, FALSE_NOT_FOUND)
    invariants = frozenset(
        {
            Invariant.FOREIGN,
            Invariant.MARKED,
            Invariant.PRECONDITION,
            Invariant.SPEC,
            Invariant.RIGHTS,
            Invariant.SETTLED,
            Invariant.REST,
        }
    )

    async def _begin(self) -> None:
        # The API server and the simulated Cluster API have started, and keep the correct clock.
        self._clock = self.cluster.clock = _SteppedClock(self.cluster.clock.now())
        self._clock.now()
        await super()._begin()
        await self._back_up("")

    def _steps(self) -> list[tuple[int, Step]]:
        return [
            *super()._steps(),
            (5, self._back_up),
            (5, self._restore),
            (4, self._step_clock),
            (1, self._delete_lease),
        ]

    async def _back_up(self, _: str) -> None:
        self._log("etcd is backed up")
        self._backup = Backup(self.cluster.server.cluster.store)

    async def _restore(self, name: str) -> None:
        self._log("etcd is restored")
        self._backup.restore()
        # An edit before the caches notice can reuse a generation that they know with another spec.
        await self._random.choice((self._switch, self._enabled, self._kill_switch))(name)

    async def _step_clock(self, _: str) -> None:
        self._clock.offset = self._random.choice(_CLOCK_OFFSETS)
        self._log(f"the managers' clock is off by {self._clock.offset:g} s")

    async def _delete_lease(self, _: str) -> None:
        await self._delete(LEASES, names.LEADER_LEASE)

    async def _needs_remediation(self, name: str) -> bool:
        """After a restore, a provider may delete a Node for a teardown that is undone. B12.3 only reports it."""
        machine = await self._find(MACHINES, name)
        status = machine.decode().get("status", {}) if machine else {}
        node_deleted = any(each["reason"] == "NodeDeleted" for each in status.get("conditions", ()))
        return node_deleted or await super()._needs_remediation(name)

    async def _end_faults(self) -> None:
        self._clock.offset = 0.0
        await super()._end_faults()
