"""Check the managers' writes in the API server's audit log. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from controlplane.audit import WRITES, select

__all__ = ["AuditedWrite", "Wants", "against_the_schedule", "manager_writes", "without_the_lease"]

Wants = Mapping[str, Sequence[tuple[float, bool]]]
"""For each machine, from when on (Unix time) it is wanted or not. It is not wanted before the first entry."""


@dataclass(frozen=True, order=True)
class AuditedWrite:
    """A successful write, at the Unix time when the server received it."""

    at: float
    manager: str
    verb: str
    resource: str
    name: str


def manager_writes(events: Iterable[Mapping[str, Any]], tokens: Mapping[str, str]) -> list[AuditedWrite]:
    """Select the managers' successful writes, oldest first. A dry run is none.

    :param tokens: the manager for each token id; they share an account, so only their tokens tell them apart.
    """
    writes = []
    for event in select(events, verbs=WRITES):
        [token] = event["user"].get("extra", {}).get("authentication.kubernetes.io/credential-id", [""])
        if token in tokens and event["responseStatus"]["code"] < 300:
            at, target = datetime.fromisoformat(event["requestReceivedTimestamp"]).timestamp(), event["objectRef"]
            writes.append(AuditedWrite(at, tokens[token], event["verb"], target["resource"], target.get("name", "")))
    return sorted(writes)


def against_the_schedule(writes: Iterable[AuditedWrite], wants: Wants) -> list[AuditedWrite]:
    """Return deletions of a wanted machine or its parts, and creations of one that is not wanted."""
    return [
        write
        for write in writes
        if write.name in wants and write.verb == ("delete" if _wanted(wants[write.name], write.at) else "create")
    ]


def without_the_lease(writes: Iterable[AuditedWrite]) -> list[AuditedWrite]:
    """Return writes of another manager than the last that wrote the Lease. Events need no Lease."""
    holder, found = "", []
    for write in writes:
        if write.resource == "leases":
            holder = write.manager
        elif write.resource != "events" and write.manager != holder:
            found.append(write)
    return found


def _wanted(changes: Sequence[tuple[float, bool]], at: float) -> bool:
    return next((wanted for since, wanted in reversed(changes) if since <= at), False)
