"""The rows and cards of one owner's page.

During an opening the feed changes all the time, and nearly never for this owner. So only the machines are read again
whose own rows have changed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, NamedTuple

from fivespot.ui.rows import MachineRow, Removed, Row
from fivespot.views.wording import natural

from .cards import Card, card_of
from .feed import Feed, FeedEntry
from .outlook import outlook_id
from .viewers import Viewer

_CARDS_PER_TURN: Final = 100
"""The cards that are made before other tasks run."""


class _Machine(NamedTuple):
    """:param reads: the ids of the rows that its card and its part of the page read, whether or not they exist."""

    row: MachineRow
    reads: frozenset[str]


class OwnerView:
    """Follows the machines that name one viewer as an owner. It holds for one set of rights.

    :param is_visible: whether the viewer may see an entry.
    :param actions: owners can change reclaims.
    """

    def __init__(self, feed: Feed, is_visible: Callable[[FeedEntry], bool], *, actions: bool) -> None:
        self._feed = feed
        self._is_visible = is_visible
        self._actions = actions
        self._revision = feed.revision
        self._meant: set[str] = set()
        self._machines: dict[str, _Machine] = {}
        self._read: set[str] = set()
        self._sent: set[str] = set()
        self._order: list[str] = []
        self._cards: dict[str, Card] = {}

    def changed_rows(self, viewer: Viewer) -> list[Row]:
        """Return the rows that have changed since the last call, with a removal for each that has left the page."""
        changed = self._read.intersection(entry.row.id for entry in self._feed.after(self._revision))
        self._revision = self._feed.revision
        meant = self._feed.meant_for(viewer.user, viewer.groups)
        stale = meant ^ self._meant
        if not changed and not stale:
            return []
        stale.update(row_id for row_id, each in self._machines.items() if not changed.isdisjoint(each.reads))
        for row_id in stale:
            self._cards.pop(row_id, None)
            self._machines.pop(row_id, None)
            if row_id in meant and isinstance(row := self._find(row_id), MachineRow):
                self._machines[row_id] = _Machine(row, self._reads(row))
        if meant != self._meant:
            rows = (each.row for each in self._machines.values())
            self._order = [row.id for row in sorted(rows, key=lambda row: natural((row.name, row.namespace)))]
        read = set[str]().union(*(each.reads for each in self._machines.values()))
        found = {row_id: self._find(row_id) if row_id in read else None for row_id in changed | (read ^ self._read)}
        present = [row for _, row in sorted(found.items()) if row is not None]
        gone = sorted(row_id for row_id, row in found.items() if row is None and row_id in self._sent)
        self._meant, self._read = meant, read
        self._sent.update(row.id for row in present)
        self._sent.difference_update(gone)
        return [*present, *map(Removed, gone)]

    async def cards(self, viewer: Viewer, now: int, *, renew: bool) -> list[Card]:
        """Return the cards of the viewer's servers, those that are not back in time first.

        :param renew: make all of them anew, because they also depend on the time and on the viewer's rights.
        """
        if renew:
            self._cards.clear()
        for position, row_id in enumerate(self._machines.keys() - self._cards.keys(), 1):
            row = self._machines[row_id].row
            if row.owners and row.owners.include(viewer.user, viewer.groups):
                may_change = self._actions and await viewer.may_change(row.namespace, row.name)
                self._cards[row_id] = card_of(row, self._find, now, may_change=may_change)
            if position % _CARDS_PER_TURN == 0:
                await asyncio.sleep(0)
        return sorted(filter(None, map(self._cards.get, self._order)), key=lambda card: card.standing.concern)

    def _reads(self, machine: MachineRow) -> frozenset[str]:
        ids = set(machine.siblings)
        for row in (machine, *map(self._feed.get, machine.siblings)):
            if isinstance(row, MachineRow):
                schedule = f"{row.namespace}/{row.schedule}"
                ids.update((row.id, row.forecast, schedule, outlook_id(schedule)))
        return frozenset(ids)

    def _find(self, row_id: str) -> Row | None:
        entry = self._feed.entry(row_id)
        return None if entry is None or isinstance(entry.row, Removed) or not self._is_visible(entry) else entry.row
