"""Finds enabled ScheduledMachines with one server and one schedule, as a line that was copied leaves them. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

import msgspec

from fivespot.lending.kinds import ScheduleId
from fivespot.lending.servers import Server, ServerFields, server_at
from fivespot.lending.status import text_at
from fivespot.runtime import Key, Object
from fivespot.runtime.errors import ProtocolError


class _Spec(ServerFields):
    enabled: Any = True
    schedule: Any = None


class _Body(msgspec.Struct):
    spec: _Spec = msgspec.field(default_factory=_Spec)


_body: Final = msgspec.json.Decoder(_Body)


class Duplicates:
    """An index of ScheduledMachines by schedule and server."""

    def __init__(self, machines: Iterable[Object] = ()) -> None:
        self._uses: dict[Key, tuple[ScheduleId, Server]] = {}
        self._users: dict[tuple[ScheduleId, str], dict[Key, None]] = {}
        for obj in machines:
            self.put(obj)

    def put(self, obj: Object) -> None:
        self.remove(obj.key)
        if (use := _use_of(obj)) is not None:
            schedule, server = self._uses[obj.key] = use
            for value in server.keys:
                self._users.setdefault((schedule, value), {})[obj.key] = None

    def remove(self, key: Key) -> None:
        if key not in self._uses:
            return
        schedule, server = self._uses.pop(key)
        for value in server.keys:
            del self._users[schedule, value][key]
            if not self._users[schedule, value]:
                del self._users[schedule, value]

    def of(self, key: Key) -> str:
        """Return the name of a duplicate of a ScheduledMachine; "" if it has none."""
        if key not in self._uses:
            return ""
        schedule, server = self._uses[key]
        users = (user for value in server.searches for user in self._users.get((schedule, value), ()))
        return next((user.name for user in users if user != key), "")


def _use_of(obj: Object) -> tuple[ScheduleId, Server] | None:
    try:
        spec = obj.decode_as(_body, truncate=True).spec
    except ProtocolError:
        return None
    given = spec.infrastructure_spec.spec if spec.infrastructure_spec else None
    server = server_at(spec.host_id, given.address if given else None, given.port if given else None)
    if server is None or spec.enabled is False or obj.head.deleting:
        return None
    return ScheduleId(obj.key.namespace, text_at(spec.schedule, "kind"), text_at(spec.schedule, "name")), server
