"""Finds the name under which a server's hand-back is not confirmed. Pure.

Only the ScheduledMachine that handed the server back reports the doubt, but it holds for every name of that server.
"""

from __future__ import annotations

from collections.abc import Iterable

from fivespot.runtime.objects import Key

from .servers import Server, read_server
from .status import Status


class ServersInDoubt:
    """An index over the statuses of ScheduledMachines."""

    def __init__(self, statuses: Iterable[tuple[Key, Status]]) -> None:
        self._reporters: dict[tuple[str, str], Key] = {}
        for key, status in statuses:
            for handback in status.unconfirmed:
                if (server := read_server(handback.server)) is not None:
                    self._reporters.update({(key.namespace, value): key for value in server.keys})

    def reported_by(self, namespace: str, server: Server | None) -> Key | None:
        """Return a ScheduledMachine that reports a doubt about a server; None if none does."""
        searches = () if server is None else server.searches
        return next(filter(None, (self._reporters.get((namespace, value)) for value in searches)), None)
