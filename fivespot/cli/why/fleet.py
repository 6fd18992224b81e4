"""Explains an object of the fleet's kinds by its status: only its controller may read all that it decides by."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import Any

from fivespot.api import Reason, names
from fivespot.cli.cluster.fleet import FleetObject
from fivespot.cli.cluster.schedules import schedule_state
from fivespot.cli.cluster.session import Session
from fivespot.lending.status import items_at, text_at, value_at
from fivespot.runtime.objects import rfc3339
from fivespot.views.explanation.explain import Settled
from fivespot.views.explanation.remedies import Remedy
from fivespot.views.wording import stable_word

_FIELDS = ("type", "status", "reason", "message")


@dataclass(frozen=True, slots=True)
class FleetExplanation:
    """The report of the controller, and the state of the schedule.

    :param conditions: each with type, status, reason and message.
    """

    subject: FleetObject
    at: datetime
    schedule_state: str
    conditions: tuple[dict[str, str], ...]
    remedies: tuple[Remedy, ...]

    @property
    def settled(self) -> Settled:
        if not self.subject.reported:
            return Settled.CANNOT_TELL
        return Settled.AS_WANTED if self.subject.ok else Settled.NOT_AS_WANTED

    @property
    def headline(self) -> str:
        summary = self.subject.summary
        if not self.subject.reported:
            return f"no controller has reported on the current spec of {summary.key}"
        return f"{summary.key} is {summary.phase}: {summary.headline}"

    def to_json(self) -> dict[str, Any]:
        """Convert it to plain values. Later releases may add fields and do not rename any."""
        summary = self.subject.summary
        return {
            "kind": self.subject.resource.kind,
            "object": str(self.subject.obj.key),
            "at": rfc3339(self.at),
            "verdict": self.settled.value,
            "headline": self.headline,
            "phase": summary.phase,
            "schedule": {"name": str(summary.schedule), "state": stable_word(self.schedule_state)},
            "conditions": list(self.conditions),
            "trouble": [note._asdict() for note in self.subject.trouble],
            "remedies": [{"problem": remedy.problem, "command": remedy.command} for remedy in self.remedies],
        }


async def explain_fleet_object(session: Session, subject: FleetObject, now: datetime) -> FleetExplanation:
    """Read the object's schedule, and explain the object."""
    status, summary = subject.obj.decode(truncate=True).get("status"), subject.summary
    state, target = await schedule_state(session, summary.schedule), value_at(status, "targetRef")
    remedies = []
    if not subject.reported:
        remedies.append(Remedy("to see whether the fleet Deployment runs and serves the namespace", "fivespot doctor"))
    if state == "no verdict":
        remedies.append(Remedy("the schedule gives no verdict; to see why", f"fivespot why {summary.schedule}"))
    if not subject.ok and text_at(target, "uid"):
        name = f"{text_at(target, 'kind').lower()}/{text_at(target, 'name')}"
        remedies.append(Remedy("to see the target", f"kubectl -n {summary.key.namespace} describe {name}"))
    if subject.trouble:
        host = f"{summary.key.namespace}/{subject.trouble[0].name}"
        refused = subject.trouble[0].reason == Reason.MEMBER_REFUSED
        remedies += [] if refused else [Remedy("to explain a host", f"fivespot why {host}")]
    if subject.resource.kind == names.SET_KIND and not subject.ok:
        members = f"-n {summary.key.namespace} -l {names.LABEL_SET}={subject.obj.head.name}"
        remedies.append(Remedy("for a line about each host", f"fivespot why {members}"))
    conditions = tuple({field: text_at(each, field) for field in _FIELDS} for each in items_at(status, "conditions"))
    return FleetExplanation(subject, now, state, conditions, tuple(remedies))
