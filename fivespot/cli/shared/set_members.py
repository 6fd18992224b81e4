"""Expands a ScheduledMachineSet of a file into one ScheduledMachine for each host, as its controller would."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import cache
from itertools import islice
from typing import Any, Final

from fivespot.api import InvalidObject, names, scheduledmachine, scheduledmachineset, validate
from fivespot.api.scheduledmachineset import ScheduledMachineSetSpec
from fivespot.controllers.scheduledmachineset import expand, read_set
from fivespot.forecast.spec_fields import unknown_fields
from fivespot.lending.status import text_at
from fivespot.runtime import ConfigError

Json = dict[str, Any]

_NAMED: Final = 5


def members_of(objects: Sequence[Json]) -> list[Json]:
    """Return a ScheduledMachine for each host of the sets. :raises ConfigError: a set or a machine is invalid."""
    for body in objects:
        _check_fields(body)
    return [member for body in objects if body["kind"] == names.SET_KIND for member in _members(body)]


def _check_fields(body: Json) -> None:
    """Refuse what kubectl would: without a misspelt field, the object means something else."""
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
