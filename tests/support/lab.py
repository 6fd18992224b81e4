"""The manifest of the set ``default/lab``, and helpers that edit its members and read its reports."""

from __future__ import annotations

from fivespot.controllers.scheduledmachineset import SETS
from fivespot.runtime import Key
from fivespot.testing.clusterapi import SIMULATED
from support.fleet import SCHEDULED_MACHINES, SWITCHES

KEY = Key("default", "lab")
GRACE = 60


def template(**spec):
    embedded = {"bootstrapSpec": SIMULATED.bootstrap, "infrastructureSpec": SIMULATED.machine}
    body = {field: {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {}} for field, kind in embedded.items()}
    body["infrastructureSpec"]["spec"] = {"createAfterSeconds": 30}
    schedule = {"apiVersion": SWITCHES.api_version, "kind": SWITCHES.kind, "name": "nights"}
    return {
        "spec": {"clusterName": "prod", "schedule": schedule, "gracefulShutdownTimeout": f"{GRACE}s", **body, **spec}
    }


def hosts(letters):
    return [{"name": letter} for letter in letters]


def manifest(listed, namespace="default", name="lab", **spec):
    return {
        "apiVersion": SETS.api_version,
        "kind": SETS.kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"template": template(), "hosts": listed, **spec},
    }


def at(name, number, **more):
    return {"name": name, "infrastructure": {"address": f"198.51.100.{number}", **more}}


def host_notes(rig):
    return {note["name"]: note["reason"] for note in rig.status.get("trouble", ())}


def change(rig, host, *, annotations=None, labels=None, **spec):
    metadata = {"annotations": annotations or {}, "labels": labels or {}}
    rig.of(SCHEDULED_MACHINES, host).patch(metadata=metadata, spec=spec)


def warnings(rig, reason):
    """The message of each time that a Warning was sent."""
    found = (each for each in rig.events(reason) if each["type"] == "Warning")
    return [each["note"] for each in found for _ in range(each.get("series", {}).get("count", 1))]
