"""Finds what only a sibling tells, another ScheduledMachine for the same server: a hand-back, or a duplicate."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import NamedTuple

from fivespot.api import ConditionType, Reason
from fivespot.lending.health import Health, State
from fivespot.lending.host import describe_unconfirmed
from fivespot.lending.kinds import MACHINES
from fivespot.lending.problems import Code, Problem
from fivespot.lending.server_view import ServerBinding, Servers, binding_of
from fivespot.lending.status import Status
from fivespot.runtime import ApiError, Key, Object
from fivespot.views.duplicates import Duplicates
from fivespot.views.leaders import Leaders
from fivespot.views.reader import ClusterReader
from fivespot.views.summaries import LendingSummary, ScheduleSummary


class SiblingHandback(NamedTuple):
    reported_by: Key
    problem: Problem

    def added_to(self, health: Health) -> Health:
        """Return the health of a machine for the same server, with this problem if it concerns that machine."""
        return health.with_problem(self.problem) if depends_on_siblings(health) else health


def depends_on_siblings(health: Health) -> bool:
    """Whether a sibling's unconfirmed hand-back concerns a machine: its server may not be free, or may not answer."""
    return health.back or health.state is State.STARTING


def sibling_handback(servers: Servers, binding: ServerBinding) -> SiblingHandback | None:
    """Return the most urgent unconfirmed hand-back that a sibling reports, if there is one."""
    reported = (each for each in servers.of(binding).unconfirmed_handbacks() if each.reported_by != binding.key)
    if (worst := min(reported, key=lambda each: each.handback.silent, default=None)) is None:
        return None
    other, handback = worst
    state = describe_unconfirmed(handback) if handback.silent else f"jobs may still run on server {binding.server}"
    message = f"{state}: its hand-back by {other} is not confirmed"
    return SiblingHandback(other, Problem(Code.NOT_CONFIRMED, Reason.HANDBACK_NOT_CONFIRMED, message))


class Siblings:
    """Lists a namespace at most once, and only for a machine that does not hold its server.

    :param listed: all ScheduledMachines of the namespaces that will be asked about, if the caller has them.
    """

    def __init__(self, reader: ClusterReader, listed: Iterable[Object] = ()) -> None:
        self._reader = reader
        self._namespaces: set[str] = set()
        self._servers = Servers()
        self._duplicates = Duplicates()
        self._add(listed)

    async def complete(
        self, summary: LendingSummary, obj: Object, now: datetime, schedule: ScheduleSummary | None, leaders: Leaders
    ) -> LendingSummary:
        """Do as :meth:`LendingSummary.at`, with what the siblings of a machine tell."""
        if summary.kind is not MACHINES:
            return summary.at(now, schedule)
        summary = summary.at(now, schedule, leaders, await self.duplicate(obj, summary.status))
        unconfirmed = await self.handback(obj, summary.health)
        return replace(summary, health=summary.health.with_problem(unconfirmed and unconfirmed.problem))

    async def handback(self, machine: Object, health: Health) -> SiblingHandback | None:
        """Return the most urgent unconfirmed hand-back that a sibling reports; None if there is none."""
        if not depends_on_siblings(health) or (binding := binding_of(machine)).server is None:
            return None
        await self._list(machine.key.namespace)
        return sibling_handback(self._servers, binding)

    async def duplicate(self, machine: Object, status: Status) -> str:
        """Return the name of a sibling with the same schedule; "" if there is none, or it cannot be in the way."""
        holds_server = status.has_machine and status.condition(ConditionType.SCHEDULED).is_true
        if holds_server or binding_of(machine).server is None:
            return ""
        await self._list(machine.key.namespace)
        return self._duplicates.of(machine.key)

    def is_shared(self, machine: Key) -> bool:
        """Whether a sibling may lend the server. Only the namespaces that have been listed are known."""
        return self._duplicates.is_shared(machine)

    async def _list(self, namespace: str) -> None:
        if namespace not in self._namespaces:
            self._namespaces.add(namespace)
            # A user who may read only single objects still gets an answer.
            with suppress(ApiError):
                self._add(await self._reader.machines(namespace))

    def _add(self, machines: Iterable[Object]) -> None:
        for obj in machines:
            self._namespaces.add(obj.key.namespace)
            self._duplicates.put(obj)
            if b'"unconfirmedHandbacks"' in obj.raw:
                self._servers.put(binding_of(obj))
