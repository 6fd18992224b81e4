"""The kinds that lend something on a schedule. Every view shows each row of this table.

A kind qualifies if its status has the conditions that :mod:`.health` reads, such as ``Ready`` and ``Scheduled``.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Final, NamedTuple

from fivespot.api import names
from fivespot.runtime.objects import Key, Resource

from .status import items_at, text_at, value_at


class ScheduleId(NamedTuple):
    """The identity of a schedule; as text it is ``NAMESPACE/KIND/NAME``, which commands accept."""

    namespace: str
    kind: str
    name: str

    @property
    def key(self) -> Key:
        return Key(self.namespace, self.name)

    @property
    def label(self) -> str:
        return f"{self.kind}/{self.name}"

    def __str__(self) -> str:
        return "/".join(self)


class Children(Enum):
    """What an object of a kind acts on."""

    MACHINE = "a Machine of its own name, with its bootstrap and infrastructure objects"
    TARGET = "the object in status.targetRef"
    MEMBERS = "the ScheduledMachines that carry its name in a label; they have the history, and count in its place"


@dataclass(frozen=True, slots=True)
class LendableKind:
    """A row of the table.

    :param schedule_path: where its objects refer to their schedule.
    """

    resource: Resource
    short_name: str
    children: Children
    schedule_path: tuple[str, ...] = ("spec", "schedule")

    def schedule_of(self, namespace: str, body: object) -> ScheduleId:
        reference = value_at(body, *self.schedule_path)
        return ScheduleId(namespace, text_at(reference, "kind"), text_at(reference, "name"))

    def label(self, name: str) -> str:
        """Name an object as commands accept it, without its namespace."""
        return name if self is MACHINES else f"{self.short_name}/{name}"


def peak_schedules(namespace: str, body: object) -> list[ScheduleId]:
    """Return the schedules of a ScheduledCapacity's peaks."""
    references = (value_at(peak, "schedule") for peak in items_at(body, "spec", "capacity", "peaks"))
    return [ScheduleId(namespace, text_at(each, "kind"), text_at(each, "name")) for each in references]


SCHEDULED_MACHINES: Final = Resource(names.GROUP, names.VERSION, names.PLURAL, names.KIND)

MACHINES: Final = LendableKind(SCHEDULED_MACHINES, "sm", Children.MACHINE)
CAPACITIES: Final = LendableKind(
    Resource(names.GROUP, "v1alpha1", "scheduledcapacities", "ScheduledCapacity"), "scap", Children.TARGET
)
SETS: Final = LendableKind(
    Resource(names.GROUP, "v1alpha1", "scheduledmachinesets", names.SET_KIND),
    "sms",
    Children.MEMBERS,
    ("spec", "template", "spec", "schedule"),
)

LENDABLE: Final = {kind.resource: kind for kind in (MACHINES, CAPACITIES, SETS)}
OPTIONAL: Final = {resource: kind for resource, kind in LENDABLE.items() if kind is not MACHINES}
"""The kinds that a cluster need not have, and that a user need not be allowed to list."""
