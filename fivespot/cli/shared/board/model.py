"""The rows of the board, kept up to date from changes of objects. Pure."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from functools import partial

from fivespot.cli.shared.zones import in_one_zone
from fivespot.lending.kinds import LENDABLE, MACHINES, LendableKind, ScheduleId
from fivespot.lending.server_view import Servers, binding_of
from fivespot.runtime import Change, ChangeType, Key, Resource
from fivespot.views.leaders import NO_LAPSE
from fivespot.views.leftover_nodes import NO_LEFTOVERS
from fivespot.views.plain_words import plain
from fivespot.views.pools import wanted_size
from fivespot.views.related import related_objects_of
from fivespot.views.shown_problems import problem_word
from fivespot.views.summaries import (
    ClusterMachineSummary,
    LendingSummary,
    ScheduleSummary,
    sets_with_members,
    summarize,
    summarize_cluster_machine,
    summarize_schedule,
)
from fivespot.views.wording import receipt_line


class Board:
    """All rows, and a line for each change of state. A message that changes by itself gets no line.

    :param say: receives the object of a line, and its text.
    :param local: writes an instant in the zone of the board.
    :param namespaces: whether names are shown with their namespace.
    :ivar leaders: what the Leases said when they were last read.
    :ivar leftovers: the Nodes without a Machine, when they were last read.
    """

    def __init__(
        self, say: Callable[[str, str], None], local: Callable[[datetime], str], *, namespaces: bool = False
    ) -> None:
        self._say = say
        self._namespaces = namespaces
        self.local = local
        self.schedules: dict[ScheduleId, ScheduleSummary] = {}
        self.lendings: dict[LendableKind, dict[Key, LendingSummary]] = {kind: {} for kind in LENDABLE.values()}
        self.machines = self.lendings[MACHINES]
        self._cluster_machines: dict[Key, ClusterMachineSummary] = {}
        self._servers = Servers()
        self.leaders = NO_LAPSE
        self.leftovers = NO_LEFTOVERS

    def rows(self) -> list[LendingSummary]:
        """Return all rows as their controllers have reported them."""
        return [row for rows in self.lendings.values() for row in rows.values()]

    def rows_at(self, now: datetime) -> list[LendingSummary]:
        """Return all rows with the health that they have at an instant, and each set with its members."""

        def timed(row: LendingSummary) -> LendingSummary:
            schedule = self.schedules.get(row.schedule)
            return row.at(now, related_objects_of(row.key, schedule, self.leaders, self._servers, now, self.leftovers))

        return sets_with_members([timed(row) for row in self.rows()])

    def name(self, namespace: str, name: str) -> str:
        return f"{namespace}/{name}" if self._namespaces else name

    def cluster_machine(self, row: LendingSummary) -> ClusterMachineSummary | None:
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
        if new.warning_for_machines and (old is None or old.warning_for_machines != new.warning_for_machines):
            self._line(kind, change.key, "warning", message=new.warning_for_machines)

    def kind_removed(self, resource: Resource) -> None:
        self.schedules = {schedule: row for schedule, row in self.schedules.items() if schedule.kind != resource.kind}
        if resource in LENDABLE:
            self.lendings[LENDABLE[resource]].clear()

    def lending_changed(self, kind: LendableKind, change: Change) -> None:
        rows, say = self.lendings[kind], partial(self._line, kind.resource.kind, change.key)
        old = rows.pop(change.key, None)
        if change.type is ChangeType.DELETED:
            if kind is MACHINES:
                self._servers.remove(change.key)
            say("gone")
            return
        if kind is MACHINES:
            self._servers.put(binding_of(change.object))
        new = rows[change.key] = summarize(kind, change.object)
        status = new.status
        if status.phase and (old is None or (old.status.phase, old.status.reason) != (status.phase, status.reason)):
            say(status.phase, status.reason, plain(status.message))
        elif old is not None and (size := wanted_size(new)) not in ("", wanted_size(old)):
            say(f"to have {size}")
        known = {(each.code, each.reason) for each in old.health.problems} if old is not None else set()
        for each in new.health.needing_attention:
            # The line about the phase has already reported the problem behind Ready's reason.
            if (each.code, each.reason) not in known and each.reason != status.reason:
                message = "; ".join(filter(None, (new.whose, plain(each.message))))
                say(problem_word(each) or status.phase, each.reason, message)
        if (receipt := receipt_line(new.health)) and (old is None or receipt_line(old.health) != receipt):
            say(receipt)
        if new.taken_back and (old is None or old.taken_back != new.taken_back):
            say(new.taken_back)
        if new.paused != (old is not None and old.paused):
            say(str(new.inputs.own.hold or "paused") if new.paused else "resumed")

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
