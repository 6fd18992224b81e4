"""Reads schedules of all kinds."""

from __future__ import annotations

from dataclasses import dataclass, field

from fivespot.api import names
from fivespot.lending.kinds import ScheduleId
from fivespot.runtime import ApiError, GroupKind, Object
from fivespot.views.summaries import summarize_schedule

from .session import Session


@dataclass(slots=True)
class ScheduleList:
    """The schedules that could be listed, and by kind the errors of those that could not."""

    objects: dict[ScheduleId, Object] = field(default_factory=dict)
    errors: dict[str, ApiError] = field(default_factory=dict)


async def list_schedules(session: Session, namespace: str | None) -> ScheduleList:
    """List the schedules of a namespace, or (None) of all. One kind that cannot be read does not hide the others."""
    found = ScheduleList()
    for served in await session.schedule_kinds():
        kind = served.resource.kind
        try:
            for obj in await session.objects(served.resource, namespace):
                found.objects[ScheduleId(obj.head.namespace, kind, obj.head.name)] = obj
        except ApiError as error:
            found.errors[kind] = error
    return found


async def find_schedule(session: Session, schedule: ScheduleId) -> Object | None:
    """Read a schedule; None if it or its kind does not exist."""
    return await session.find(GroupKind(names.PROVIDER_GROUP, schedule.kind), schedule.key)


async def schedule_state(session: Session, schedule: ScheduleId) -> str:
    """Describe a schedule in a word or two, also if it cannot be read."""
    try:
        obj = await find_schedule(session, schedule)
    except ApiError:
        return "not readable"
    return summarize_schedule(schedule.kind, obj).state if obj is not None else "not found"


async def sources_of(session: Session, kind: str, obj: Object) -> list[ScheduleId]:
    """Return the references of a schedule whose kinds are kinds of schedules in this cluster."""
    served = {each.resource.kind for each in await session.schedule_kinds()}
    return [source for source in summarize_schedule(kind, obj).sources if source.kind in served]
