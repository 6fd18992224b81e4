"""The sets and schedules of a day in the life of lent servers, as their users write them."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from fivespot.api import names
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Resource
from fivespot.testing.clusterapi import KindFamily

from .life_plan import MIN_DRAIN, RESERVE
from .optional_fields import as_written

__all__ = ["FAMILY", "KINDS", "PLAYED", "START", "host", "instant", "manifest", "schedules", "set_of"]

START = datetime(2026, 3, 10, 6, 0, tzinfo=UTC)
FAMILY = KindFamily(bootstrap_kind="K0sWorkerConfig")
"""Its bootstrap kind is one that can be guarded."""
PLAYED = Resource(names.PROVIDER_GROUP, "v1alpha1", "playeds", "Played")
KINDS = {kind: shipped_resource(kind) for kind in ("TimeBasedSpotSchedule", "ManualSchedule", "CompositeSchedule")}
KINDS[PLAYED.kind] = PLAYED


def instant(seconds):
    return f"{START + timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"


def manifest(resource, name, spec):
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, "spec": spec}


def schedules(terms):
    """Return the schedules of a set. The first has the windows, and machines refer to the last."""
    windows = [{"days": ["mon-sun"], "start": instant(a)[11:16], "end": instant(b)[11:16]} for a, b in terms.windows]
    found = [manifest(KINDS[terms.source], terms.side, {} if terms.source == PLAYED.kind else {"windows": windows})]
    for kind in terms.layers:
        inner = {"kind": found[-1]["kind"], "name": terms.side}
        if kind == "ManualSchedule":
            found.append(manifest(KINDS[kind], terms.side, {"base": inner}))
        else:
            switch = {"kind": "ManualSchedule", "name": f"{terms.side}-allowed"}
            found.append(manifest(KINDS[switch["kind"]], switch["name"], {"enabled": True}))
            found.append(manifest(KINDS[kind], terms.side, {"all": [inner, switch]}))
    return found


def set_of(terms, name, hosts):
    top, bootstrap, machine = schedules(terms)[-1], FAMILY.bootstrap, FAMILY.machine
    script = {"createAfterSeconds": terms.boot, "deleteAfterSeconds": terms.teardown}
    handback = {"deadline": f"{terms.deadline}s", "reserve": f"{RESERVE}s", "minDrain": f"{MIN_DRAIN}s"}
    if terms.guarded:
        handback["enforceOnHost"] = True
    spec = {
        "clusterName": "prod",
        "schedule": {"apiVersion": top["apiVersion"], "kind": top["kind"], "name": terms.side},
        "bootstrapSpec": {"apiVersion": bootstrap.api_version, "kind": bootstrap.kind, "spec": {}},
        "infrastructureSpec": {"apiVersion": machine.api_version, "kind": machine.kind, "spec": script},
        "gracefulShutdownTimeout": f"{terms.grace}s",
        "nodeDrainTimeout": f"{terms.drain}s",
        "handback": handback | {"onScheduleFailure": terms.on_failure},
    }
    author = terms.side, terms.deadline, terms.grace, terms.drain, terms.boot, terms.teardown
    return manifest(SETS, name, {"template": {"spec": as_written(spec, author)}, "hosts": hosts})


def host(name, server, random, others=()):
    """Return an entry for a server, in one of the ways in which it can be spelt.

    :param others: the servers of the day, of which one may be behind the same address.
    """
    entry = {"name": name}
    if server.address:
        entry["infrastructure"] = {"address": random.choice((str.lower, str.upper))(server.address)}
        if server.port != 22 or random.random() < 0.5:
            entry["infrastructure"]["port"] = server.port
    if server.host_id and (not server.address or random.random() < 0.8):
        entry["hostID"] = server.host_id
        endpoint = server.address, server.port
        if server.address and any(each != server and (each.address, each.port) == endpoint for each in others):
            entry["labels"] = {names.LABEL_SHARED_ADDRESS: "true"}
    return entry
