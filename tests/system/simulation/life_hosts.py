"""The servers of a day with hosts, and the notes of what really ran on them."""

from __future__ import annotations

from dataclasses import dataclass, field
from math import inf

from fivespot.testing.clusterapi import SimulatedHosts
from fivespot.testing.clusterapi.host import SimulatedHost

from .histories import History
from .life_notes import Lending
from .life_objects import START
from .spans import Spans

__all__ = ["NotedHosts", "Stay"]


@dataclass
class Stay:
    """What one join has put on a server. It lasts until a clean-up or another join reaches that server.

    :ivar faults: those of the server, all day.
    :ivar freed: when its guard had stopped everything, for ``cause``.
    """

    lending: Lending
    guarded: bool
    faults: History = field(repr=False)
    joined: float
    removed: float = inf
    freed: float = inf
    cause: str = ""

    @property
    def running(self):
        return Spans([(self.joined, min(self.removed, self.freed))]) - Spans.where(self.faults, "off")

    @property
    def silent(self):
        return Spans.where(self.faults, "cut off", "off")


class NotedHost(SimulatedHost):
    def __init__(self, now, changed, notes):
        super().__init__(now, changed)
        self._notes = notes
        self._faults = History()
        self.stays = []

    def fail(self, fault):
        self._faults.record(self._elapsed(), fault)
        super().fail(fault)

    def recover(self):
        self._faults.record(self._elapsed(), None)
        super().recover()

    def join(self, node, guard):
        lending = self._notes.lent(node.rpartition("-")[0])
        # A restored object has lost its status, but no real provider runs its bootstrap data again.
        if lending is None or any(stay.lending is lending for stay in self.stays):
            return ""
        self.note_receipt()
        failure = super().join(node, guard)
        if not failure:
            self._note_removal()
            self.stays.append(Stay(lending, guard is not None, self._faults, self._elapsed()))
        return failure

    def clean_up(self):
        self.note_receipt()
        super().clean_up()
        if not self.node:
            self._note_removal()

    def note_receipt(self):
        if self.receipt is not None:
            self.stays[-1].freed = (self.receipt.at - START).total_seconds()
            self.stays[-1].cause = self.receipt.cause.value

    def _note_removal(self):
        for stay in self.stays:
            stay.removed = min(stay.removed, self._elapsed())

    def _elapsed(self):
        return (self._now() - START).total_seconds()


class NotedHosts(SimulatedHosts):
    def __init__(self, notes):
        super().__init__()
        self._notes = notes

    def __getitem__(self, address):
        address = address.lower()
        if address not in self._hosts:
            self._hosts[address] = NotedHost(self._now, lambda: self._enqueue(address), self._notes)
        return self._hosts[address]

    def stays(self):
        for host in self._hosts.values():
            host.note_receipt()
        return [stay for host in self._hosts.values() for stay in host.stays]
