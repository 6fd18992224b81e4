"""What a scenario of the demo is made of: objects, actions of an operator, and chapters. Pure."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta
from typing import Any, Final

from fivespot.cli.shared.board.model import Board
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Key, Resource
from fivespot.schedule import load_zone
from fivespot.testing.clusterapi import KindFamily, SimulatedHosts
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.views.wall_clock import start_of

Json = dict[str, Any]

NAMESPACE: Final = "default"
STAND_INS: Final = KindFamily(
    "SimulatedK0s",
    bootstrap_kind="K0sWorkerConfig",
    machine_kind="RemoteMachine",
    more_versions=("v1beta2",),
    remote=True,
)
"""Simulated kinds under the names of k0smotron's, so that the manifests of the documentation work in the demo."""
OWNER: Final = "you"
"""The user whom the web UI takes its viewer for. They own some servers in each scenario."""
ZONE: Final = "Europe/Berlin"

HOURS: Final = shipped_resource("TimeBasedSpotSchedule")
MARKET: Final = shipped_resource("CapitalMarketsSchedule")
MANUAL: Final = shipped_resource("ManualSchedule")

SHORT_NAMES: Final = {
    HOURS: "tbss",
    MARKET: "capitalmarketsschedule",
    MANUAL: "manualschedule",
    SCHEDULED_MACHINES: "sm",
    MACHINES: "machine",
}
"""Names of the kinds for kubectl and fivespot."""


@dataclass(frozen=True, slots=True)
class OperatorAction:
    """An action of the operator.

    :param command: the command that does the same.
    :param change: merge patch of the object; None deletes it.
    :param on_host: what happens to a simulated server at the same time.
    """

    at: datetime
    command: str
    resource: Resource
    name: str
    change: Json | None
    on_host: Callable[[], None] | None = None

    @property
    def key(self) -> Key:
        return Key(NAMESPACE, self.name)


@dataclass(frozen=True, slots=True)
class Chapter:
    """A part of a story, which is shown from an instant until the next part begins.

    :param tell: writes its text from what the board shows.
    :param command: suggested for a second terminal.
    """

    at: datetime
    tell: Callable[[Board], str]
    command: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Scenario:
    """The objects of a demo and what happens to them. Actions, idle periods and chapters are in the order of time.

    :param start: the time on the clock when the visitor arrives.
    :param example_machine: the ScheduledMachine that the visitor is told to ask about.
    :param past: how long the controllers have run the objects by ``start``.
    :param idle: the beginning and end of each period that is skipped.
    :param chapters: its story; without one, the board shows the guided tour.
    :param hosts: the simulated servers, which imitate the guard.
    """

    start: datetime
    bodies: Sequence[tuple[Resource, Json]]
    actions: Sequence[OperatorAction]
    example_machine: str
    past: timedelta = timedelta()
    idle: Sequence[tuple[datetime, datetime]] = ()
    chapters: Sequence[Chapter] = ()
    hosts: SimulatedHosts = field(default_factory=SimulatedHosts)


def last_monday(today: date) -> date:
    """Return the last Monday before today: near the real date, and not ahead of it."""
    return today - timedelta(days=today.weekday() or 7)


def midnight_of(day: date) -> datetime:
    return start_of(load_zone(ZONE), day)


def patch_machine(at: datetime, name: str, spec: Json) -> OperatorAction:
    """Build the action that changes fields in the spec of a ScheduledMachine."""
    change = {"spec": spec}
    patch = json.dumps(change, separators=(",", ":"))
    command = f"kubectl patch {SHORT_NAMES[SCHEDULED_MACHINES]} {name} --type=merge -p '{patch}'"
    return OperatorAction(at, command, SCHEDULED_MACHINES, name, change)


def remote_machine(fields: Json) -> Json:
    """Return the infrastructure spec of a server that the demo's cluster can log in to."""
    return embedded_spec(STAND_INS.machine, {"sshKeyRef": {"name": "lab-ssh"}, **fields})


def embedded_spec(resource: Resource, spec: Json) -> Json:
    return {"apiVersion": resource.api_version, "kind": resource.kind, "spec": spec}


def manifest(resource: Resource, name: str, spec: Json) -> tuple[Resource, Json]:
    metadata = {"name": name, "namespace": NAMESPACE}
    return resource, {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, "spec": spec}
