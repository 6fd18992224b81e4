"""Follows the renewals of the Lease, to tell when no replica can lead because the API server refuses writes."""

from __future__ import annotations

from typing import Final

from fivespot.runtime import Manager, Object
from fivespot.runtime.manager.lease import read_lease

_SILENCE: Final = 60.0
"""Seconds without a renewal after which no leader is expected. A change of leader takes a quarter of it."""


class Renewals:
    """What this replica has seen of its own terms and of those of the others.

    :ivar another_has_led: another replica may have sent messages since this was last reset.
    """

    def __init__(self, manager: Manager) -> None:
        self.another_has_led = True
        self._manager = manager
        self._signature: object = None
        self._renewed_at = manager.context.clock.monotonic()
        manager.observe_lease(self._note)

    @property
    def leading(self) -> bool:
        return self._manager.leading

    @property
    def have_stopped(self) -> bool:
        """Whether nobody has led for a minute."""
        return not self.leading and self._manager.context.clock.monotonic() - self._renewed_at >= _SILENCE

    def _note(self, obj: Object) -> None:
        election = self._manager.settings.election
        assert election is not None
        lease = read_lease(obj, election.annotation)
        by_another = lease.holder != election.identity and lease.signature != self._signature
        self._signature = lease.signature
        self.another_has_led |= by_another
        # A write of ours that is stored too slowly changes the Lease, and yet makes no leader.
        if by_another or self.leading:
            self._renewed_at = self._manager.context.clock.monotonic()
