"""Finds the other names of a server that is reclaimed, and the Machine that it has under one (contract B15)."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple, Self

from fivespot.api import names
from fivespot.cli.cluster.kinds import MACHINE, SCHEDULED_MACHINE
from fivespot.cli.cluster.session import Session
from fivespot.lending.servers import Server, read_server, server_of
from fivespot.lending.status import value_at
from fivespot.runtime import ApiError, ForbiddenError, Object


async def other_names(session: Session, machines: Sequence[Object]) -> list[Object]:
    """Return the other ScheduledMachines that name the servers of these, as far as the user may list them."""
    chosen, found = {obj.key for obj in machines}, list[Object]()
    sought = {(obj.head.namespace, key) for obj in machines if (server := _server(obj)) for key in server.searches}
    for namespace in sorted({namespace for namespace, _ in sought}):
        with suppress(ForbiddenError):
            for obj in await session.objects(SCHEDULED_MACHINE.resource, namespace):
                server = None if obj.key in chosen else _server(obj)
                if server is not None and any((namespace, key) in sought for key in server.keys):
                    found.append(obj)
    return found


def _server(obj: Object) -> Server | None:
    return server_of(obj.decode(truncate=True).get("spec") or {})


class Lent(NamedTuple):
    """:param owner: the ScheduledMachine of that name; None if it has left its Machine behind."""

    name: str
    server: Server
    owner: Object | None


class LentServers:
    """The servers of one namespace that have a Machine."""

    def __init__(self, lent: list[Lent]) -> None:
        self._by_key: dict[str, list[Lent]] = {}
        for each in lent:
            for key in each.server.keys:
                self._by_key.setdefault(key, []).append(each)

    @classmethod
    async def read(cls, session: Session, namespace: str) -> Self:
        """Go by the mark on each Machine, or by spec and status where there is none or the user may not see it."""
        owners: dict[str, Object] = {}
        servers: dict[str, Server | None] = {}
        with suppress(ApiError):
            for obj in await session.objects(SCHEDULED_MACHINE.resource, namespace):
                owners[obj.head.name], body = obj, obj.decode(truncate=True)
                if value_at(body, "status", "machineRef"):
                    servers[obj.head.name] = server_of(body.get("spec") or {})
        with suppress(ApiError):
            resource = await session.resource(MACHINE)
            for obj in await session.objects(resource, namespace, metadata_only=True) if resource else ():
                if (mark := read_server(obj.head.annotations.get(names.ANNOTATION_SERVER))) is not None:
                    servers[obj.head.name] = mark
        return cls([Lent(name, server, owners.get(name)) for name, server in servers.items() if server is not None])

    def other(self, name: str, server: Server) -> Lent | None:
        """Return another name under which a server has a Machine."""
        found = (each for key in server.searches for each in self._by_key.get(key, ()))
        return next((each for each in found if each.name != name), None)
