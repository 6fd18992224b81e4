"""Metrics of the time that machines take to become ready and to be removed."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from fivespot.api.parts import read_instant
from fivespot.lending.cluster_api import Known
from fivespot.runtime import Metrics, Records

from ..observe.record import Record, Transition
from ..observe.snapshot import Snapshot

_BOUNDS: Final = (5.0, 15.0, 30.0, 60.0, 120.0, 180.0, 300.0, 450.0, 600.0, 900.0, 1200.0, 1800.0, 3600.0)
"""Seconds: a virtual machine starts within a minute, bare metal may take most of an hour."""


class TransitionTimes:
    """Times each Machine from its creation to its first readiness, and from its deletion to its disappearance.

    Both start at timestamps of the Machine, so a new leader carries on with the transitions that it finds.
    """

    def __init__(self, metrics: Metrics, records: Records[Record]) -> None:
        self._records = records
        self._lead = metrics.histogram(
            "fivespot_machine_lead_time_seconds", "Time from the creation of a Machine until it is ready.", (), _BOUNDS
        ).child()
        self._drain = metrics.histogram(
            "fivespot_machine_drain_time_seconds", "Time from the deletion of a Machine until it is gone.", (), _BOUNDS
        ).child()
        metrics.reading(
            "fivespot_machine_transition_start_time_seconds",
            "Unix time at which the oldest unfinished start or removal of a Machine began.",
            ("namespace", "direction"),
            lambda: self._oldest().items(),
            leader_only=True,
        )

    def observe(self, record: Record, snapshot: Snapshot) -> None:
        """Start or finish the transition of the snapshot's Machine."""
        if snapshot.world.machine_known is Known.UNKNOWN:
            return
        machine, transition = snapshot.machine, record.transition
        if transition is not None and (machine is None or machine.head.uid != transition.machine_uid):
            if transition.direction == "down":
                self._drain.observe(_seconds(transition.since, snapshot.now))
            record.transition = transition = None
        if machine is None:
            return
        head = machine.head
        if machine.deleting:
            if transition is None or transition.direction == "up":
                record.transition = Transition("down", head.uid, read_instant(head.deletion_timestamp) or snapshot.now)
        elif transition is None:
            # A Machine that has a node may have been ready before; its recovery is not a start.
            if not machine.ready and not machine.node:
                record.transition = Transition("up", head.uid, read_instant(head.creation_timestamp) or snapshot.now)
        elif machine.ready:
            self._lead.observe(_seconds(transition.since, machine.ready_since or snapshot.now))
            record.transition = None

    def _oldest(self) -> dict[tuple[str, ...], float]:
        oldest: dict[tuple[str, ...], float] = {}
        for key, record in self._records.items():
            if (transition := record.transition) is not None:
                labels, since = (key.namespace, transition.direction), transition.since.timestamp()
                oldest[labels] = min(since, oldest.get(labels, since))
        return oldest


def _seconds(start: datetime, end: datetime) -> float:
    # The two instants come from the clocks of different processes.
    return max((end - start).total_seconds(), 0.0)
