"""Reads the objects that keep a ``status.history``."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

import msgspec

from fivespot.api import names
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.cli.cluster.kinds import SCHEDULED_MACHINE
from fivespot.cli.cluster.session import Session
from fivespot.cli.console import warn
from fivespot.contract import clean
from fivespot.contract.history import History, read_history
from fivespot.runtime import ForbiddenError, Object, Resource
from fivespot.runtime.errors import NotServedError, ProtocolError
from fivespot.runtime.objects import Selector

__all__ = ["KINDS", "Record", "read_records"]

KINDS: Final[tuple[Resource, ...]] = (SCHEDULED_MACHINE.resource, SCHEDULED_CAPACITIES)
"""The kinds with ``spec.schedule`` and ``status.history``. All but the first may be missing from a cluster."""


@dataclass(frozen=True, slots=True)
class Record:
    """An object and its history; None if it has none yet.

    :param schedule: ``KIND/NAME`` of the schedule that it follows now.
    """

    kind: str
    namespace: str
    name: str
    schedule: str
    history: History | None
    set_name: str = ""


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
    """List the objects of a namespace, or (None) of all, that have the labels."""
    found = {KINDS[0].kind: await session.machines(namespace)}
    for resource in KINDS[1:]:
        try:
            found[resource.kind] = await session.objects(resource, namespace)
        except NotServedError:
            continue
        except ForbiddenError:
            warn(f"you may not list {resource.plural}, so they are left out")
    return [_record(kind, obj) for kind, listed in found.items() for obj in listed if selector.matches(obj.head.labels)]


def _record(kind: str, obj: Object) -> Record:
    body = _Body()
    with suppress(ProtocolError):
        body = obj.decode_as(_body, truncate=True)
    schedule = clean(f"{body.spec.schedule.kind}/{body.spec.schedule.name}", 320)
    history, owner = read_history(body.status.history), obj.head.labels.get(names.LABEL_SET, "")
    return Record(kind, obj.head.namespace, obj.head.name, schedule, history, owner)
