"""Reads the objects that keep a ``status.history``."""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

import msgspec

from fivespot.api import names
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.cli.cluster.fleet import FLEET_KINDS
from fivespot.cli.cluster.kinds import SCHEDULED_MACHINE
from fivespot.cli.cluster.session import Session
from fivespot.cli.cluster.targets import read_target
from fivespot.cli.console import warn
from fivespot.contract import clean
from fivespot.contract.history import History, read_history
from fivespot.contract.replica_time import ReplicaTime, read_replica_time
from fivespot.controllers.scheduledmachineset import SETS, Account, read_ledger
from fivespot.lending.status import text_at, value_at
from fivespot.runtime import ForbiddenError, Object, Resource
from fivespot.runtime.errors import NotServedError, ProtocolError
from fivespot.runtime.objects import Selector

KINDS: Final[tuple[Resource, ...]] = (SCHEDULED_MACHINE.resource, SCHEDULED_CAPACITIES)
"""The kinds with ``spec.schedule`` and ``status.history``. All but the first may be missing from a cluster."""


@dataclass(frozen=True, slots=True)
class Record:
    """An object and its history; None if it has none yet.

    :param schedule: ``KIND/NAME`` of the schedule that it follows now.
    :param history: of a set, the totals of its former hosts.
    """

    kind: str
    namespace: str
    name: str
    schedule: str
    history: History | Account | None
    set_name: str = ""
    replicas: ReplicaTime | None = None

    @property
    def known_as(self) -> set[str]:
        """``KIND/NAME`` of itself and of the objects that stand for it."""
        return {f"{self.kind}/{self.name}", f"{names.SET_KIND}/{self.set_name}", self.schedule}


class _Reference(msgspec.Struct):
    kind: str = ""
    name: str = ""


class _Spec(msgspec.Struct):
    schedule: _Reference = msgspec.field(default_factory=_Reference)


class _Status(msgspec.Struct):
    history: Any = None


class _Body(msgspec.Struct):
    spec: _Spec = msgspec.field(default_factory=_Spec)
    status: _Status = msgspec.field(default_factory=_Status)


_body: Final = msgspec.json.Decoder(_Body)


async def read_records(session: Session, namespace: str | None, selector: Selector) -> list[Record]:
    """List the objects of a namespace, or (None) of all, that have the labels, and the former hosts of sets."""
    # Sets first: a member that is deleted between the two lists would otherwise count twice.
    sets = await _if_possible(session, SETS, namespace, "their former hosts")
    machines = await session.machines(namespace)
    found: dict[str, Sequence[Object]] = {KINDS[0].kind: machines}
    for resource in KINDS[1:]:
        found[resource.kind] = await _if_possible(session, resource, namespace, "they")
    records = [_record(kind, obj) for kind, each in found.items() for obj in each if selector.matches(obj.head.labels)]
    return [*records, *_former_hosts(sets, {obj.head.uid for obj in machines}, selector)]


async def read_named(session: Session, targets: Sequence[str], selector: Selector) -> list[Record]:
    """Read the records of machines and capacities, and all that the name of a set or a schedule stands for.

    :raises ConfigError: one of the objects does not exist.
    """
    named = [(await read_target(session, text, also=FLEET_KINDS.values()))[0] for text in targets]
    found = []
    for namespace in dict.fromkeys(each.key.namespace for each in named):
        labels = {f"{each.resource.kind}/{each.key.name}" for each in named if each.key.namespace == namespace}
        found += [each for each in await read_records(session, namespace, selector) if labels & each.known_as]
    return found


async def _if_possible(session: Session, resource: Resource, namespace: str | None, what: str) -> Sequence[Object]:
    try:
        return await session.objects(resource, namespace)
    except NotServedError:
        return ()
    except ForbiddenError:
        warn(f"you may not list {resource.plural}, so {what} are left out")
        return ()


def _former_hosts(sets: Sequence[Object], existing: Container[str], selector: Selector) -> Iterator[Record]:
    for obj in sets:
        body, (namespace, name) = obj.decode(truncate=True), obj.key
        template, account = value_at(body, "spec", "template"), read_ledger(body.get("status") or {}).without(existing)
        labels = {**(value_at(template, "metadata", "labels") or {}), names.LABEL_SET: name}
        if account is not None and selector.matches(labels):
            schedule = "/".join(text_at(template, "spec", "schedule", field) for field in ("kind", "name"))
            yield Record(names.SET_KIND, namespace, name, schedule, account, name)


def _record(kind: str, obj: Object) -> Record:
    body = _Body()
    with suppress(ProtocolError):
        body = obj.decode_as(_body, truncate=True)
    schedule = clean(f"{body.spec.schedule.kind}/{body.spec.schedule.name}", 320)
    history, owner = read_history(body.status.history), obj.head.labels.get(names.LABEL_SET, "")
    return Record(
        kind, obj.head.namespace, obj.head.name, schedule, history, owner, read_replica_time(body.status.history)
    )
