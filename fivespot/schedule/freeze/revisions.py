"""Find the current revision of each event in a feed that may be a sequence of invitations (RFC 5546)."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from .components import Component


class Revision(NamedTuple):
    """A VEVENT and its VCALENDAR, which has the method and the time zones."""

    event: Component
    calendar: Component

    @property
    def withdraws(self) -> bool:
        """Whether it is a message that cancels earlier ones."""
        return self.calendar.value("METHOD").upper() == "CANCEL"

    @property
    def cancelled(self) -> bool:
        """Whether the event does not take place."""
        return self.withdraws or self.event.value("STATUS").upper() == "CANCELLED"

    @property
    def sequence(self) -> int:
        """The number of the revision. Raises :class:`FeedError`."""
        written = self.event.get("SEQUENCE")
        if written is None:
            return 0
        with written.expecting("a whole number"):
            return int(written.value)


def current(revisions: Iterable[Revision]) -> list[Revision]:
    """Return the revisions with the highest SEQUENCE, unless they are cancelled.

    Equal ones all count, so that a copied UID loses no freeze. Not every sender raises the number for METHOD:CANCEL,
    so that also withdraws the equal ones before it.
    """
    found: list[Revision] = []
    for each in sorted(revisions, key=lambda revision: revision.sequence):
        if each.withdraws or (found and each.sequence > found[-1].sequence):
            found.clear()
        found.append(each)
    return [each for each in found if not each.cancelled]
