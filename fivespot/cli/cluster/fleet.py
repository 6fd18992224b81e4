"""The kinds of the fleet Deployment, which commands show beside machines. A cluster need not have them."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from fivespot.api import ConditionType, Reason
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.lending.kinds import ScheduleId
from fivespot.lending.status import items_at, text_at, value_at
from fivespot.runtime import ForbiddenError, Key, Object, Resource
from fivespot.views.summaries import MachineSummary, condition, summarize_machine

from .kinds import DiscoveredKind
from .session import Session

FLEET_KINDS: Final = {
    kind.resource: kind for kind in (DiscoveredKind(SCHEDULED_CAPACITIES, ("scap",)), DiscoveredKind(SETS, ("sms",)))
}
REMARKS: Final = (Reason.MEMBER_EDITED, Reason.MEMBER_KEPT, Reason.WAITING_FOR_SERVER, Reason.SERVER_TAKEN_BACK)
"""The notes about a host that works as it is."""


class HostNote(NamedTuple):
    """A host of a set that needs attention."""

    name: str
    reason: str
    message: str

    def __str__(self) -> str:
        return f"{self.name} ({self.reason}): {self.message}"


@dataclass(frozen=True, slots=True)
class FleetObject:
    """An object of one of these kinds. Their statuses have a ScheduledMachine's conditions, and are read as such.

    :param summary: its key has the name ``KIND/NAME``, which commands accept and no machine can have.
    :param reported: whether the status is that of the current spec.
    """

    resource: Resource
    obj: Object
    summary: MachineSummary
    reported: bool
    trouble: tuple[HostNote, ...] = ()

    @property
    def ok(self) -> bool:
        return self.reported and self.summary.as_wanted and not self.summary.lateness and not self.summary.failed


def read_fleet_object(resource: Resource, obj: Object) -> FleetObject:
    body, summary, (namespace, name) = obj.decode(truncate=True), summarize_machine(obj), obj.key
    schedule = value_at(body, "spec", "schedule") or value_at(body, "spec", "template", "spec", "schedule")
    summary = replace(
        summary,
        key=Key(namespace, f"{FLEET_KINDS[resource].names[0]}/{name}"),
        schedule=ScheduleId(namespace, text_at(schedule, "kind"), text_at(schedule, "name")),
        phase=summary.phase or text_at(condition(body.get("status"), ConditionType.READY), "reason"),
    )
    notes = items_at(body, "status", "trouble")
    trouble = tuple(HostNote(*(text_at(note, field) for field in HostNote._fields)) for note in notes)
    if any(note.reason not in REMARKS for note in trouble):
        summary = replace(summary, failed=True)
    reported = value_at(body, "status", "observedGeneration") == obj.head.generation
    return FleetObject(resource, obj, summary, reported, trouble)


async def fleet_objects(session: Session, namespace: str | None) -> tuple[list[FleetObject], list[ForbiddenError]]:
    """List those of a namespace, or (None) of all; and the refusals for kinds that may not be listed."""
    found, refusals = [], []
    for resource in FLEET_KINDS:
        try:
            if await session.resource(resource.group_kind) is not None:
                found += [read_fleet_object(resource, obj) for obj in await session.objects(resource, namespace)]
        except ForbiddenError as error:
            refusals.append(error)
    return found, refusals
