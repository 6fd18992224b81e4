"""Expands the ScheduledMachineSets of files into one ScheduledMachine for each host, as their controller would."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import cache
from itertools import islice
from typing import Any, Final

from fivespot.api import InvalidObject, names, scheduledmachine, scheduledmachineset, validate
from fivespot.api.scheduledmachineset import ScheduledMachineSetSpec
from fivespot.cli.shared.console import warn
from fivespot.controllers.scheduledmachineset import expand, read_set
from fivespot.forecast.schedules import Schedule, find_schedules
from fivespot.forecast.spec_fields import unknown_fields
from fivespot.lending.kinds import MACHINES
from fivespot.lending.status import text_at
from fivespot.runtime import ConfigError
from fivespot.views.wording import listed

Json = dict[str, Any]

_NAMED: Final = 5


def with_members(objects: Sequence[Json]) -> list[Json]:
    """Return the objects, and after them a ScheduledMachine for each host of their sets.

    :raises ConfigError: a set is invalid, a set or a machine has an unknown field, or no schedule is among the objects.
    """
    members = members_of(objects)
    sets = [body for body in objects if body["kind"] == names.SET_KIND]
    if sets and not find_schedules(objects):
        schedule = sets[0]["spec"]["template"]["spec"]["schedule"]
        raise ConfigError(
            f"{names.SET_KIND}/{text_at(sets[0], 'metadata', 'name')} follows {schedule['kind']}/{schedule['name']}, "
            "which is not in the files: add its file with another -f"
        )
    return [*objects, *members]


def members_of(objects: Sequence[Json]) -> list[Json]:
    """Return a ScheduledMachine for each host of the sets. :raises ConfigError: a set or a machine is invalid."""
    for body in objects:
        _check_fields(body)
    return [member for body in objects if body["kind"] == names.SET_KIND for member in _members(body)]


def warn_of_other_schedules(objects: Sequence[Json], shown: Sequence[Schedule]) -> None:
    """Name the hosts that are missing from the timeline of their set, because they follow a schedule of their own."""
    labels = {f"{each.kind}/{each.name}" for each in shown}
    hosts_by_schedule: dict[str, list[str]] = {}
    for body in objects:
        schedule = MACHINES.schedule_of("", body)
        is_member = body["kind"] == names.KIND and text_at(body, "metadata", "labels", names.LABEL_SET)
        if is_member and schedule.name and schedule.label not in labels:
            hosts_by_schedule.setdefault(schedule.label, []).append(text_at(body, "metadata", "name"))
    for label, hosts in hosts_by_schedule.items():
        warn(f"the hosts that follow {label} are only in that schedule's timeline: {listed(hosts)}")


def _check_fields(body: Json) -> None:
    """Refuse what kubectl would: a preview without a misspelt field shows something else than was meant."""
    module = {names.KIND: scheduledmachine, names.SET_KIND: scheduledmachineset}.get(body["kind"])
    for version in _versions(module.definition) if module is not None else ():
        if body.get("apiVersion") == f"{names.GROUP}/{version['name']}":
            schema = version["schema"]["openAPIV3Schema"]["properties"]["spec"]
            if unknown := list(islice(unknown_fields(body.get("spec"), schema), _NAMED)):
                raise ConfigError(f"{body['kind']}/{text_at(body, 'metadata', 'name')}: {'; '.join(unknown)}")


@cache
def _versions(definition: Callable[[], Json]) -> list[Json]:
    return list(definition()["spec"]["versions"])


def _members(body: Json) -> Iterator[Json]:
    name = text_at(body, "metadata", "name")
    try:
        validate(ScheduledMachineSetSpec, body.get("spec"))
    except InvalidObject as error:
        raise ConfigError(f"{names.SET_KIND}/{name}: {error}") from None
    spec = read_set(name, body["spec"])
    for host in spec.hosts.values():
        member = expand(spec, host)
        member["metadata"]["namespace"] = text_at(body, "metadata", "namespace")
        yield member
