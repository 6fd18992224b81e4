"""Builders of sets and their members."""

import json
from datetime import UTC, datetime, timedelta

from fivespot.api import names
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.controllers.scheduledmachineset.decide import Action, Snapshot, Step
from fivespot.controllers.scheduledmachineset.hosts import read_set
from fivespot.controllers.scheduledmachineset.member import Applied, read_member
from fivespot.controllers.scheduledmachineset.writes import creation
from fivespot.runtime import Object
from fivespot.runtime.objects import decode_head, rfc3339
from support.lab import hosts, template

NOW = datetime(2026, 3, 2, 19, tzinfo=UTC)
DISABLED = {"enabled": False}


def wanted(listed="ab", shared=None, **spec):
    entries = hosts(listed) if isinstance(listed, str) else listed
    return read_set("lab", {"template": template(**shared or {}), "hosts": entries, **spec})


def member(
    name, *, of=None, spec=None, annotations=None, gated=False, down=False, deleting=False, status=None, **record
):
    """A member as the set ``of`` created it, with what has happened since; ``record`` is what the set noted on it."""
    body = creation(of or wanted(name), Step(Action.CREATE, name, gated=gated))
    notes = body["metadata"]["annotations"]
    applied = Applied(**json.loads(notes[names.ANNOTATION_SET_APPLIED]) | record)
    notes |= {names.ANNOTATION_SET_APPLIED: applied.encode(), **(annotations or {})}
    body["metadata"] |= {"namespace": "default", "uid": name, "resourceVersion": "4", "generation": 2}
    body["metadata"] |= {"deletionTimestamp": "2026-03-02T18:00:00Z"} if deleting else {}
    body["spec"] |= spec or {}
    body["status"] = {"observedGeneration": 2, "phase": "Disabled" if down else "Active"} | (status or {})
    return read(body)


def read(body):
    raw = json.dumps(body).encode()
    return read_member(Object(raw, decode_head(raw)))


def leaving(name, **changes):
    """A member that the set has disabled, because it is off the list."""
    return member(name, **{"spec": DISABLED, "stops": ("enabled",), "removed": "host"} | changes)


def snapshot(spec, *members, **more):
    return Snapshot(spec=spec, members={each.name: each for each in members}, now=NOW, **more)


def ago(minutes):
    return rfc3339(NOW - timedelta(minutes=minutes))


def stating(base=None, /, **stated):
    """A status on top of another. Capitalised names are conditions, given as ``"STATUS REASON"``."""
    conditions = {each["type"]: each for each in (base or {}).get("conditions", ())}
    for type_ in [name for name in stated if name[0].isupper()]:
        status, _, reason = stated.pop(type_).partition(" ")
        conditions[type_] = {"type": type_, "status": status, "reason": reason}
    return {**(base or {}), **stated, "conditions": list(conditions.values())}


RECLAIMED = {ANNOTATION_RECLAIM: "{}"}
CLOSED = stating(phase="Inactive", spotSchedule={"resolved": True}, Scheduled="False ScheduleInactive", Ready="True")
DUE = stating(phase="Pending", Scheduled="True")
WAITING = stating(DUE, Reconciling="True WaitingForTurn")
STARTING = stating(DUE, phase="Active", machineRef={"name": "a"}, lastScheduledTime=ago(10))
UP = stating(STARTING, ready=True, Ready="True")
IN_GRACE = stating(
    UP, phase="ShuttingDown", Scheduled="False", Ready="False GracePeriodActive", Reconciling="True GracePeriodActive"
)
