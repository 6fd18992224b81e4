"""The kinds of the fleet Deployment, which commands show beside machines. A cluster need not have them."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

from fivespot.api import ConditionType
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.runtime import ForbiddenError, Key, Object, Resource

from .kinds import DiscoveredKind
from .session import Session
from .summaries import MachineSummary, ScheduleId, condition, summarize_machine, text_at, value_at

__all__ = ["FLEET_KINDS", "FleetObject", "fleet_objects", "read_fleet_object"]

FLEET_KINDS: Final = {kind.resource: kind for kind in (DiscoveredKind(SCHEDULED_CAPACITIES, ("scap",)),)}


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

    @property
    def ok(self) -> bool:
        return self.reported and self.summary.as_wanted and not self.summary.lateness


def read_fleet_object(resource: Resource, obj: Object) -> FleetObject:
    body, summary, (namespace, name) = obj.decode(truncate=True), summarize_machine(obj), obj.key
    schedule = value_at(body, "spec", "schedule") or value_at(body, "spec", "template", "spec", "schedule")
    summary = replace(
        summary,
        key=Key(namespace, f"{FLEET_KINDS[resource].names[0]}/{name}"),
        schedule=ScheduleId(namespace, text_at(schedule, "kind"), text_at(schedule, "name")),
        phase=summary.phase or text_at(condition(body.get("status"), ConditionType.READY), "reason"),
    )
    return FleetObject(resource, obj, summary, value_at(body, "status", "observedGeneration") == obj.head.generation)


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
