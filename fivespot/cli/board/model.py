"""The rows of the board, kept up to date from changes of objects. Pure."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime

from fivespot.cli.cluster.fleet import read_fleet_object
from fivespot.cli.zones import in_one_zone
from fivespot.lending.kinds import ScheduleId
from fivespot.runtime import Change, ChangeType, Key, Resource
from fivespot.views.summaries import (
    ClusterMachineSummary,
    MachineSummary,
    ScheduleSummary,
    summarize_cluster_machine,
    summarize_machine,
    summarize_schedule,
)


class Board:
    """All rows, and a line for each change of state. A message that changes by itself gets no line.

    :param say: receives the object of a line, and its text.
    :param local: writes an instant in the zone of the board.
    :param namespaces: whether names are shown with their namespace.
    """

    def __init__(
        self, say: Callable[[str, str], None], local: Callable[[datetime], str], *, namespaces: bool = False
    ) -> None:
        self._say = say
        self._namespaces = namespaces
        self.local = local
        self.schedules: dict[ScheduleId, ScheduleSummary] = {}
        self.machines: dict[Key, MachineSummary] = {}
        self.fleet: dict[tuple[str, Key], MachineSummary] = {}
        self._cluster_machines: dict[Key, ClusterMachineSummary] = {}

    def name(self, key: Key) -> str:
        return str(key) if self._namespaces else key.name

    def cluster_machine(self, row: MachineSummary) -> ClusterMachineSummary | None:
        """Return the Machine that a ScheduledMachine owns."""
        found = self._cluster_machines.get(row.key)
        return found if found is not None and found.owner == row.uid else None

    def schedule_changed(self, kind: str, change: Change) -> None:
        old = self.schedules.pop(ScheduleId(change.key.namespace, kind, change.key.name), None)
        if change.type is ChangeType.DELETED:
            self._line(kind, change.key, "gone")
            return
        new = summarize_schedule(kind, change.object)
        self.schedules[new.id] = new
        if new.reported and (old is None or (old.active, old.reason) != (new.active, new.reason)):
            self._line(kind, change.key, new.state, new.reason, new.message)

    def kind_removed(self, kind: str) -> None:
        self.schedules = {schedule: row for schedule, row in self.schedules.items() if schedule.kind != kind}
        self.fleet = {place: row for place, row in self.fleet.items() if place[0] != kind}

    def fleet_object_changed(self, resource: Resource, change: Change) -> None:
        kind, key = resource.kind, change.key
        old = self.fleet.pop((kind, key), None)
        if change.type is ChangeType.DELETED:
            self._line(kind, key, "gone")
            return
        new = self.fleet[kind, key] = read_fleet_object(resource, change.object).summary
        if new.phase and (old is None or (old.phase, old.reason) != (new.phase, new.reason)):
            self._line(kind, key, new.phase, new.reason, new.message)
        if new.late and (old is None or old.late != new.late):
            self._line(kind, key, "late", new.late, new.lateness)

    def machine_changed(self, change: Change) -> None:
        old = self.machines.pop(change.key, None)
        if change.type is ChangeType.DELETED:
            self._line("ScheduledMachine", change.key, "gone")
            return
        new = self.machines[change.key] = summarize_machine(change.object)
        if new.phase and (old is None or (old.phase, old.reason) != (new.phase, new.reason)):
            self._line("ScheduledMachine", change.key, new.phase, new.reason, new.message)
        if new.obstacle and new.obstacle != new.message and (old is None or not old.obstacle):
            self._line("ScheduledMachine", change.key, "not launchable", message=new.obstacle)
        if new.lateness and (old is None or not old.lateness or old.late != new.late):
            self._line("ScheduledMachine", change.key, "late" if new.late else "will be late", new.late, new.lateness)
        if new.taken_back and (old is None or old.taken_back != new.taken_back):
            self._line("ScheduledMachine", change.key, new.taken_back)
        if new.paused != (old is not None and old.paused):
            self._line("ScheduledMachine", change.key, str(new.pause or "paused") if new.paused else "resumed")

    def cluster_machine_changed(self, change: Change) -> None:
        old = self._cluster_machines.pop(change.key, None)
        if change.type is ChangeType.DELETED:
            self._line("Machine", change.key, "gone")
            return
        new = self._cluster_machines[change.key] = summarize_cluster_machine(change.object)
        if old is None or old.phase != new.phase:
            self._line("Machine", change.key, new.phase)
        if new.node and (old is None or old.node_state != new.node_state):
            self._line("Node", Key("", new.node), new.node_state)

    def _line(self, kind: str, key: Key, state: str, reason: str = "", message: str = "") -> None:
        where = f"{key.namespace}/" if self._namespaces and key.namespace else ""
        text = state + (f" ({reason})" if reason else "") + (f": {message}" if message else "")
        self._say(f"{where}{kind}/{key.name}", in_one_zone(text, self.local))


def short_time(instant: datetime, now: datetime) -> str:
    """Write an instant by its weekday where that is unambiguous, else by its date."""
    return f"{instant:%a %H:%M}" if abs(instant - now).days < 6 else f"{instant:%Y-%m-%d %H:%M}"
