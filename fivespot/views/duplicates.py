"""Finds enabled ScheduledMachines with one server. Duplicates also have one schedule, as after a copied line. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final, TypeAlias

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
_Scope: TypeAlias = ScheduleId | str
"""The ScheduledMachines of one schedule, or those of a namespace."""


class Duplicates:
    """An index of ScheduledMachines by server, within each schedule and each namespace."""

    def __init__(self, machines: Iterable[Object] = ()) -> None:
        self._uses: dict[Key, tuple[ScheduleId, Server]] = {}
        self._users: dict[tuple[_Scope, str], dict[Key, None]] = {}
        for obj in machines:
            self.put(obj)

    def put(self, obj: Object) -> None:
        self.remove(obj.key)
        if (use := _use_of(obj)) is not None:
            self._uses[obj.key] = use
            for entry in _entries(obj.key, *use):
                self._users.setdefault(entry, {})[obj.key] = None

    def remove(self, key: Key) -> None:
        if key not in self._uses:
            return
        for entry in _entries(key, *self._uses.pop(key)):
            del self._users[entry][key]
            if not self._users[entry]:
                del self._users[entry]

    def of(self, key: Key) -> str:
        """Return the name of a duplicate of a ScheduledMachine; "" if it has none."""
        return self._other_user(key, self._uses[key][0]) if key in self._uses else ""

    def is_shared(self, key: Key) -> bool:
        """Whether another ScheduledMachine lends the same server, by whichever schedule."""
        return key in self._uses and bool(self._other_user(key, key.namespace))

    def _other_user(self, key: Key, scope: _Scope) -> str:
        _, server = self._uses[key]
        users = (user for value in server.searches for user in self._users.get((scope, value), ()))
        return next((user.name for user in users if user != key), "")


def _entries(key: Key, schedule: ScheduleId, server: Server) -> list[tuple[_Scope, str]]:
    scopes: tuple[_Scope, ...] = (schedule, key.namespace)
    return [(scope, value) for scope in scopes for value in server.keys]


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
